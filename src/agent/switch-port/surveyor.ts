/**
 * Surveys the neighbours of one device for core/network/switch-port.ts. While all is well, the
 * heartbeats or single questions show when a survey is needed.
 */
import { isDeepStrictEqual } from 'node:util';
import type { ClusterConfig } from '../../config/model.ts';
import {
  isUnsettled,
  missesHeartbeats,
  type PeerReport,
  type PortReport,
  type PortState,
  portStep,
  withoutLink,
} from '../../core/network/switch-port.ts';
import { type Link, type LinkAddress, type LinkRoute, mainTable } from '../../native/link.ts';
import { type Neighbour, neighboursOf, ownAddress } from './neighbourhood.ts';
import type { Prober } from './prober.ts';
import type { DeviceReport } from './wire.ts';

export interface SurveyorPorts {
  readonly me: number;
  readonly link: Pick<Link, 'devices' | 'addresses' | 'routes'>;
  readonly prober: Pick<Prober, 'ask'>;
  readonly nowMs: () => number;
  readonly cluster: () => ClusterConfig;
  readonly device: () => string;
  readonly vips: () => readonly string[];
  readonly peers: () => readonly (PeerReport & DeviceReport)[];
  readonly isRunning: (node: number) => boolean;
  readonly isHeard: (node: number, lan: string) => boolean;
  /** Called after each survey. `isNews` is false if only its times differ from the one before. */
  readonly surveyed: (isNews: boolean) => void;
  readonly failed: (error: unknown) => void;
}

/** The pauses between surveys: for `urgentForMs` after a change, during a fault, and otherwise. */
const urgentMs = 50;
const urgentForMs = 4000;
const unsettledMs = 500;
const settledMs = 30_000;
/** Between surveys, one router is asked this often, and one peer if no heartbeats use the device. */
const routerMs = 5000;
const peerMs = 1400;

/** Returns a report without its times. */
export const findingsOf = (report: PortReport): PortReport => ({ ...report, atMs: 0, after: {} });

export class Surveyor {
  state: PortState;
  /** Null before the first survey, and while the device has no link. */
  report: DeviceReport | null = null;
  readonly #ports: SurveyorPorts;
  #routes: readonly LinkRoute[] = [];
  #routesMs = -Infinity;
  /** The neighbours that are asked between surveys. */
  #sentinels: { readonly neighbour: Neighbour; readonly everyMs: number; dueMs: number }[] = [];
  #changedMs = 0;
  #surveyDueMs = 0;
  #timer: NodeJS.Timeout | undefined;
  #isBusy = false;
  #isOver = false;

  constructor(state: PortState, ports: SurveyorPorts) {
    this.state = state;
    this.#ports = ports;
  }

  /** Brings the next survey forward, because something has changed. */
  wake(): void {
    this.#changedMs = this.#ports.nowMs();
    this.#surveyWithin(urgentMs);
    this.#arm();
  }

  end(): void {
    this.#isOver = true;
    clearTimeout(this.#timer);
  }

  #surveyWithin(ms: number): void {
    this.#surveyDueMs = Math.min(this.#surveyDueMs, this.#ports.nowMs() + ms);
  }

  #arm(): void {
    if (this.#isBusy || this.#isOver) return;
    clearTimeout(this.#timer);
    const dueMs = Math.min(this.#surveyDueMs, ...this.#sentinels.map((one) => one.dueMs));
    const delayMs = Math.max(0, dueMs - this.#ports.nowMs());
    this.#timer = setTimeout(() => void this.#run(dueMs), delayMs).unref();
  }

  async #run(dueMs: number): Promise<void> {
    this.#isBusy = true;
    try {
      await (dueMs >= this.#surveyDueMs ? this.#survey() : this.#askSentinel(dueMs));
    } catch (error) {
      this.#ports.failed(error);
      this.#surveyWithin(unsettledMs);
    }
    this.#isBusy = false;
    this.#arm();
  }

  async #askSentinel(dueMs: number): Promise<void> {
    const { prober, device } = this.#ports;
    const sentinel = this.#sentinels.find((one) => one.dueMs <= dueMs);
    if (sentinel === undefined) return;
    sentinel.dueMs = this.#nextTurn(sentinel.everyMs);
    if (!(await prober.ask(device(), sentinel.neighbour, false)).resolves) this.#surveyWithin(0);
  }

  async #survey(): Promise<void> {
    const { me, link, prober, nowMs, cluster, isRunning } = this.#ports;
    const isRoutine = nowMs() - this.#changedMs > urgentForMs;
    this.#surveyDueMs = nowMs() + settledMs;
    this.#sentinels = [];
    const [name, vips, peers] = [this.#ports.device(), this.#ports.vips(), this.#ports.peers()];
    const device = link.devices().find((one) => one.name === name);
    if (device?.up !== true) return this.#conclude(withoutLink(this.state), null);

    const own = link.addresses().filter((one) => one.device === name && !vips.includes(one.addr));
    const routes = this.#routesOf(name);
    const neighbours = neighboursOf({ me, cluster: cluster(), own, routes, peers, isRunning });
    const pingsAll = isRoutine || missesHeartbeats({ me, peers, ...this.#heartbeats(own) });
    const pings = ({ addr }: Neighbour): boolean => pingsAll || !this.state.known.includes(addr);
    const beganMs = nowMs();
    const answers = await Promise.all(neighbours.map((one) => prober.ask(name, one, pings(one))));
    const found = { addr: ownAddress(own, vips), ...this.#heartbeats(own), atMs: nowMs() };
    const state = portStep(this.state, { me, answers, peers, beganMs, ...found });
    this.#conclude(state, { ...state.report, vips, mac: device.mac });

    if (!isUnsettled(state, this.#ports.peers())) return this.#chooseSentinels(neighbours);
    // Once every loss is explained, the takeover needs the threads more.
    const reports = [state.report, ...this.#ports.peers()];
    const isOpen = reports.some(({ loss, verdict }) => loss !== 'none' && verdict !== 'dead');
    this.#surveyWithin(isOpen && nowMs() - this.#changedMs < urgentForMs ? urgentMs : unsettledMs);
  }

  #conclude(state: PortState, report: DeviceReport | null): void {
    if (this.#isOver) return;
    const gist = () => [this.report && findingsOf(this.report), this.state.better];
    const before = gist();
    this.state = state;
    this.report = report;
    const isNews = !isDeepStrictEqual(before, gist());
    if (isNews) this.#changedMs = this.#ports.nowMs();
    this.#ports.surveyed(isNews);
  }

  #chooseSentinels(neighbours: readonly Neighbour[]): void {
    const { reached, heard } = this.state.report;
    const choose = (role: Neighbour['role'], everyMs: number): void => {
      const neighbour = neighbours.find((one) => one.role === role && reached.includes(one.addr));
      const dueMs = this.#nextTurn(everyMs);
      if (neighbour !== undefined) this.#sentinels.push({ neighbour, everyMs, dueMs });
    };
    choose('router', routerMs);
    if (heard.length === 0) choose('peer', peerMs);
  }

  /** Neighbours in the ring take turns, which halves the delay if their wall clocks agree. */
  #nextTurn(everyMs: number): number {
    const { me, peers, nowMs } = this.#ports;
    const rank = peers().filter(({ node }) => node < me).length;
    const leftMs = everyMs - ((Date.now() + (rank * everyMs) / 2) % everyMs);
    return nowMs() + (leftMs < urgentMs ? leftMs + everyMs : leftMs);
  }

  /** A routing table may be large, so it is not read for each survey of a series. */
  #routesOf(device: string): readonly LinkRoute[] {
    const { link, nowMs } = this.#ports;
    if (nowMs() - this.#routesMs >= urgentForMs) {
      this.#routes = link.routes(mainTable).filter((route) => route.device === device);
      this.#routesMs = nowMs();
    }
    return this.#routes;
  }

  #heartbeats(own: readonly LinkAddress[]): Pick<PortReport, 'heard' | 'unheard'> {
    const { me, cluster, isRunning, isHeard } = this.#ports;
    const lan = cluster().lans.find(({ nodes }) =>
      nodes.some(({ node, laddr }) => node === me && own.some(({ addr }) => addr === laddr)),
    );
    if (lan === undefined) return { heard: [], unheard: [] };
    const running = lan.nodes.map(({ node }) => node).filter(isRunning);
    const heard = running.filter((node) => isHeard(node, lan.name));
    return { heard, unheard: running.filter((node) => !heard.includes(node)) };
  }
}
