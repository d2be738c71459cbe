/** Bounds how many failures the audit lists one by one, because anybody can cause them. The rest is counted. */

const windowMs = 600_000;
const perWindow = 50;
/** Number of sources without a person that are told apart within a window. */
const maxStrangers = 32;
const reportMs = 60_000;

/** Who has failed, and why. `by` is empty unless they have proved who they are. */
export interface FailureSource {
  readonly by: string;
  readonly from: string;
  readonly code: string;
}

interface Tally {
  readonly source: FailureSource;
  listed: number;
  unlisted: number;
}

export class FailureLimit {
  readonly #onCount: (source: FailureSource, count: number) => void;
  readonly #tallies = new Map<string, Tally>();
  #untilMs = 0;
  #timer: NodeJS.Timeout | undefined;

  /** `onCount` learns within a minute how many failures of a source were not listed. */
  constructor(onCount: (source: FailureSource, count: number) => void) {
    this.#onCount = onCount;
  }

  /** Returns whether a failure may have a record of its own. */
  admits(source: FailureSource, nowMs = performance.now()): boolean {
    if (nowMs >= this.#untilMs) {
      this.report();
      this.#tallies.clear();
      this.#untilMs = nowMs + windowMs;
    }
    const tally = this.#tallyOf(source);
    if (tally.listed < perWindow) {
      tally.listed += 1;
      return true;
    }
    tally.unlisted += 1;
    this.#timer ??= setTimeout(() => this.report(), reportMs).unref();
    return false;
  }

  /** Reports the counts now. */
  report(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const tally of this.#tallies.values()) {
      if (tally.unlisted > 0) this.#onCount(tally.source, tally.unlisted);
      tally.unlisted = 0;
    }
  }

  /** Neither a person nor a stranger gains much by changing addresses. */
  #tallyOf(given: FailureSource): Tally {
    const hasRoom = this.#tallies.size < maxStrangers || this.#tallies.has(keyOf(given));
    const source = given.by === '' && hasRoom ? given : { ...given, from: '' };
    const tally = this.#tallies.get(keyOf(source)) ?? { source, listed: 0, unlisted: 0 };
    this.#tallies.set(keyOf(source), tally);
    return tally;
  }
}

const keyOf = ({ by, from, code }: FailureSource): string => `${code} ${from} ${by}`;
