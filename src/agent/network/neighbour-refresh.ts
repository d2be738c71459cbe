/**
 * Asks for the MAC address of a server as soon as it is heard again. After a long silence, the kernel has forgotten that
 * address and asks only once a second. Until then, it holds back the heartbeats that tell a paused server that it has
 * been replaced. The answer to this request releases them.
 */
import { nearest } from '../../config/reach.ts';
import type { Link } from '../../native/link.ts';

/** The kernel also uses an answer that comes later. */
const askMs = 30;

export class ReturningPeers {
  readonly #link: Pick<Link, 'addresses' | 'ask'>;
  readonly #silent = new Set<string>();
  /** Requests are sent one at a time, because each occupies a thread. */
  #work: Promise<void> = Promise.resolve();

  constructor(link: Pick<Link, 'addresses' | 'ask'>) {
    this.#link = link;
  }

  /** Reports whether heartbeats from the peer's address `to` arrive at this server's address `from`. */
  onPath(from: string, to: string, isUp: boolean): void {
    if (!isUp) this.#silent.add(to);
    // If the request fails, the kernel's own one still follows.
    else if (this.#silent.delete(to))
      this.#work = this.#work.then(() => this.#ask(from, to)).catch(() => {});
  }

  async #ask(from: string, to: string): Promise<void> {
    const own = this.#link.addresses().filter(({ addr }) => addr === from);
    // A server behind a router is not a neighbour.
    const device = nearest(own, to)?.device;
    if (device !== undefined) await this.#link.ask(device, from, to, askMs);
  }
}
