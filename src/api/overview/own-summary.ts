/**
 * The summary of this server. It is computed only while somebody reads it: at once after an event of the journal, and
 * otherwise at regular intervals, because some states change without an event.
 */
import type { Agent, EventRecord, NodeStatus } from '../../contract/agent.ts';
import type { Operation } from '../../contract/answers/operation.ts';
import type { ServerSummary } from '../../contract/answers/overview.ts';
import { StateTimes, summarise, summaryKey } from './summary.ts';

const everyMs = 500;
/** Events often come in groups, which need only one summary. */
const leastMs = 50;

export type SummaryListener = (summary: ServerSummary) => void;

export class OwnSummary {
  readonly #agent: Agent;
  readonly #operations: () => readonly Operation[];
  readonly #times = new StateTimes();
  readonly #listeners = new Set<SummaryListener>();
  readonly #stop: () => void;
  /** When modules have changed according to the journal, until the next look at their states. */
  readonly #changes = new Map<string, number>();
  #timer: NodeJS.Timeout | null = null;
  #soon: NodeJS.Timeout | null = null;
  #lookedMs = -Infinity;
  #key = '';

  constructor(agent: Agent, operations: () => readonly Operation[]) {
    this.#agent = agent;
    this.#operations = operations;
    this.#times.observe(agent.status().modules, () => null);
    this.#stop = agent.onEvent((event) => this.#onEvent(event));
  }

  /** Returns the current summary. */
  current(): ServerSummary {
    return summarise(this.#observe(), this.#times.since, this.#operations());
  }

  /** Reads the states, and notes since when those last that have changed. */
  #observe(): NodeStatus {
    const status = this.#agent.status();
    this.#times.observe(status.modules, (module) => this.#changes.get(module) ?? Date.now());
    this.#changes.clear();
    return status;
  }

  /** Calls the listener whenever the summary has changed, until the returned function is called. */
  follow(listener: SummaryListener): () => void {
    this.#listeners.add(listener);
    if (this.#timer === null) {
      this.#key = summaryKey(this.current());
      this.#timer = setInterval(() => this.#look(), everyMs).unref();
    }
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size > 0 || this.#timer === null) return;
      clearInterval(this.#timer);
      this.#timer = null;
    };
  }

  /** Call this if something in the summary has changed for which there is no event. */
  changed(): void {
    if (this.#soon !== null || (this.#listeners.size === 0 && this.#changes.size === 0)) return;
    // An event is recorded while the state is changing, so the look is never taken in the same turn.
    const waitMs = Math.max(0, this.#lookedMs + leastMs - performance.now());
    this.#soon = setTimeout(() => this.#look(), waitMs).unref();
  }

  close(): void {
    this.#stop();
    this.#listeners.clear();
    if (this.#timer !== null) clearInterval(this.#timer);
    if (this.#soon !== null) clearTimeout(this.#soon);
  }

  #onEvent({ kind, module, wallMs }: EventRecord): void {
    if (kind === 'transition' && module !== null) this.#changes.set(module, wallMs);
    this.changed();
  }

  #look(): void {
    if (this.#soon !== null) clearTimeout(this.#soon);
    this.#soon = null;
    this.#lookedMs = performance.now();
    if (this.#listeners.size === 0) {
      this.#observe();
      return;
    }
    const summary = this.current();
    const key = summaryKey(summary);
    if (key === this.#key) return;
    this.#key = key;
    for (const listener of this.#listeners) listener(summary);
  }
}
