import { constants } from 'node:os';
import { engineStatus } from '../../../native/engine-status.ts';
import { HoldfastError } from '../../../errors.ts';
import type { VerifyStatus } from '../../../contract/agent.ts';
import type { EngineAnswer } from './process.ts';

/**
 * Maximum number of differences that are kept. More would add no information; they are only
 * counted.
 */
const differencesMax = 1000;

/** A comparison of a mirror's servers. Collects the results from the engine's events. */
export class Verification {
  /** Rejects with HF-MIRROR-013 if the comparison cannot be completed. */
  readonly ended: Promise<VerifyStatus>;
  readonly #module: string;
  readonly #differences: EngineAnswer[] = [];
  #differing = 0;
  /**
   * Number of the comparison that the differences belong to, because it may have been restarted.
   */
  #run: string | undefined;
  #figures: Readonly<Record<string, number>> = {};
  #running = true;
  #resolve: (status: VerifyStatus) => void = () => {};
  #reject: (error: HoldfastError) => void = () => {};

  constructor(module: string) {
    this.#module = module;
    this.ended = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    // If the comparison is interrupted, there may be nobody waiting for it.
    this.ended.catch(() => undefined);
  }

  get running(): boolean {
    return this.#running;
  }

  get status(): VerifyStatus {
    return this.statusBeside({});
  }

  /** Returns the same status, with the progress from the engine's status. */
  statusBeside(engine: EngineAnswer): VerifyStatus {
    const { verifyFiles: files, verifyBytes: bytes } = engineStatus(engine);
    return {
      running: this.#running,
      figures: this.#running ? figuresOf({ files, bytes }) : this.#figures,
      differences: [...this.#differences],
      differing: this.#differing,
    };
  }

  /** Handles an event of the engine. Returns false if the event is not about a comparison. */
  take(name: string, values: EngineAnswer): boolean {
    if (name !== 'differs' && name !== 'verified') return false;
    if (!this.#running) return true;
    // A comparison ends with its connection. The events about the peer then restart or fail it.
    if (values['error'] === String(constants.errno.ECONNRESET)) return true;
    if (values['run'] !== this.#run) {
      this.#run = values['run'];
      this.#differences.length = 0;
      this.#differing = 0;
    }
    if (name === 'differs') {
      this.#differing += 1;
      if (this.#differences.length < differencesMax) this.#differences.push(values);
      return true;
    }
    const { error, reason } = values;
    if ((error ?? '0') !== '0') this.fail(reason ?? `error ${error ?? ''}`);
    else {
      this.#running = false;
      this.#figures = figuresOf(values);
      // Events may have been lost on the way, but the engine has counted all differences.
      this.#differing = Math.max(this.#differing, Number(values['differences'] ?? 0));
      this.#resolve(this.status);
    }
    return true;
  }

  /** Ends the comparison because it cannot be completed. */
  fail(reason: string): void {
    if (!this.#running) return;
    this.#running = false;
    this.#reject(new HoldfastError('HF-MIRROR-013', { module: this.#module, reason }));
  }
}

function figuresOf(values: Partial<Record<string, string | number>>): Record<string, number> {
  return Object.fromEntries(
    ['files', 'bytes'].flatMap((key) => {
      const value = values[key];
      return value === undefined ? [] : [[key, Number(value)] as const];
    }),
  );
}
