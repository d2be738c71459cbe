/**
 * Keeps the other server of each mirror supplied with a list of the TCP connections to its virtual IPs, and holds the
 * lists that it sends. All mirrors of a server share one pass through the kernel's sockets. See "Waiting clients" in
 * docs/internals/mirror-address.md.
 */
import { isIP } from 'node:net';
import * as z from 'zod';
import { connectionBytes, type Link } from '../../native/link.ts';
import type { PeerChannel } from '../../contract/agent.ts';
import { messageOf } from '../../errors.ts';

/** The longest list for one address. With IPv6, it still fits into one frame of the peer channel. */
export const connectionsMax = 32_768;
/** The shortest and the longest pause between two passes. */
const pauseMs = { min: 200, max: 5000 } as const;
/** A pause is this many times as long as the pass before it, which thus takes 2 % of a core. */
const pausePerPass = 50;
/** Lists take at most this much of the peer channel, which also carries the decisions. */
const bytesPerMs = 250;

const messageSchema = z
  .object({
    kind: z.literal('connections'),
    addr: z.string().refine((addr) => isIP(addr) !== 0),
    /** The server that had these connections, and the boot number of its holdfastd. */
    node: z.int().min(0),
    boot: z.bigint(),
    list: z.custom<Uint8Array>((value) => value instanceof Uint8Array),
  })
  .refine(({ addr, list }) => list.length <= connectionsMax * connectionBytes(addr));
type Message = z.infer<typeof messageSchema>;

export interface ListPorts {
  readonly me: number;
  readonly boot: () => bigint;
  readonly channel: Pick<PeerChannel, 'send' | 'connected' | 'onMessage'>;
  readonly link: Pick<Link, 'connections'>;
}

/** An address on which this server answers clients. */
export interface Served {
  readonly addr: string;
  /** The servers that may answer for it next. */
  readonly servers: readonly number[];
  /** Returns a value that stays the same as long as no client can have connected. */
  readonly activity: () => unknown;
  /** Called when another server has sent a list. */
  readonly onList: () => void;
  /** Called with the reason why the list is not complete. */
  readonly onFault: (why: string) => void;
}

export class ConnectionLists {
  readonly #ports: ListPorts;
  /** Each served address, with its activity before the last pass. */
  readonly #served = new Map<string, { readonly served: Served; seen?: unknown }>();
  /** The last list of this server for each address, until another server answers for it. */
  readonly #own = new Map<string, { readonly to: readonly number[]; readonly message: Message }>();
  readonly #received = new Map<string, Message>();
  /** The newest message for each server and address, in the order in which they are due. */
  readonly #unsent = new Map<string, readonly [to: number, message: Message]>();
  /** The servers whose agents understand the lists. */
  readonly #readers = new Set<number>();
  #isListing = false;
  #isSending = false;

  /** Create it before any server connects, because it needs their greetings. */
  constructor(ports: ListPorts) {
    this.#ports = ports;
    ports.channel.onMessage((from, message) => {
      const { kind, connections } = (message ?? {}) as Record<string, unknown>;
      if (kind === 'hello') this.#meet(from, connections === true);
      if (kind === 'connections') this.#take(message);
    });
  }

  /**
   * Begins to list the connections of an address. Returns the last list of this server if no other one has answered
   * for the address since.
   */
  watch(served: Served): Uint8Array | undefined {
    const former = this.#own.get(served.addr)?.message.list;
    this.#own.delete(served.addr);
    this.#served.set(served.addr, { served });
    if (!this.#isListing) this.#listAfter(pauseMs.min);
    return former;
  }

  /** Ends the listing. The other server keeps the last list. */
  unwatch(addr: string): void {
    this.#served.delete(addr);
  }

  /** Returns the last list that another server has sent. */
  received(addr: string): Uint8Array | undefined {
    return this.#received.get(addr)?.list;
  }

  /** Forgets that list, because its clients have been prompted. */
  forget(addr: string): void {
    this.#received.delete(addr);
  }

  /** Sends a list, unless it is the same as the last one. */
  publish({ addr, servers, onFault }: Served, all: Uint8Array): void {
    const { me, boot } = this.#ports;
    const list = all.subarray(0, connectionsMax * connectionBytes(addr));
    if (list.length < all.length) onFault(`it has more than ${connectionsMax} connections`);
    const last = this.#own.get(addr)?.message.list;
    if (last !== undefined && Buffer.compare(last, list) === 0) return;
    const message: Message = { kind: 'connections', addr, node: me, boot: boot(), list };
    this.#own.set(addr, { to: servers, message });
    for (const node of servers) this.#queue(node, message);
  }

  #listAfter(ms: number): void {
    this.#isListing = this.#served.size > 0;
    if (!this.#isListing) return;
    const pause = (cpuMs: number): void =>
      this.#listAfter(Math.min(pauseMs.max, Math.max(pauseMs.min, cpuMs * pausePerPass)));
    setTimeout(() => void this.#list().then(pause), ms).unref();
  }

  /** Lists the addresses that clients may have connected to. Resolves with the processor time that it took. */
  async #list(): Promise<number> {
    try {
      const due = [...this.#served.values()]
        .map((entry) => ({ entry, addr: entry.served.addr, now: entry.served.activity() }))
        .filter(({ entry, now }) => now !== entry.seen);
      if (due.length === 0) return 0;
      const { lists, cpuMs } = await this.#ports.link.connections(due.map(({ addr }) => addr));
      for (const [index, { entry, addr, now }] of due.entries()) {
        // If the address was closed meanwhile, this list lacks the connections that were reset.
        if (this.#served.get(addr) !== entry) continue;
        entry.seen = now;
        this.publish(entry.served, lists[index] ?? new Uint8Array());
      }
      return cpuMs;
    } catch (error) {
      const why = messageOf(error);
      for (const { served } of this.#served.values()) served.onFault(why);
      return 0;
    }
  }

  /** Handles a greeting. Its sender may be a new agent, which has no lists. */
  #meet(node: number, isReader: boolean): void {
    if (isReader) this.#readers.add(node);
    else this.#readers.delete(node);
    // After a power failure, the same server may become primary again.
    for (const [addr, message] of this.#received) {
      if (message.node === node && !this.#served.has(addr)) this.#queue(node, message);
    }
    for (const { to, message } of this.#own.values()) {
      if (to.includes(node)) this.#queue(node, message);
    }
  }

  #take(value: unknown): void {
    const { data: message } = messageSchema.safeParse(value);
    if (message === undefined) return;
    const { me, boot } = this.#ports;
    if (message.node === me && message.boot === boot()) return;
    this.#received.set(message.addr, message);
    const entry = this.#served.get(message.addr);
    if (entry === undefined) this.#own.delete(message.addr);
    else entry.served.onList();
  }

  #queue(node: number, message: Message): void {
    if (!this.#readers.has(node)) return;
    this.#unsent.set(`${node} ${message.addr}`, [node, message]);
    if (!this.#isSending) this.#send();
  }

  /** Sends the first message whose receiver is connected, and then pauses according to its size. */
  #send(): void {
    this.#isSending = this.#unsent.size > 0;
    if (!this.#isSending) return;
    const { channel } = this.#ports;
    let waitMs: number = pauseMs.min;
    for (const [key, [node, message]] of this.#unsent) {
      if (this.#readers.has(node) && !(channel.connected(node) && channel.send(node, message)))
        continue;
      this.#unsent.delete(key);
      waitMs = message.list.length / bytesPerMs;
      break;
    }
    setTimeout(() => this.#send(), waitMs).unref();
  }
}
