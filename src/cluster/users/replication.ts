/**
 * Keeps what the servers remember about the console the same on all of them. Whoever changes something sends its
 * state to every server that it reaches, and gets theirs in return. Two servers also do this when they connect,
 * and from time to time, because a change may have reached one of them past a broken connection.
 *
 * A server with an older version answers that it does not know the route. It is asked again when it reconnects,
 * because an update restarts its agent.
 */
import { HoldfastError } from '../../errors.ts';
import type { PeerChannel } from '../../contract/agent.ts';
import { exchange } from '../../client/client.ts';
import { apiPort, dialNode, type NodeAddress } from '../transport/dial.ts';
import type { NodeKeys } from '../certificates/pki.ts';
import type { PersonEntry } from './merge.ts';
import { type ConsoleStore, StateSchema } from './store.ts';

export const spreadPath = '/cluster/console/state';

/** The API of a server answers some time after its connections are open. */
const againMs = 2000;
const answerMs = 5000;
const gossipMs = 60_000;

export interface SpreadOptions {
  readonly store: ConsoleStore;
  readonly keys: NodeKeys;
  readonly channel: Pick<PeerChannel, 'connected' | 'onConnection'>;
  /** Returns the other servers. */
  readonly nodes: () => readonly NodeAddress[];
  readonly port?: number;
  /** Returns what a server must be told instead of the logouts, if its version does not know them. */
  readonly widenedLogouts?: () => readonly PersonEntry[];
}

export class Spread {
  readonly #options: SpreadOptions;
  /** Exchanges that have begun, and those that begin after them, by the number of the server. */
  readonly #busy = new Map<number, Promise<boolean>>();
  readonly #waiting = new Map<number, Promise<boolean>>();
  readonly #timers = new Map<number, NodeJS.Timeout>();
  readonly #gossip: NodeJS.Timeout;
  #turn = 0;

  constructor(options: SpreadOptions) {
    this.#options = options;
    options.channel.onConnection((id, isConnected) => {
      const node = options.nodes().find((one) => one.id === id);
      if (isConnected && node !== undefined) void this.#meet(node);
    });
    this.#gossip = setInterval(() => this.#meetNext(), gossipMs).unref();
    // Other servers may have connected before.
    void this.all();
  }

  /** Sends the state to all servers. Returns the names of those that do not have it yet. */
  async all(): Promise<readonly string[]> {
    const nodes = this.#options.nodes();
    const done = await Promise.all(nodes.map((node) => this.#meet(node)));
    return nodes.filter((_node, index) => done[index] !== true).map(({ name }) => name);
  }

  close(): void {
    clearInterval(this.#gossip);
    for (const timer of this.#timers.values()) clearTimeout(timer);
    this.#timers.clear();
  }

  #meetNext(): void {
    const nodes = this.#options.nodes();
    const node = nodes[this.#turn++ % Math.max(nodes.length, 1)];
    if (node !== undefined) void this.#meet(node);
  }

  /** Exchanges the state with a server, after an exchange that has already begun. */
  #meet(node: NodeAddress): Promise<boolean> {
    const waiting = this.#waiting.get(node.id);
    if (waiting !== undefined) return waiting;
    const busy = this.#busy.get(node.id);
    const next = (busy ?? Promise.resolve(true)).then(() => {
      this.#waiting.delete(node.id);
      const begun = this.#exchange(node);
      this.#busy.set(node.id, begun);
      return begun;
    });
    this.#waiting.set(node.id, next);
    return next;
  }

  async #exchange(node: NodeAddress): Promise<boolean> {
    const { store, keys, channel, port = apiPort } = this.#options;
    clearTimeout(this.#timers.get(node.id));
    this.#timers.delete(node.id);
    if (store.isEmpty) return true;
    if (!channel.connected(node.id)) return false;
    const target = { dial: () => dialNode(node, port, keys), where: node.name };
    const path = `/api/v1${spreadPath}`;
    try {
      const call = { method: 'PUT', path, json: store.state, timeoutMs: answerMs } as const;
      const answer = await exchange(target, call);
      const theirs = StateSchema.parse(JSON.parse(answer.toString('utf8')));
      // It applies even if it cannot be stored.
      await store.take(theirs).catch(() => null);
      const people = theirs.logouts === undefined ? (this.#options.widenedLogouts?.() ?? []) : [];
      if (people.length === 0) return true;
      await store.take({ people }).catch(() => null);
      void this.all();
      return await this.#exchange(node);
    } catch (error) {
      const isOlder = error instanceof HoldfastError && error.code === 'HF-API-003';
      if (isOlder) return true;
      const again = setTimeout(() => void this.#meet(node), againMs);
      this.#timers.set(node.id, again.unref());
      return false;
    }
  }
}
