/** What the two servers of a simulated manual mirror share: time, chance, network and faults. */
import { manualRules } from '../core/manual/rules.ts';
import { Agenda, Chance, Trace } from './kit.ts';
import type { Why } from '../messages/reason.ts';

/** The guards of the machine, and those of the parts that the simulator only models. */
export const manualSimRules = {
  ...manualRules,
  /** Host: the answer to another server names the ordered role, before the engine has it. */
  answerNamesOrderedRole: true,
  /** Engine: unless it is alone, a primary acknowledges a write only when its peer has it. */
  ackNeedsPeer: true,
  /** Engine: a copy that is known to be outdated becomes primary only by force. */
  outdatedNeedsForce: true,
  /** Engine: what a copy has acknowledged alone is not rolled back without an order. */
  aloneWritesAreKept: true,
};

export type ManualSimRules = Readonly<typeof manualSimRules>;

/** Faults that strike by chance whenever there is an opportunity, with their highest probability. */
const hazards = {
  /** The agent is killed, or the server loses power, before an effect or in the middle of one. */
  agentKill: 0.02,
  power: 0.005,
  messageLost: 0.4,
  messageLate: 0.4,
  scriptFails: 0.15,
  scriptSlow: 0.15,
  diskFails: 0.1,
  diskSlow: 0.3,
  /** A directory is missing, or the engine refuses a request. */
  engineFails: 0.2,
  addressLate: 0.3,
  statusLate: 0.5,
};

export type Hazard = keyof typeof hazards;

export class ManualWorld {
  readonly chance: Chance;
  readonly rules: ManualSimRules;
  readonly trace = new Trace(60);
  readonly #agenda = new Agenda<() => void>();
  readonly #odds = new Map<string, number>();
  nowMs = 0;
  events = 0;
  steps = 0;
  /** Whether the messages of the agents, and the replication stream, get through. */
  readonly passes = { agents: true, stream: true };

  constructor(seed: number, rules: ManualSimRules) {
    this.chance = new Chance(seed);
    this.rules = rules;
  }

  /** Draws the hazards of this run. Each is absent from half of the runs, so that others show. */
  endanger(): void {
    for (const [name, most] of Object.entries(hazards)) {
      if (this.chance.is(0.5)) this.#odds.set(name, this.chance.between(0, most));
    }
  }

  calm(): void {
    this.#odds.clear();
    this.passes.agents = this.passes.stream = true;
  }

  strikes(hazard: Hazard): boolean {
    const odds = this.#odds.get(hazard);
    return odds !== undefined && this.chance.is(odds);
  }

  /** Returns a time up to `usualMs`, or up to `slowMs` if the hazard strikes. */
  takes(usualMs: number, hazard: Hazard, slowMs: number): number {
    return this.chance.between(1, this.strikes(hazard) ? slowMs : usualMs);
  }

  after(ms: number, act: () => void): void {
    this.#agenda.push(this.nowMs + ms, act);
  }

  /** Delivers a message between the agents, unless it is lost. */
  send(arrive: () => void): void {
    if (!this.passes.agents || this.strikes('messageLost')) return;
    this.after(this.takes(10, 'messageLate', 4000), arrive);
  }

  /** Lets this much time pass. */
  run(forMs: number): void {
    const untilMs = this.nowMs + forMs;
    while (this.#agenda.nextAt <= untilMs) {
      const next = this.#agenda.pop();
      if (next === null) break;
      this.nowMs = next.at;
      this.trace.mix(this.nowMs, ++this.events);
      next.item();
    }
    this.nowMs = untilMs;
  }

  note(server: number, what: Why): void {
    this.trace.add(this.nowMs, `s${server}`, what);
  }
}
