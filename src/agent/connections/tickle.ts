/**
 * Tells the clients of a mirror that their TCP connections are gone. A client that waits for an answer sends nothing, and
 * would otherwise never learn it. See "Waiting clients" in docs/internals/mirror-address.md.
 */
import type { ModuleConfig } from '../../config/model.ts';
import { connectionBytes, type Link } from '../../native/link.ts';
import type { ConnectionLists, Served } from './lists.ts';
import { atMost, resetAddrsOf, resetClients, type ResetPorts } from './reset.ts';
import { messageOf } from '../../errors.ts';

/**
 * The pauses before the rounds of tickle ACKs. A client's answer is lost until it or its router has heard an
 * announcement of the address, and Linux answers only once in 500 ms.
 */
const roundsMs = [0, 250, 550, 700, 1500, 2500, 5000, 10_000] as const;
/** The agent attends to other work after this many clients. */
const clientsPerTurn = 64;
/** A primary that leaves waits this long for its last list. */
const leaveMs = 100;
/** How often an address that Holdfast does not manage is looked for, and its connections are listed. */
const lookMs = 250;

export interface ClientPorts extends ResetPorts {
  readonly lists: ConnectionLists;
  readonly link: Pick<Link, 'addresses' | 'connections' | 'tickle'>;
  readonly nowMs: () => number;
}

export class MirrorClients {
  readonly #ports: ClientPorts;
  #served: readonly Served[] = [];
  /** The connections that this server itself had when each address last closed. */
  readonly #former = new Map<string, Uint8Array | undefined>();
  /** The rounds that are under way for each address. */
  readonly #rounds = new Map<string, Generator<number>>();
  #left: Promise<void> | null = null;

  constructor(ports: ClientPorts) {
    this.#ports = ports;
  }

  /** Resolves when the resets of `leave` are over, which must not hit new clients. Null if they are. */
  get left(): Promise<void> | null {
    return this.#left;
  }

  /**
   * Prompts the clients of the former primary, and lists those of this server from now on. Call it again if packets may
   * not have left until now.
   * @param activity see Served; without it, the connections are listed whether or not packets arrive
   */
  serve(config: ModuleConfig, activity?: Served['activity']): void {
    const { lists, nowMs, record } = this.#ports;
    if (this.#served.length === 0) {
      this.#served = resetAddrsOf(config).map((addr) => {
        let told = '';
        return {
          addr,
          servers: config.servers,
          activity: activity ?? (() => Math.floor(nowMs() / lookMs)),
          onList: () => this.#prompt(addr),
          onFault: (why) => {
            const text = `after a takeover, some clients of ${addr} would be left waiting: ${why}`;
            if (why !== told) record(text, { addr });
            told = why;
          },
        };
      });
      for (const served of this.#served) this.#former.set(served.addr, lists.watch(served));
    }
    for (const { addr } of this.#served) this.#prompt(addr);
  }

  /**
   * Sends the other server a last list, before the application closes its sockets. With `reset`, the connections end now.
   * Returns null if this server did not serve. Never rejects.
   */
  leave(reset: boolean): Promise<void> | null {
    const served = this.#served;
    if (served.length === 0) return null;
    this.stop();
    this.#left = this.#sendLast(served, reset).finally(() => (this.#left = null));
    return atMost(leaveMs, this.#left);
  }

  /** Ends the listing and the prompting. */
  stop(): void {
    for (const { addr } of this.#served) this.#ports.lists.unwatch(addr);
    this.#served = [];
    this.#rounds.clear();
  }

  async #sendLast(served: readonly Served[], reset: boolean): Promise<void> {
    const { link, lists } = this.#ports;
    const addrs = served.map(({ addr }) => addr);
    // If this fails, the other server still has the list before.
    const found = reset
      ? await resetClients(addrs, this.#ports)
      : (await link.connections(addrs).catch(() => null))?.lists;
    for (const [index, one] of served.entries()) {
      const list = found?.[index];
      if (list !== undefined) lists.publish(one, list);
    }
  }

  /** Begins the rounds anew, but not in this turn, so that a takeover never waits for them. */
  #prompt(addr: string): void {
    const rounds = this.#tickle(addr);
    this.#rounds.set(addr, rounds);
    const step = (): void => {
      if (this.#rounds.get(addr) !== rounds) return;
      const next = rounds.next();
      if (next.done === true) return;
      if (next.value === 0) setImmediate(step);
      else setTimeout(step, next.value).unref();
    };
    setImmediate(step);
  }

  /** Sends all rounds, and yields the pauses in ms. */
  *#tickle(addr: string): Generator<number> {
    const { lists, record } = this.#ports;
    const all = [lists.received(addr), this.#former.get(addr)];
    const list = Buffer.concat(all.filter((one) => one !== undefined));
    if (list.length === 0) return;
    while (!this.#isHere(addr)) yield lookMs;
    let told = '';
    for (const pauseMs of roundsMs) {
      yield pauseMs;
      const text = yield* this.#round(addr, list);
      if (text !== told) record(text, { addr });
      told = text;
    }
    lists.forget(addr);
    this.#former.delete(addr);
  }

  /** Sends one round, and returns a sentence for the journal. */
  *#round(addr: string, list: Uint8Array): Generator<number, string> {
    const size = connectionBytes(addr);
    let count = 0;
    try {
      for (let at = 0; at < list.length; at += clientsPerTurn * size) {
        count += this.#ports.link.tickle(addr, list.subarray(at, at + clientsPerTurn * size));
        yield 0;
      }
      return `former clients of ${addr} were prompted to reconnect: ${count} of ${list.length / size}`;
    } catch (error) {
      return messageOf(error);
    }
  }

  /** The operator of a manual mirror may add its address long after the application has started. */
  #isHere(addr: string): boolean {
    try {
      return this.#ports.link.addresses().some((own) => own.addr === addr);
    } catch {
      return false;
    }
  }
}
