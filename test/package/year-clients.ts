/** The clients that judge the year. They know only the virtual IPs, and keep their own ledgers of confirmed rows. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { Committer } from '../../src/demo/client.ts';
import { account } from '../../src/demo/mirror.ts';
import type { LoadGenerator } from '../../src/lab/clients.ts';
import { postgresBin } from '../../src/lab/databases.ts';
import { clientAddress } from '../../src/lab/plan.ts';
import { curl } from '../support/lab/contract/row.ts';
import { everybody } from '../support/lab/support.ts';
import { pageAt } from './docker-world.ts';
import { databases, type Mirror, mirrors, patienceMs, vips, type YearWorld } from './year-world.ts';

const rowIntervalMs = 100;
const readers = 20;

/** Repeats an attempt until it succeeds. Rejects with its last error when the patience is used up. */
export async function patiently<T>(attempt: () => Promise<T>): Promise<T> {
  const endMs = performance.now() + patienceMs;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() > endMs) throw error;
      await delay(2000);
    }
  }
}

export class Clients {
  readonly writers: Readonly<Record<Mirror, Committer>>;
  readonly #world: YearWorld;
  readonly #farm: LoadGenerator;
  /** How many rows of `db` had been confirmed at each moment. */
  readonly #history: { wallMs: number; rows: number }[] = [];
  readonly #timer: NodeJS.Timeout;

  private constructor(world: YearWorld, farm: LoadGenerator) {
    this.#world = world;
    this.#farm = farm;
    const writer = (name: Mirror) => new Committer(world.client, databases[name], rowIntervalMs);
    this.writers = { db: writer('db'), docker: writer('docker') };
    this.#timer = setInterval(() => {
      this.#history.push({ wallMs: Date.now(), rows: this.writers.db.acknowledged.length });
    }, 1000);
  }

  static async start(world: YearWorld): Promise<Clients> {
    const pages = { server: vips.web, count: readers, intervalMs: 1000, timeoutMs: 2000 };
    return new Clients(world, await world.lab.load({ kind: 'tcp', ...pages }));
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.allSettled([this.#farm, ...Object.values(this.writers)].map((one) => one.stop()));
  }

  /** Returns the rows of `db` that had been confirmed before a time. */
  confirmedBefore(wallMs: number): readonly number[] {
    const rows = this.#history.findLast((entry) => entry.wallMs < wallMs)?.rows ?? 0;
    return this.writers.db.acknowledged.slice(0, rows);
  }

  /** Runs a statement through a virtual IP. */
  async sql(name: Mirror, statement: string): Promise<string> {
    const { addr, port, user, password } = databases[name];
    const place = `host=${addr} port=${port} user=${user} password='${password}' connect_timeout=10`;
    return (await this.#world.client.exec([`${postgresBin()}/psql`, place, '-XAtc', statement]))
      .stdout;
  }

  /** Waits until new rows are confirmed and every reader has a page, and asserts that no confirmed row is missing. */
  async areServed(): Promise<void> {
    for (const name of mirrors) {
      const writer = this.writers[name];
      assert.ok(await writer.more(3, patienceMs), `${name} confirms no rows`);
      const confirmed = [...writer.acknowledged];
      // Only a query that fails is repeated. The first answer counts.
      const found = await patiently(() => writer.found());
      const { lost, strange } = account(confirmed, found, writer.sent);
      assert.equal(lost, 0, `${name} has lost ${lost} of ${confirmed.length} confirmed rows`);
      assert.equal(strange, 0, `${name} has ${strange} rows that nobody has sent`);
    }
    await everybody(this.#farm);
  }

  /** Asserts that the containers and both servers of the farm deliver the latest releases. */
  async seeReleases(): Promise<void> {
    const { client, releases } = this.#world;
    const get = async (line: string) => (await client.exec(['sh', '-ec', line])).stdout.trim();
    const page = await patiently(() => get(pageAt(`${vips.docker}:8000`)));
    assert.equal(page, `version ${releases.docker}`);
    const addresses = Array.from({ length: readers }, (_, at) => clientAddress(0, at, 4));
    const answers = await patiently(() =>
      get(`for from in ${addresses.join(' ')}; do
        page=$(${curl} -m 5 --interface $from http://${vips.web}/ http://${vips.web}/release); echo $page
      done`),
    );
    const wanted = this.#world.servers.map(({ name }) => `${name} ${releases.web}`);
    assert.deepEqual([...new Set(answers.split('\n'))].sort(), wanted);
  }

  /** Returns what the clients have seen since the last call, as a phrase. */
  async figures(): Promise<string> {
    const seconds = (ms: number) => `${(ms / 1000).toFixed(1)} s`;
    const waits = mirrors.map((name) => {
      const { longestMs } = this.writers[name].waits;
      this.writers[name].mark();
      return `${name} ${seconds(longestMs)}`;
    });
    const { longestGapUs } = await this.#farm.stats();
    await this.#farm.mark('event');
    const rows = mirrors.map((name) => this.writers[name].acknowledged.length).join(' + ');
    return `longest waits: ${waits.join(', ')}, web ${seconds(longestGapUs / 1000)}; ${rows} rows`;
  }
}
