/** The application's own client, which remembers every number that was confirmed to it. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { sh, type World } from '../spoiled/world.ts';
import type { Row } from './row.ts';

export class Client {
  readonly confirmed: number[] = [];
  address: string;
  readonly #world: World;
  readonly #row: Row;
  #sent = 0;
  #lastError = '';
  #isRunning = false;
  #load = Promise.resolve();

  constructor(world: World, row: Row, address: string) {
    this.#world = world;
    this.#row = row;
    this.address = address;
  }

  start(): void {
    this.#isRunning = true;
    this.#load = this.#send();
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await this.#load;
  }

  async #send(): Promise<void> {
    while (this.#isRunning) {
      const env = { HOST: this.address, N: String(++this.#sent) };
      const argv = ['timeout', '4', 'sh', '-ec', this.#row.request];
      const { code, stderr } = await this.#world.witness.exec(argv, { env, check: false });
      if (code === 0) this.confirmed.push(this.#sent);
      else this.#lastError = `exit code ${code}: ${stderr}`;
      await sleep(150);
    }
  }

  /** Waits until a new request has been confirmed, and asserts that the application has all earlier ones. */
  async isServed(): Promise<void> {
    const sent = this.#sent;
    await this.#world.until(async () => {
      assert.ok((this.confirmed.at(-1) ?? 0) > sent, `not served: ${this.#lastError}`);
    }, 60_000);
    const { stored } = this.#row;
    if (stored === undefined) return;
    const expected = [...this.confirmed];
    // Mail may still be in the queue. No number is sent twice, so a lost one cannot appear later.
    await this.#world.until(async () => {
      const found = (await sh(this.#world.witness, `HOST=${this.address}; ${stored}`)).split(/\s+/);
      const lost = expected.filter((number) => !found.includes(String(number)));
      assert.ok(lost.length === 0, `confirmed, but lost: ${lost.join()} of ${expected.length}`);
    }, 20_000);
  }
}
