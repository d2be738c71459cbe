/**
 * Keeps a member of a farm serving while no other member passes the health check either. The cause
 * is then one that they share, such as a database, and closing every health gate would also take
 * away the pages that still work.
 */
import { errnoOf } from '../system/durable.ts';
import { Alive } from './poll.ts';

/** `failing`: the check fails, but the application may still serve. `absent`: it serves nobody. */
export const healths = ['well', 'failing', 'absent'] as const;
export type Health = (typeof healths)[number];

export interface FailOpenPorts {
  /** Returns the best health among the other serving members, within this time. */
  readonly others: (limitMs: number) => Promise<Health>;
  /** Called after each check: with the reason while the gate fails open, and otherwise with null. */
  readonly report: (why: string | null) => void;
}

export interface FailOpenOptions extends FailOpenPorts {
  readonly timeoutMs: number;
  readonly failures: number;
  /** Checks this server. It calls `onAnswer` if the application is there, even with an error. */
  readonly check: (signal: AbortSignal, onAnswer: () => void) => Promise<string | null | undefined>;
  /** Asks for the next check to begin early. */
  readonly poke: () => void;
  readonly nowMs: () => number;
}

const transitMs = 1000;
/** A closed gate checks often, but does not make the healthy members do the same. */
const trustMs = 2000;

export class FailOpen {
  /** How long `probe` can take. */
  readonly limitMs: number;
  readonly #options: FailOpenOptions;
  /** Another member may have to finish one check before it begins the one that counts. */
  readonly #othersMs: number;
  readonly #questions: ((health: Health) => void)[] = [];
  #health: Health = 'well';
  #loneFailures = 0;
  #askedMs = -Infinity;

  constructor(options: FailOpenOptions) {
    this.#options = options;
    this.#othersMs = 2 * options.timeoutMs + transitMs;
    this.limitMs = 2 * this.#othersMs;
  }

  /**
   * Answers another member, whose check has just failed. Only a success after the question counts,
   * because an earlier one may predate a failure that both share.
   */
  async health(): Promise<Health> {
    if (this.#health !== 'well') return this.#health;
    return new Promise((resolve) => {
      this.#questions.push(resolve);
      this.#options.poke();
    });
  }

  /** Answers like the check, but with null for a failure that all members share. */
  async probe(signal: AbortSignal): Promise<string | null | undefined> {
    const { check, timeoutMs, report } = this.#options;
    const earlier = this.#questions.length;
    const limit = limited(signal, timeoutMs);
    let hasAnswered = false;
    const own = check(limit, () => void (hasAnswered = true));
    const found = (await own.catch(failureOf)) ?? null;
    if (signal.aborted) return own;
    const isSilent = found !== null && limit.aborted;
    const why = isSilent ? `no answer within ${timeoutMs} ms` : found;
    const health = found === null ? 'well' : hasAnswered || isSilent ? 'failing' : 'absent';
    this.#health = health;
    for (const answer of this.#questions.splice(0, health === 'well' ? earlier : Infinity))
      answer(health);
    const others = health === 'failing' ? await this.#askOthers() : null;
    this.#loneFailures = others === 'well' ? this.#loneFailures + 1 : 0;
    // If the last member is silent, it may hang, and then a restart helps.
    const isShared = others === 'failing' || (others === 'absent' && !isSilent);
    if (!signal.aborted) report(isShared ? why : null);
    if (isShared) return null;
    return isSilent ? why : own;
  }

  async #askOthers(): Promise<Health> {
    const { others, failures, nowMs } = this.#options;
    if (this.#loneFailures >= failures && nowMs() - this.#askedMs < trustMs) return 'well';
    this.#askedMs = nowMs();
    return others(this.#othersMs);
  }
}

function failureOf(error: unknown): string | null {
  if (!(error instanceof Alive)) return errnoOf(error);
  return error.kind === 'busy' ? null : error.message;
}

/** Returns a signal that also aborts after some time. The poll aborts `signal` after each check. */
function limited(signal: AbortSignal, ms: number): AbortSignal {
  if (signal.aborted) return signal;
  const controller = new AbortController();
  const timer = setTimeout(() => controller.abort(), ms).unref();
  signal.addEventListener('abort', () => {
    clearTimeout(timer);
    controller.abort();
  });
  return controller.signal;
}
