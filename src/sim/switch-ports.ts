/**
 * Servers on one switch that survey their neighbours, and exchange the results over a second
 * network. Questions and messages take random times, and no two clocks agree.
 */
import {
  type Answer,
  type PeerReport,
  portInit,
  portRules,
  type PortRules,
  type PortState,
  portStep,
  type PortVerdict,
} from '../core/network/switch-port.ts';
import { Agenda, Chance } from './kit.ts';

/** A machine with its switch port. A test injects faults by setting these fields. */
export class Station {
  readonly addr: string;
  sends = true;
  receives = true;
  /** False if its firewall passes nothing but ARP. */
  passesIp = true;
  passesPings = true;
  passesHeartbeats = true;
  readonly cutFrom = new Set<Station>();

  constructor(addr: string) {
    this.addr = addr;
  }

  forward(on: boolean): void {
    this.sends = this.receives = on;
  }
}

export class PortServer extends Station {
  state: PortState = portInit;
  readonly reports = new Map<number, PeerReport>();
  /** The share of the answers that its prober overlooks. */
  blindness = 0;
  isStalled = false;
  /** How often it has given up its clients, or has become a second holder. */
  moves = 0;
}

export interface SwitchOptions {
  readonly servers?: number;
  readonly hasRouter?: boolean;
  /** Whether heartbeats use the clients' network too. */
  readonly hasHeartbeats?: boolean;
  readonly rules?: PortRules;
}

const passes = (from: Station, to: Station): boolean =>
  from.sends && to.receives && !from.cutFrom.has(to) && !to.cutFrom.has(from);

export class SwitchWorld {
  readonly chance: Chance;
  readonly router = new Station('router');
  readonly servers: readonly PortServer[];
  nowMs = 0;
  readonly #options: SwitchOptions;
  readonly #agenda = new Agenda<() => void>();

  constructor(seed: number, options: SwitchOptions = {}) {
    this.chance = new Chance(seed);
    this.#options = options;
    this.servers = Array.from(
      { length: options.servers ?? 2 },
      (_, id) => new PortServer(`s${id}`),
    );
    for (const me of this.servers.keys()) this.#survey(me, this.chance.between(0, 1e7));
  }

  server(id: number): PortServer {
    const server = this.servers[id];
    if (server === undefined) throw new RangeError(`there is no server ${id}`);
    return server;
  }

  get verdicts(): PortVerdict[] {
    return this.servers.map(({ state }) => state.report.verdict);
  }

  get moves(): number {
    return this.servers.reduce((sum, { moves }) => sum + moves, 0);
  }

  pass(ms: number): void {
    const endMs = this.nowMs + ms;
    while (this.#agenda.nextAt <= endMs) {
      this.nowMs = this.#agenda.nextAt;
      this.#agenda.pop()?.item();
    }
    this.nowMs = endMs;
  }

  /** Lets the agent of a server do something after a while, or when its stall has ended. */
  #later(server: PortServer, maxMs: number, work: () => void): void {
    this.#agenda.push(this.nowMs + this.chance.between(maxMs / 2, maxMs), () =>
      server.isStalled ? this.#later(server, 100, work) : work(),
    );
  }

  #survey(me: number, clockMs: number): void {
    const server = this.server(me);
    const peers = [...server.reports.values()];
    const others = this.servers.filter((one) => one !== server);
    const left = this.#options.hasRouter === false ? [...others] : [...others, this.router];
    const answers: Answer[] = [];
    const beganMs = clockMs + this.nowMs;
    const proceed = (): void => {
      const next = left.shift();
      if (next !== undefined) {
        answers.push(this.#ask(server, next));
        return this.#later(server, 100, proceed);
      }
      const found = { addr: server.addr, atMs: clockMs + this.nowMs, ...this.#heartbeats(server) };
      const { verdict } = server.state.report;
      const survey = { me, peers, answers, beganMs, ...found };
      server.state = portStep(server.state, survey, this.#options.rules ?? portRules);
      const report = { ...server.state.report, node: me };
      if (report.verdict !== verdict && ['dead', 'partition'].includes(report.verdict))
        server.moves++;
      for (const other of others) {
        const arrivalMs = this.nowMs + this.chance.between(0, 50);
        this.#agenda.push(arrivalMs, () => other.reports.set(me, report));
      }
      this.#later(server, 100, () => this.#survey(me, clockMs));
    };
    proceed();
  }

  #ask(from: PortServer, to: Station): Answer {
    const resolves = passes(from, to) && passes(to, from) && !this.chance.is(from.blindness);
    const echoes = resolves ? [from, to].every((one) => one.passesIp && one.passesPings) : null;
    return { addr: to.addr, isRouter: to === this.router, resolves, echoes };
  }

  #heartbeats(to: PortServer): { heard: number[]; unheard: number[] } {
    const found = { heard: [] as number[], unheard: [] as number[] };
    for (const [node, from] of this.servers.entries()) {
      if (from === to || this.#options.hasHeartbeats === false) continue;
      const isOpen = [from, to].every((one) => one.passesIp && one.passesHeartbeats);
      found[isOpen && passes(from, to) ? 'heard' : 'unheard'].push(node);
    }
    return found;
  }
}
