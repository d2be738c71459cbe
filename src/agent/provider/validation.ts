/** Finds out for the inspections whether this server could move the addresses of a module. */
import { HoldfastError, messageOf } from '../../errors.ts';
import { type Clock, systemClock } from '../../provider/budget.ts';

export interface ValidationPorts {
  readonly provider: string;
  readonly validate: (signal: AbortSignal) => Promise<void>;
  /** Called if a result comes too late for its inspection, and differs from what that was told. */
  readonly onNews: () => void;
  readonly clock?: Clock;
}

/** An inspection waits this long. The validation goes on, because it may wait for the rate limit. */
const patienceMs = 8000;
export const overdueMs = 15 * 60_000;
/** A provider that is busy is asked again after these pauses. */
const retriesMs = [1000, 3000];

export class Validation {
  readonly #ports: ValidationPorts;
  readonly #clock: Clock;
  #last: { readonly fault: HoldfastError | null; readonly atMs: number } | null = null;
  #running: Promise<void> | null = null;
  #waiting = 0;

  constructor(ports: ValidationPorts) {
    this.#ports = ports;
    this.#clock = ports.clock ?? systemClock;
  }

  /** Validates now, and returns what would make a move fail, or null. */
  async run(): Promise<HoldfastError | null> {
    const done = new AbortController();
    this.#running ??= this.#renew().finally(() => (this.#running = null));
    void this.#running.then(() => done.abort());
    this.#waiting++;
    await this.#clock.pause(patienceMs, done.signal);
    this.#waiting--;
    return this.#fault();
  }

  #fault(): HoldfastError | null {
    const last = this.#last;
    if (last !== null && this.#clock.nowMs() - last.atMs <= overdueMs) return last.fault;
    return new HoldfastError('HF-PROVIDER-010', { provider: this.#ports.provider });
  }

  async #renew(): Promise<void> {
    const { signal } = new AbortController();
    const attempt = () => this.#ports.validate(signal).then(() => null, faultOf);
    let fault = await attempt();
    for (const ms of retriesMs) {
      if (fault?.code !== 'HF-PROVIDER-003') break;
      await this.#clock.pause(ms, signal);
      fault = await attempt();
    }
    const isNews = this.#waiting === 0 && fault?.code !== this.#fault()?.code;
    this.#last = { fault, atMs: this.#clock.nowMs() };
    if (isNews) this.#ports.onNews();
  }
}

function faultOf(error: unknown): HoldfastError {
  if (error instanceof HoldfastError) return error as HoldfastError;
  return new HoldfastError('HF-PROVIDER-009', { reason: messageOf(error) });
}
