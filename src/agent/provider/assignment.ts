/**
 * Makes the addresses of a module lead to this server for as long as it holds them. No provider
 * offers a conditional move, so a former holder's late request can win, and must be repaired.
 */
import { messageOf } from '../../errors.ts';
import { type Clock, systemClock } from '../../provider/budget.ts';
import type { Mover } from '../../provider/mover.ts';
import type { Pauses } from '../../system/retry.ts';

export interface AssignmentPorts {
  /** Returns the mover for the present configuration and credentials. It may throw. */
  readonly mover: () => Mover;
  readonly timing: () => { readonly pauses: Pauses; readonly intervalMs: number };
  /** A move that takes longer raises the alert, although it may still succeed. */
  readonly slowMs: number;
  /** Ends a script that the previous agent left. */
  readonly endLeft: () => Promise<unknown>;
  /** Reports signs that clients do not arrive, until the returned function is called. */
  readonly onDoubt?: (listener: () => void) => () => void;
  readonly onMoved?: () => void;
  readonly record: (text: string) => void;
  /** Raises an alert with a sentence, or ends it. `hook` is about moves, and `assignment` about checks. */
  readonly alert: (kind: 'hook' | 'assignment', text: string | null) => void;
  readonly clock?: Clock;
}

/** A single failed or outdated check is everyday life with a provider's API. */
const failuresForAlert = 3;
/** The pause between repairs grows to this many times the longest pause between failed moves. */
const repairFactor = 10;

export class Assignment {
  readonly #ports: AssignmentPorts;
  #term: unknown = null;
  #tenure: Tenure | null = null;
  /** Resolves when all runs so far have ended, so that two never overlap. */
  #end: Promise<unknown> | null = null;

  constructor(ports: AssignmentPorts) {
    this.#ports = ports;
  }

  /**
   * `term` stays the same while this server holds the addresses, and is null if it does not or has
   * no lease. `hasMoved`: a move has already succeeded in this term.
   */
  follow(term: unknown, hasMoved = false): void {
    const { endLeft, alert } = this.#ports;
    this.#end ??= endLeft();
    if (term === this.#term) return;
    this.#term = term;
    this.abandon();
    alert('hook', null);
    alert('assignment', null);
    if (term === null) return;
    const tenure = (this.#tenure = new Tenure(this.#ports));
    this.#end = this.#end.then(() => tenure.run(hasMoved));
  }

  /** Call this when a server that may have been a second holder has given way. */
  reclaim(): void {
    this.#tenure?.reclaim();
  }

  /** Ends a running move, because nobody would be there to do so when the role is lost. */
  abandon(): void {
    this.#tenure?.end();
    this.#tenure = null;
  }
}

/** One uninterrupted time as the holder. */
class Tenure {
  readonly #ports: AssignmentPorts;
  readonly #clock: Clock;
  readonly #over = new AbortController();
  /** Cut short the wait for the next check, and that for the next repair. */
  #doubt = new AbortController();
  #dispute = new AbortController();
  #repairs = { count: 0, lastMs: -Infinity };
  #isReclaiming = false;

  constructor(ports: AssignmentPorts) {
    this.#ports = ports;
    this.#clock = ports.clock ?? systemClock;
  }

  async run(hasMoved: boolean): Promise<void> {
    const unsubscribe = this.#ports.onDoubt?.(() => this.#doubt.abort());
    if (!hasMoved) await this.#move();
    while (this.#holds()) {
      const fault = await this.#watch();
      if (fault !== null && this.#holds()) await this.#awaitRepair(fault);
      await this.#move();
    }
    unsubscribe?.();
  }

  reclaim(): void {
    this.#isReclaiming = true;
    this.#repairs.count = 0;
    this.#doubt.abort();
    this.#dispute.abort();
  }

  end(): void {
    for (const one of [this.#over, this.#doubt, this.#dispute]) one.abort();
  }

  #holds(): boolean {
    return !this.#over.signal.aborted;
  }

  async #move(): Promise<void> {
    for (let failures = 0; this.#holds(); failures++) {
      this.#isReclaiming = false;
      if (await this.#attempt()) return;
      const { firstMs, lastMs } = this.#ports.timing().pauses;
      await this.#clock.pause(Math.min(firstMs * 2 ** failures, lastMs), this.#over.signal);
    }
  }

  async #attempt(): Promise<boolean> {
    const { slowMs, onMoved } = this.#ports;
    let subject = 'moving the addresses';
    const warn = (what: string): void => this.#warn(`${subject} ${what}`);
    const slow = setTimeout(
      warn,
      slowMs,
      `has been running for more than ${slowMs / 1000} s`,
    ).unref();
    try {
      const mover = this.#ports.mover();
      subject = mover.subject;
      await mover.move(this.#over.signal);
      if (this.#holds()) onMoved?.();
      this.#alert('hook', null);
      return true;
    } catch (error) {
      warn(`has failed, and is repeated: ${messageOf(error)}`);
      return false;
    } finally {
      clearTimeout(slow);
    }
  }

  /**
   * Checks at growing intervals until another move is needed. Returns where the addresses lead
   * instead, or null if the mover cannot tell.
   */
  async #watch(): Promise<string | null> {
    for (let round = 0, failures = 0; this.#holds(); round++) {
      const { pauses, intervalMs } = this.#ports.timing();
      const leastMs = Math.min(pauses.firstMs, intervalMs);
      await this.#clock.pause(leastMs, this.#over.signal);
      await this.#clock.pause(
        Math.min(leastMs * 2 ** round, intervalMs) - leastMs,
        this.#doubt.signal,
      );
      if (!this.#holds()) break;
      const isUrgent = this.#doubt.signal.aborted;
      if (isUrgent) round = 0;
      this.#doubt = new AbortController();
      try {
        const mover = this.#ports.mover();
        if (mover.check === undefined && this.#isReclaiming) break;
        const fault =
          (await mover.check?.(this.#over.signal, isUrgent ? 'move' : 'routine')) ?? null;
        failures = 0;
        this.#alert('assignment', null);
        if (fault !== null) return fault;
      } catch (error) {
        const text = `it is unknown whether the addresses lead to this server: ${messageOf(error)}`;
        if (++failures >= failuresForAlert) this.#alert('assignment', text);
      }
    }
    return null;
  }

  /** The first repair is prompt. Later ones wait, because two holders would otherwise never rest. */
  async #awaitRepair(fault: string): Promise<void> {
    const { nowMs, pause } = this.#clock;
    const { firstMs, lastMs } = this.#ports.timing().pauses;
    const mostMs = repairFactor * lastMs;
    const repairs = this.#repairs;
    if (nowMs() - repairs.lastMs > 2 * mostMs) repairs.count = 0;
    this.#ports.record(`the addresses must be moved to this server again: ${fault}`);
    const earlier = repairs.count++;
    const waitMs = repairs.lastMs + Math.min(firstMs * 2 ** earlier, mostMs) - nowMs();
    if (earlier > 0 && waitMs > 0) {
      if (earlier >= failuresForAlert)
        this.#warn(`the addresses are taken away again and again: ${fault}`);
      this.#dispute = new AbortController();
      await pause(waitMs, this.#dispute.signal);
    }
    repairs.lastMs = nowMs();
  }

  #warn(cause: string): void {
    this.#alert('hook', `clients may not reach this server, because ${cause}`);
  }

  #alert(...alert: Parameters<AssignmentPorts['alert']>): void {
    if (this.#holds()) this.#ports.alert(...alert);
  }
}
