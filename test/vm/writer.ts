/** A client that stores one number after the other in an application, and remembers which were acknowledged. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createInterface, type Interface } from 'node:readline';
import type { GuestCluster } from './cluster.ts';
import { limitMs } from './guest.ts';

export interface Store {
  /** A command that stores the number $n, and succeeds if the application has acknowledged it. */
  readonly write: string;
  /** A command that prints all numbers, one on each line. */
  readonly read: string;
}

type Clients = Pick<GuestCluster, 'client' | 'until' | 'ask'>;

export class Writer {
  readonly acknowledged: string[] = [];
  readonly #cluster: Clients;
  readonly #store: Store;
  readonly #lines: Interface;

  private constructor(cluster: Clients, store: Store, lines: Interface) {
    this.#cluster = cluster;
    this.#store = store;
    this.#lines = lines.on('line', (line) => this.acknowledged.push(line));
  }

  /** The client writes until the lab ends. */
  static async start(cluster: Clients, store: Store): Promise<Writer> {
    const loop = `while n=$((n + 1)); do ${store.write} >/dev/null 2>&1 && echo $n; sleep 0.4; done`;
    const { child } = await cluster.client.spawn(['sh', '-c', loop]);
    assert.ok(child.stdout !== null);
    const writer = new Writer(cluster, store, createInterface({ input: child.stdout }));
    await writer.goesOn();
    return writer;
  }

  /** Waits for further acknowledgements. */
  goesOn(): Promise<void> {
    const wanted = this.acknowledged.length + 6;
    return this.#cluster.until(
      'writes to be acknowledged',
      async () => this.acknowledged.length >= wanted,
    );
  }

  /** Like `goesOn`, but ends at the very moment of an acknowledgement, when a late flush is most likely still missing. */
  async justAcknowledged(): Promise<void> {
    await this.goesOn();
    await once(this.#lines, 'line', { signal: AbortSignal.timeout(limitMs) });
  }

  /** Waits until the application serves, and returns the acknowledged numbers that it does not have. */
  async lost(): Promise<string[]> {
    await this.goesOn();
    const expected = [...this.acknowledged];
    const stored = new Set((await this.#cluster.ask(this.#store.read)).split('\n'));
    return expected.filter((number) => !stored.has(number));
  }
}
