import type { TLSSocket } from 'node:tls';
import type { ArbiterAnswer } from '../core/mirror/types.ts';
import { type RegisterQuestion, whyNotAsked } from './record.ts';
import type { Register } from './register.ts';
import { Waiting } from './waiting.ts';
import {
  dialWitness,
  type OwnKeys,
  ownKeys,
  reasonOf,
  whyNotAdmitted,
  type WitnessOptions,
  witnessText,
} from './witness-dial.ts';
import { answerSize, decodeAnswer, encodeQuestion } from './witness-wire.ts';

export { type WitnessOptions, witnessSubject } from './witness-dial.ts';

/** A lost connection is restored after this time, so that it exists when it is needed. */
const redialMs = 1000;

/**
 * A client of `holdfast-witness`. It makes one connection, at the first question at the latest, and keeps it until the
 * key of either side changes.
 */
export class WitnessRegister implements Register {
  readonly text: string;
  readonly #options: WitnessOptions;
  readonly #waiting: Waiting;
  #socket: TLSSocket | null = null;
  /** The handshake on #socket is complete. */
  #isOpen = false;
  /** The keys that the two sides have shown on the latest connection. */
  #own: OwnKeys | null = null;
  #witnessKey = '';
  /** Number of the latest attempt to connect. Events of earlier attempts are ignored. */
  #attempt = 0;
  #isDialling = false;
  #redial: NodeJS.Timeout | null = null;
  #received = Buffer.alloc(0);
  #isClosed = false;

  constructor(options: WitnessOptions) {
    this.#options = options;
    this.text = witnessText(options);
    this.#waiting = new Waiting(options.timeLimitMs, (hasLeft) => {
      // A connection that is being established has its own time limits.
      if (hasLeft) this.#drop('it did not answer in time');
    });
  }

  prepare(): void {
    if (this.#attempt === 0) this.#dial();
  }

  leaveAddress(addr: string): void {
    if (this.#socket?.localAddress !== addr) return;
    this.#drop(`this server no longer has the address ${addr}`);
    this.#dial();
  }

  read(module: string): Promise<ArbiterAnswer> {
    return this.#ask({ kind: 'read', module });
  }

  swap(...[module, from, to]: Parameters<Register['swap']>): Promise<ArbiterAnswer> {
    return this.#ask({ kind: 'swap', module, from, to });
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#waiting.giveUpAll('it was closed');
    this.#drop('it was closed');
    return Promise.resolve();
  }

  async #ask(question: RegisterQuestion): Promise<ArbiterAnswer> {
    const bad = this.#isClosed ? 'it is closed' : whyNotAsked(question);
    if (bad !== null) return { outcome: 'unreachable', why: bad };
    const { answer } = this.#waiting.add(question);
    if (this.#isOpen) this.#send();
    else this.#dial();
    return await answer;
  }

  #send(): void {
    const unsent = this.#waiting.unsent();
    if (unsent.length > 0 && this.#isOutdated()) {
      // The answers that are under way come first, so that no question fails or overtakes another.
      if (this.#waiting.hasSent()) return;
      this.#hangUp();
      this.#dial();
      return;
    }
    for (const { id, question } of unsent) {
      this.#waiting.leaves(id);
      this.#socket?.write(encodeQuestion(id, question));
    }
  }

  #isOutdated(): boolean {
    if (ownKeys(this.#options, this.#own) !== this.#own) return true;
    return whyNotAdmitted(this.#options, this.#witnessKey) !== null;
  }

  #dial(): void {
    if (this.#isDialling || this.#isClosed) return;
    this.#isDialling = true;
    if (this.#redial !== null) clearTimeout(this.#redial);
    this.#redial = null;
    this.#attempt += 1;
    try {
      this.#connect(this.#attempt);
    } catch (error) {
      this.#drop(reasonOf(error));
    }
  }

  #connect(attempt: number): void {
    this.#own = ownKeys(this.#options, this.#own);
    const socket = dialWitness(this.#options, this.#own, (key) => {
      if (attempt !== this.#attempt) return;
      this.#witnessKey = key;
      this.#isDialling = false;
      this.#isOpen = true;
      this.#send();
    });
    this.#socket = socket;
    this.#received = Buffer.alloc(0);
    // The connection does not keep the process running. A question that waits has a timer, which does.
    socket.unref();
    socket.on('data', (bytes: Buffer) => {
      if (attempt === this.#attempt) this.#take(bytes);
    });
    socket.on('error', (error) => {
      if (attempt === this.#attempt) this.#drop(reasonOf(error));
    });
    socket.on('close', () => {
      if (attempt === this.#attempt) this.#drop('the connection was closed');
    });
  }

  #take(bytes: Buffer): void {
    this.#received = Buffer.concat([this.#received, bytes]);
    while (this.#received.length >= answerSize) {
      const frame = this.#received.subarray(0, answerSize);
      this.#received = this.#received.subarray(answerSize);
      try {
        const { id, answer } = decodeAnswer(frame);
        const asked = this.#waiting.questionOf(id)?.kind;
        const isOfRead = answer.outcome === 'record';
        const isOfSwap = !isOfRead && answer.outcome !== 'unreachable';
        if ((asked === 'swap' && isOfRead) || (asked === 'read' && isOfSwap)) {
          throw new Error('the witness answered a different question');
        }
        this.#waiting.answer(id, answer);
      } catch (error) {
        this.#drop(reasonOf(error));
        return;
      }
    }
    this.#send();
  }

  #hangUp(): void {
    const socket = this.#socket;
    this.#attempt += 1;
    this.#socket = null;
    this.#isOpen = false;
    this.#isDialling = false;
    // The listeners stay, so that a later error is not thrown.
    socket?.destroy();
  }

  /** Ends the connection, or the attempt to connect. Its open questions get no answer. */
  #drop(why: string): void {
    this.#hangUp();
    this.#waiting.giveUpAll(`${this.text}: ${why}`);
    if (this.#isClosed) {
      if (this.#redial !== null) clearTimeout(this.#redial);
      this.#redial = null;
      return;
    }
    this.#redial ??= setTimeout(() => {
      this.#redial = null;
      if (!this.#isOpen) this.#dial();
    }, redialMs).unref();
  }
}
