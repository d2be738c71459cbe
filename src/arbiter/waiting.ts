import type { ArbiterAnswer } from '../core/mirror/types.ts';
import type { RegisterQuestion } from './record.ts';

interface Waits {
  readonly question: RegisterQuestion;
  readonly timer: NodeJS.Timeout;
  readonly resolve: (answer: ArbiterAnswer) => void;
  /** False as long as the question has certainly not been sent. */
  mayLand: boolean;
}

/**
 * Questions that wait for an answer, each with a time limit. A swap that was sent but not answered is `unknown`.
 * Reads, and questions that were not sent, are `unreachable`.
 */
export class Waiting {
  readonly #limitMs: number;
  readonly #onLate: (hasLeft: boolean) => void;
  readonly #waits = new Map<number, Waits>();
  #lastId = 0;

  /**
   * onLate is called after a question has reached its time limit and was answered. hasLeft: the question had been
   * sent.
   */
  constructor(limitMs: number, onLate: (hasLeft: boolean) => void = () => undefined) {
    this.#limitMs = limitMs;
    this.#onLate = onLate;
  }

  /** Adds a question that has not been sent yet. */
  add(question: RegisterQuestion): {
    readonly id: number;
    readonly answer: Promise<ArbiterAnswer>;
  } {
    this.#lastId = (this.#lastId % 0xffff_fffe) + 1;
    const id = this.#lastId;
    const answer = new Promise<ArbiterAnswer>((resolve) => {
      const timer = setTimeout(() => {
        const hasLeft = this.#waits.get(id)?.mayLand === true;
        this.giveUp(id, `no answer within ${this.#limitMs} ms`);
        this.#onLate(hasLeft);
      }, this.#limitMs);
      this.#waits.set(id, { question, timer, resolve, mayLand: false });
    });
    return { id, answer };
  }

  /** Returns the questions that have not been sent, oldest first. */
  unsent(): { readonly id: number; readonly question: RegisterQuestion }[] {
    return [...this.#waits]
      .filter(([, { mayLand }]) => !mayLand)
      .map(([id, { question }]) => ({ id, question }));
  }

  /** Returns whether a question has been sent and still waits for its answer. */
  hasSent(): boolean {
    return [...this.#waits.values()].some(({ mayLand }) => mayLand);
  }

  /** Must be called before the first byte of a question is sent. */
  leaves(id: number): void {
    const waits = this.#waits.get(id);
    if (waits !== undefined) waits.mayLand = true;
  }

  questionOf(id: number): RegisterQuestion | null {
    return this.#waits.get(id)?.question ?? null;
  }

  /** Answers a question. An answer that arrives too late, or twice, is ignored. */
  answer(id: number, answer: ArbiterAnswer): void {
    const waits = this.#waits.get(id);
    if (waits === undefined) return;
    this.#waits.delete(id);
    clearTimeout(waits.timer);
    waits.resolve(answer);
  }

  giveUp(id: number, why: string): void {
    const waits = this.#waits.get(id);
    if (waits === undefined) return;
    const isUnknown = waits.mayLand && waits.question.kind === 'swap';
    this.answer(id, { outcome: isUnknown ? 'unknown' : 'unreachable', why });
  }

  /** Gives up all questions, because no more answers can arrive. */
  giveUpAll(why: string): void {
    for (const id of [...this.#waits.keys()]) this.giveUp(id, why);
  }
}
