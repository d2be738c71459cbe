/** The clients of a pair's ready-made PostgreSQL. They run on the witness, and use the virtual IP. */
import assert from 'node:assert/strict';
import { text } from 'node:stream/consumers';
import { dir, type Pair } from './pair-support.ts';
import { sh, until } from './rehearsal.ts';

export class Pgbench {
  readonly #pair: Pair;
  /** The arguments with which PostgreSQL's programs reach the database. */
  readonly login: string;

  private constructor(pair: Pair) {
    this.#pair = pair;
    this.login = `-h ${pair.lab.vip(1)} -U postgres postgres`;
  }

  /** Lets in the clients, and whomever `rule` of pg_hba.conf admits, and creates the tables. */
  static async prepare(pair: Pair, rule = ''): Promise<Pgbench> {
    const db = new Pgbench(pair);
    await sh(
      pair.a,
      `printf '%s\\n' 'host all all 10.0.0.0/8 trust' '${rule}' >${dir}/data/pg_hba.conf
      kill -HUP $(head -n 1 ${dir}/data/postmaster.pid)`,
    );
    await until('a login', async () => (await db.ask('SELECT 1').catch(String)) === '1');
    await sh(pair.lab.host('wit'), `pgbench -iq ${db.login}`);
    return db;
  }

  ask(query: string): Promise<string> {
    return sh(this.#pair.lab.host('wit'), `psql -XAtqc "${query}" ${this.login}`);
  }

  async commits(): Promise<number> {
    return Number(await this.ask('SELECT count(*) FROM pgbench_history'));
  }

  async moreCommits(): Promise<void> {
    const wanted = (await this.commits()) + 50;
    await until('more commits', async () => (await this.commits()) >= wanted);
  }

  /** Starts pgbench, and returns a function that ends it and resolves with its summary. */
  async start(perSecond = 50): Promise<() => Promise<string>> {
    const line = `exec pgbench -n -c 4 -R ${perSecond} -T 1800 ${this.login} 2>&1`;
    const client = await this.#pair.lab.host('wit').spawn(['sh', '-c', line]);
    assert.ok(client.child.stdout !== null);
    const summary = text(client.child.stdout);
    await this.moreCommits();
    return () => {
      // This is how its own time limit ends it.
      client.kill('SIGALRM');
      return summary;
    };
  }
}
