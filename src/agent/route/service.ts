/**
 * Watches the BGP sessions of this server, exchanges the findings with the peers, raises the alerts,
 * and tells each module when it has to leave its clients to others.
 */
import { join } from 'node:path';
import * as z from 'zod';
import { arrivalOf } from '../../config/arrival.ts';
import type { ModuleConfig } from '../../config/model.ts';
import { isPrimary } from '../../contract/primary.ts';
import { routeFit, type RouteFitness, routeStep } from '../../core/network/route-fitness.ts';
import { type HoldfastError, stackOf } from '../../errors.ts';
import { alertId } from '../../messages/alert-ids.ts';
import type { Hosted } from '../hosted-module.ts';
import { moduleKey } from '../network/fabric.ts';
import type { NodeContext } from '../node-parts.ts';
import { Kept } from '../state/runtime.ts';
import { BfdWatch } from './bfd.ts';
import { bypassFault, exportFault, sessionFaults, uplinkFault } from './faults.ts';
import { type Survey, surveyDaemons } from './survey.ts';

export interface RoutePorts
  extends Pick<NodeContext, 'me' | 'paths' | 'nowMs' | 'modules' | 'alert' | 'logger' | 'fabric'>,
    Pick<NodeContext, 'channel' | 'cluster' | 'peerTable'> {
  /** Returns the addresses of a module that are on holdfast0. */
  readonly offered: (module: string) => readonly string[];
}

const lookMs = 500;
/** Exports cost a question for each address and session, so only every fourth look includes them. */
const exportsEach = 4;
/** A module that has started, or has a new agent, needs this long to hear from the others. */
const startMs = 2000;

const alertNames = ['bgpSession', 'bgpUplink', 'bgpExport', 'bgpBfd'] as const;

const Report = z.object({ kind: z.literal('routes'), lacks: z.record(z.string(), z.int()) });

interface Watched {
  fitness: RouteFitness;
  runsSinceMs: number | null;
  /** What the last look at the exports has found. An offer may only have been on its way. */
  suspicion: string | null;
}

/** @param isChecked leaves out interfaces whose faults are not to move the module */
export function routedAddrs({ vip }: ModuleConfig, isChecked = false): string[] {
  return (vip?.interfaces ?? [])
    .filter((iface) => arrivalOf(iface) === 'route' && (iface.check || !isChecked))
    .flatMap((iface) => iface.virtualInterface?.addrs.map(({ addr }) => addr) ?? []);
}

export class RouteWatch {
  readonly #ports: RoutePorts;
  readonly #watched = new Map<string, Watched>();
  readonly #bfd = new BfdWatch();
  readonly #heard = new Map<number, ReadonlyMap<string, number>>();
  readonly #told = new Map<number, string>();
  /** Lists the modules that do not yield, so that a new agent moves no clients. */
  readonly #file: Kept<string[]>;
  #fit: readonly string[];
  #lastBug = '';

  /** Create it before any server connects. */
  constructor(ports: RoutePorts) {
    this.#ports = ports;
    this.#file = new Kept(join(ports.paths.run, 'routes'), z.array(z.string()));
    this.#fit = this.#file.read() ?? [];
    ports.channel.onConnection((node) => this.#told.delete(node));
    ports.channel.onMessage((from, message) => {
      if ((message as { kind?: unknown } | null)?.kind !== 'routes') return;
      this.#heard.set(from, new Map(Object.entries(Report.safeParse(message).data?.lacks ?? {})));
    });
  }

  /** Call this when the modules have been loaded. */
  start(): void {
    let looks = 0;
    const look = (): void =>
      void this.#look(looks++ % exportsEach === 0)
        .catch((error: unknown) => this.#logOnce(stackOf(error)))
        .finally(() => setTimeout(look, lookMs).unref());
    look();
  }

  /** A farm or a float takes no clients from the others before its session has been seen. */
  startsBarred(config: ModuleConfig): boolean {
    return routedAddrs(config, true).length > 0 && !this.#fit.includes(config.name);
  }

  #routed(): Hosted[] {
    const all = [...this.#ports.modules()].map(([, hosted]) => hosted);
    return all.filter(({ config }) => routedAddrs(config).length > 0);
  }

  async #look(withExports: boolean): Promise<void> {
    const addrs = this.#routed().flatMap(({ config }) => routedAddrs(config));
    if (addrs.length + this.#watched.size === 0) return;
    const survey = await surveyDaemons(withExports ? addrs : []);
    const modules = this.#routed();
    this.#bfd.see(modules.length > 0 ? survey.sessions : [], this.#ports.nowMs());
    for (const name of this.#watched.keys()) {
      if (modules.some((one) => one.name === name)) continue;
      this.#watched.delete(name);
      this.#clearAlerts(name);
    }
    for (const hosted of modules) {
      const watched = this.#judge(hosted, survey);
      if (hosted.stopped) this.#clearAlerts(hosted.name);
      else this.#reportSessions(hosted, survey);
      if (withExports && !hosted.stopped) this.#reportExports(hosted, survey, watched);
    }
    this.#tell(modules.filter(({ farm, pair, stopped }) => !stopped && (farm ?? pair) !== null));
    const fit = [...this.#watched].flatMap(([name, { fitness }]) => (fitness.yields ? [] : name));
    if (fit.join() === this.#fit.join()) return;
    this.#fit = fit;
    this.#file.write(fit);
  }

  #judge(hosted: Hosted, survey: Survey): Watched {
    const { name, config, farm, pair } = hosted;
    const nowMs = this.#ports.nowMs();
    const isFarm = config.service.mode === 'farm';
    const watched = this.#watched.get(name) ?? {
      fitness: { ...routeFit, yields: isFarm && this.startsBarred(config) },
      runsSinceMs: null,
      suspicion: null,
    };
    this.#watched.set(name, watched);
    const lacks = sessionFaults(survey, routedAddrs(config, true)).length;
    if (isFarm ? farm?.running !== true : hosted.stopped) {
      watched.runsSinceMs = null;
      watched.fitness = { ...routeFit, yields: isFarm && lacks > 0 };
    } else {
      watched.runsSinceMs ??= nowMs;
      watched.fitness = routeStep(watched.fitness, {
        nowMs,
        lacks,
        isDaemonRunning: survey.isRunning,
        isStarting: nowMs - watched.runsSinceMs < startMs,
        hasStandIn: (lacksMax) => this.#hasStandIn(hosted, lacksMax),
      });
    }
    const { yields } = watched.fitness;
    if (farm !== null) farm.unrouted = this.#lacking(name, 1);
    farm?.bar('route', yields);
    pair?.onUnrouted?.(yields || this.#isWorseStandby(hosted, lacks));
    return watched;
  }

  /** Returns the other servers that lack sessions for at least so many address families. */
  #lacking(module: string, least: number): number[] {
    return [...this.#heard].flatMap(([node, all]) => ((all.get(module) ?? 0) >= least ? node : []));
  }

  /** A standby gets no grace: it has no clients to lose, and must not be handed any. */
  #isWorseStandby(hosted: Hosted, lacks: number): boolean {
    if (lacks === 0 || this.#lacking(hosted.name, lacks).length > 0) return false;
    return !isPrimary(hosted.status());
  }

  #hasStandIn({ name, farm }: Hosted, lacksMax: number): boolean {
    const isFit = (node: number): boolean => {
      const lacks = this.#heard.get(node)?.get(name);
      return lacks !== undefined && lacks <= lacksMax && this.#runs(node, name);
    };
    // The machine of a mirror decides for itself whether its secondary can take over.
    return farm?.hasStandIn(isFit) ?? [...this.#heard.keys()].some(isFit);
  }

  #runs(node: number, module: string): boolean {
    const { peerTable } = this.#ports;
    return (
      peerTable.get(node)?.reach === 'both' && peerTable.modulesOf(node).has(moduleKey(module))
    );
  }

  /** Tells only the servers that run a routed module, because older versions cannot read this. */
  #tell(modules: readonly Hosted[]): void {
    const { me, cluster, channel } = this.#ports;
    const lacks = Object.fromEntries(
      modules.map(({ name }) => [name, this.#watched.get(name)?.fitness.lacks]),
    );
    const text = JSON.stringify(lacks);
    for (const { id } of cluster().nodes) {
      if (id === me || this.#told.get(id) === text) continue;
      if (![...this.#watched.keys()].some((name) => this.#runs(id, name))) continue;
      if (channel.send(id, { kind: 'routes', lacks })) this.#told.set(id, text);
    }
  }

  #reportSessions({ name, config }: Hosted, survey: Survey): void {
    const addrs = routedAddrs(config);
    const [fault = null] = sessionFaults(survey, addrs);
    this.#alert('bgpSession', name, fault);
    this.#alert('bgpUplink', name, fault === null ? uplinkFault(survey, addrs) : null);
    this.#alert('bgpBfd', name, this.#bfd.fault(addrs));
  }

  #reportExports({ name, config, farm }: Hosted, survey: Survey, watched: Watched): void {
    const { offered, fabric } = this.#ports;
    const addrs = routedAddrs(config);
    const filtered = ['lo', ...(farm?.devices.map((device) => device.name) ?? [])];
    const cards = farm === null || config.float ? [] : fabric.link.addresses();
    const unfiltered = cards.filter(({ device }) => !filtered.includes(device));
    const fault =
      exportFault(survey, addrs, offered(name)) ?? bypassFault(survey, addrs, unfiltered);
    if (fault === null || fault.line() === watched.suspicion) this.#alert('bgpExport', name, fault);
    watched.suspicion = fault?.line() ?? null;
  }

  #alert(kind: (typeof alertNames)[number], module: string, fault: HoldfastError | null): void {
    const severity = kind === 'bgpUplink' || kind === 'bgpBfd' ? 'warning' : 'critical';
    const text = fault === null ? '' : `${fault.line()}. ${fault.hint}`;
    this.#ports.alert(alertId(kind, { module }), fault !== null, severity, text);
  }

  #clearAlerts(module: string): void {
    for (const kind of alertNames) this.#alert(kind, module, null);
  }

  #logOnce(bug: string): void {
    if (bug !== this.#lastBug) this.#ports.logger.warn(`the BGP sessions were not judged: ${bug}`);
    this.#lastBug = bug;
  }
}
