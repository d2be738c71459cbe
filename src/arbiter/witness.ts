import { readFile } from 'node:fs/promises';
import { isIPv6 } from 'node:net';
import { connect, type TLSSocket } from 'node:tls';
import type { ArbiterAnswer } from '../core/mirror/types.ts';
import { type RegisterQuestion, whyNotAsked } from './record.ts';
import type { Register, RegisterPorts } from './register.ts';
import { Waiting } from './waiting.ts';
import { answerSize, decodeAnswer, encodeQuestion } from './witness-wire.ts';

/** A lost connection is restored after this time, so that it exists when it is needed. */
const redialMs = 1000;
/**
 * How long the witness's machine may take to accept a connection. After that, the time limit of a question applies
 * to the rest. Linux repeats the request after 1 and 3 s. Beyond that, a new attempt reaches a returning machine
 * sooner.
 */
const connectMs = 3100;

/**
 * The common name in the certificate of a witness. No node can have it: names of nodes have no colon.
 */
export const witnessSubject = (name: string): string => `witness:${name}`;

export interface WitnessOptions
  extends Pick<RegisterPorts, 'clusterId' | 'keyFiles' | 'timeLimitMs'> {
  readonly name: string;
  readonly addr: string;
  readonly port: number;
}

/** The messages of OpenSSL if one of the two sides does not know the other's cluster. */
const foreign =
  /unrecognized name|unknown ca|self-signed certificate|unable to verify|unable to get .*issuer/;

function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  // `reason` is OpenSSL's text for an alert. The message also names source files of OpenSSL.
  const { reason } = error as { readonly reason?: unknown };
  const text = typeof reason === 'string' ? reason : error.message;
  return foreign.test(text) ? `it is not a witness of this cluster (${text})` : text;
}

/** A client of `holdfast-witness`. It makes one connection, at the first question at the latest, and keeps it. */
export class WitnessRegister implements Register {
  readonly text: string;
  readonly #options: WitnessOptions;
  readonly #waiting: Waiting;
  #socket: TLSSocket | null = null;
  /** The handshake on #socket is complete. */
  #isOpen = false;
  /** Number of the latest attempt to connect. Events of earlier attempts are ignored. */
  #attempt = 0;
  #isDialling = false;
  #redial: NodeJS.Timeout | null = null;
  #received = Buffer.alloc(0);
  #isClosed = false;

  constructor(options: WitnessOptions) {
    const { name, addr, port } = options;
    this.#options = options;
    this.text = `witness ${name} (${isIPv6(addr) ? `[${addr}]` : addr}:${port})`;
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
    for (const { id, question } of this.#waiting.unsent()) {
      this.#waiting.leaves(id);
      this.#socket?.write(encodeQuestion(id, question));
    }
  }

  #dial(): void {
    if (this.#isDialling || this.#isClosed) return;
    this.#isDialling = true;
    if (this.#redial !== null) clearTimeout(this.#redial);
    this.#redial = null;
    this.#attempt += 1;
    const attempt = this.#attempt;
    void this.#connect(attempt).catch((error: unknown) => {
      if (attempt === this.#attempt) this.#drop(reasonOf(error));
    });
  }

  async #connect(attempt: number): Promise<void> {
    const { name, addr, port, clusterId, keyFiles, timeLimitMs } = this.#options;
    const [cert, key, ca] = await Promise.all(
      [keyFiles.cert, keyFiles.key, keyFiles.caCert].map((file) => readFile(file, 'utf8')),
    );
    if (attempt !== this.#attempt) return;
    const socket = connect({
      host: addr,
      port,
      servername: clusterId,
      minVersion: 'TLSv1.3',
      ...(cert === undefined || key === undefined || ca === undefined ? {} : { cert, key, ca }),
      checkServerIdentity: (_host, shown) => {
        if (shown.subject.CN === witnessSubject(name)) return undefined;
        return new Error(`${shown.subject.CN} answered there`);
      },
    });
    this.#socket = socket;
    this.#received = Buffer.alloc(0);
    // The connection does not keep the process running. A question that waits has a timer, which does.
    socket.unref();
    socket.setNoDelay(true);
    socket.setKeepAlive(true, 5000);
    const within = (ms: number) =>
      setTimeout(() => socket.destroy(new Error(`no connection within ${ms} ms`)), ms).unref();
    let timer = within(Math.min(connectMs, timeLimitMs));
    socket.on('connect', () => {
      clearTimeout(timer);
      timer = within(timeLimitMs);
    });
    socket.on('secureConnect', () => {
      clearTimeout(timer);
      if (attempt !== this.#attempt) return;
      this.#isDialling = false;
      this.#isOpen = true;
      this.#send();
    });
    socket.on('data', (bytes) => {
      if (attempt === this.#attempt) this.#take(bytes);
    });
    socket.on('error', (error) => {
      if (attempt === this.#attempt) this.#drop(reasonOf(error));
    });
    socket.on('close', () => {
      clearTimeout(timer);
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
  }

  /** Ends the connection, or the attempt to connect. Its open questions get no answer. */
  #drop(why: string): void {
    const socket = this.#socket;
    this.#attempt += 1;
    this.#socket = null;
    this.#isOpen = false;
    this.#isDialling = false;
    // The listeners stay, so that a later error is not thrown.
    socket?.destroy();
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
