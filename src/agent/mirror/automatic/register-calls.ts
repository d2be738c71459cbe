/**
 * Sends questions to a register over the peer channel: to the node that holds it (`<arbiter
 * type="static">`), or between two servers that can fence each other (`fence`).
 */
import * as z from 'zod';
import type { ArbiterAnswer, Register } from '../../../arbiter/register.ts';
import { NotAsked, serveQuestion } from '../../../arbiter/static.ts';

const Call = z.discriminatedUnion('what', [
  z.strictObject({ what: z.literal('question'), id: z.int().min(1), question: z.unknown() }),
  z.strictObject({ what: z.literal('answer'), id: z.int().min(1), answer: z.unknown() }),
]);

/**
 * Maximum number of questions from other nodes answered at a time. Each node has a few mirrors with
 * one question each.
 */
const servedMax = 256;

export class RegisterCalls {
  readonly #send: (node: number, message: unknown) => boolean;
  readonly #waiting = new Map<number, (answer: unknown) => void>();
  #register: () => Register | null = () => null;
  #lastId = 0;
  #served = 0;

  /** `send` returns false if the message was not accepted and will certainly not be sent. */
  constructor(send: (node: number, message: unknown) => boolean) {
    this.#send = send;
  }

  /**
   * Sets where this node gets its answers: `register` returns the register on its own disk, or null
   * if it has none.
   */
  serve(register: () => Register | null): void {
    this.#register = register;
  }

  /** Asks a question as described for RegisterPorts.ask. The answer has not been validated. */
  async ask(node: number, question: unknown, timeLimitMs: number): Promise<unknown> {
    this.#lastId += 1;
    const id = this.#lastId;
    let timer: NodeJS.Timeout | undefined;
    try {
      return await new Promise((resolve, reject) => {
        this.#waiting.set(id, resolve);
        timer = setTimeout(() => reject(new Error('no answer')), timeLimitMs);
        const message = { kind: 'register', message: { what: 'question', id, question } };
        if (!this.#send(node, message)) reject(new NotAsked('there is no connection to it'));
      });
    } finally {
      clearTimeout(timer);
      this.#waiting.delete(id);
    }
  }

  /** Handles a message. Returns false if it is neither a question nor an answer. */
  onMessage(from: number, message: unknown): boolean {
    const call = Call.safeParse(message);
    if (!call.success) return false;
    const { id } = call.data;
    if (call.data.what === 'answer') this.#waiting.get(id)?.(call.data.answer);
    else void this.#answer(from, id, call.data.question);
    return true;
  }

  async #answer(from: number, id: number, question: unknown): Promise<void> {
    const register = this.#register();
    const refuse = (why: string): ArbiterAnswer => ({ outcome: 'unreachable', why });
    let answer: unknown;
    if (register === null) answer = refuse('it does not hold the register');
    else if (this.#served >= servedMax) answer = refuse('it has too many questions');
    else {
      this.#served += 1;
      answer = await serveQuestion(register, question).catch(() => refuse('no valid question'));
      this.#served -= 1;
    }
    // If the connection is gone, the time limit of the other node expires.
    this.#send(from, { kind: 'register', message: { what: 'answer', id, answer } });
  }
}
