/**
 * Writes lines to the system's journal under an identifier of their own, over the socket that `systemd-cat` uses.
 * It never blocks: lines wait in memory while journald is slow or restarts.
 */
import { connect, type Socket } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import { within } from './time-limit.ts';

const priorities = { warning: 4, notice: 5, info: 6 } as const;
export type Priority = keyof typeof priorities;

/** Each priority may have this many characters waiting, so that a flood of one costs no line of another. */
const maxWaitingChars = 8 * 1024 * 1024;
const retryMs = 500;
const flushMs = 500;

export class JournaldStream {
  readonly #identifier: string;
  readonly #path: string;
  readonly #waitingChars = new Map<Priority, number>();
  #waiting = '';
  #lost = 0;
  #socket: Socket | null = null;
  #sending: Promise<void> | null = null;

  constructor(identifier: string, path = '/run/systemd/journal/stdout') {
    this.#identifier = identifier;
    this.#path = path;
  }

  /** `line` must have no control characters, and less than the 48 KiB at which journald splits it. */
  write(priority: Priority, line: string): void {
    const chars = (this.#waitingChars.get(priority) ?? 0) + line.length;
    this.#waitingChars.set(priority, chars);
    if (chars > maxWaitingChars) this.#lost += 1;
    else this.#waiting += `<${priorities[priority]}>${line}\n`;
    this.#sending ??= this.#sendAll();
  }

  /** Waits until journald has been given all lines, but not for long. */
  async flush(): Promise<void> {
    if (this.#sending !== null) await within(flushMs, this.#sending, () => null);
  }

  async #sendAll(): Promise<void> {
    do {
      const loss = `<${priorities.warning}>event=lost count=${this.#lost}\n`;
      const text = this.#lost === 0 ? this.#waiting : this.#waiting + loss;
      [this.#waiting, this.#lost] = ['', 0];
      this.#waitingChars.clear();
      while (!(await this.#send(text))) await wait(retryMs, null, { ref: false });
    } while (this.#waiting !== '');
    this.#sending = null;
  }

  /** Returns false if the text must be sent again. A system without journald does not want it. */
  async #send(text: string): Promise<boolean> {
    const socket = (this.#socket ??= this.#open());
    const error = await new Promise((resolve) => socket.write(text, resolve));
    if (!error) return true;
    this.#socket = null;
    socket.destroy();
    return (socket.errored as NodeJS.ErrnoException | null)?.code === 'ENOENT';
  }

  #open(): Socket {
    // journald closes its own direction at once.
    const socket = connect({ path: this.#path, allowHalfOpen: true }).unref();
    socket.on('error', () => null);
    // The header names no unit, sets the facility "authpriv", announces a priority on each line, and asks for no copies.
    socket.write(`${this.#identifier}\n\n${10 * 8 + priorities.notice}\n1\n0\n0\n0\n`);
    return socket;
  }
}
