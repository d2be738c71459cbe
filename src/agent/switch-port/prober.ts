/** Asks neighbours by ARP or neighbour discovery, and pings them. */
import { constants } from 'node:os';
import { Pinger } from '../../checkers/ping.ts';
import type { Answer } from '../../core/network/switch-port.ts';
import type { Link } from '../../native/link.ts';
import type { Neighbour } from './neighbourhood.ts';

/** A neighbour is asked three times within this time. */
const askMs = 150;
/** Each question occupies one of Node's four threads, which a takeover needs for its files. */
const threads = 2;

export class Prober {
  readonly #link: Pick<Link, 'ask'>;
  readonly #pinger = new Pinger();
  readonly #waiting: (() => void)[] = [];
  #free = threads;

  constructor(link: Pick<Link, 'ask'>) {
    this.#link = link;
  }

  /** Rejects if the question cannot be asked, which says nothing about the network. */
  async ask(device: string, neighbour: Neighbour, pings: boolean): Promise<Answer> {
    const { addr, role } = neighbour;
    const resolves = await this.#resolves(device, neighbour);
    const echoes = resolves && pings ? await this.#echoes(addr) : null;
    return { addr, isRouter: role === 'router', resolves, echoes };
  }

  async #resolves(device: string, { from, addr, mac }: Neighbour): Promise<boolean> {
    if (this.#free-- <= 0) await new Promise<void>((resolve) => void this.#waiting.push(resolve));
    try {
      return (await this.#link.ask(device, from, addr, askMs, mac)) !== null;
    } catch (error) {
      // The device has dropped the frame, as one does whose transmit queue hangs.
      const { cause } = error as { cause?: { errno?: number } };
      if (cause?.errno === constants.errno.ENOBUFS) return false;
      throw error;
    } finally {
      this.#free++;
      this.#waiting.shift()?.();
    }
  }

  async #echoes(addr: string): Promise<boolean> {
    const limit = new AbortController();
    // After a stall, timers run before the sockets are read.
    const timer = setTimeout(() => setImmediate(() => limit.abort()), askMs);
    const failure = await this.#pinger.ping(addr, limit.signal);
    clearTimeout(timer);
    return failure === null;
  }
}
