/**
 * Runs real databases on a lab host. Only the address on which they listen differs from their
 * defaults.
 */
import { existsSync, readdirSync } from 'node:fs';
import type { Host, HostProcess } from './host.ts';
import { until } from './tool.ts';

const timeoutMs = 300_000;

/** Returns the program folder of the newest installed PostgreSQL. */
export function postgresBin(): string {
  const root = '/usr/lib/postgresql';
  const versions = existsSync(root) ? readdirSync(root).sort((a, b) => Number(b) - Number(a)) : [];
  if (versions[0] === undefined) throw new Error('PostgreSQL is not installed');
  return `${root}/${versions[0]}/bin`;
}

export interface PgbenchResult {
  readonly transactions: number;
  readonly perS: number;
}

/** A PostgreSQL server with its data in `dir`/postgres. */
export class Postgres {
  readonly #host: Host;
  readonly #data: string;
  readonly #socket: string;

  constructor(host: Host, dir: string) {
    this.#host = host;
    this.#data = `${dir}/postgres`;
    this.#socket = '/run/lab-postgres';
  }

  /**
   * Starts the server, after creating its data if there is none. Returns whether the data was
   * created. With a `standby`, every commit waits until the server on that host has stored it.
   */
  async start(standby?: Host): Promise<boolean> {
    const isNew = await this.#prepare();
    if (isNew) await this.#run('initdb', '--pgdata', this.#data, '--auth=trust');
    if (standby === undefined) {
      await this.#launch('listen_addresses=');
      return isNew;
    }
    if (isNew) {
      const input = `host replication postgres ${standby.address()}/32 trust\n`;
      await this.#host.exec(['tee', '-a', `${this.#data}/pg_hba.conf`], { input });
    }
    const address = this.#host.address();
    await this.#launch(`listen_addresses=${address}`, 'synchronous_standby_names=walreceiver');
    return isNew;
  }

  /** Starts the server as the standby of `primary`, and waits until it is synchronous. */
  async follow(primary: Postgres): Promise<void> {
    if (await this.#prepare()) {
      const source = ['-h', primary.#host.address(), '--checkpoint=fast'];
      await this.#run('pg_basebackup', ...source, '--pgdata', this.#data, '--write-recovery-conf');
    }
    await this.#launch('listen_addresses=');
    const end = performance.now() + timeoutMs;
    while ((await primary.query('SELECT sync_state FROM pg_stat_replication')).trim() !== 'sync') {
      if (performance.now() > end) throw new Error('The standby did not become synchronous');
      await until(() => false, 100);
    }
  }

  async stop(): Promise<void> {
    await this.#control('stop', '-m', 'fast');
  }

  /** Creates and fills the tables of pgbench. */
  async fill(scale: number): Promise<void> {
    await this.#run('pgbench', '-h', this.#socket, '-i', '-q', '-s', `${scale}`, 'postgres');
  }

  /** Runs pgbench with its TPC-B-like transactions for `seconds`. Throws if a transaction fails. */
  async bench(clients: number, seconds: number): Promise<PgbenchResult> {
    const words = ['-c', `${clients}`, '-j', '2', '-T', `${seconds}`, 'postgres'];
    const stdout = await this.#run('pgbench', '-h', this.#socket, ...words);
    return {
      transactions: Number(/actually processed: (\d+)/.exec(stdout)?.[1]),
      perS: Number(/tps = ([\d.]+)/.exec(stdout)?.[1]),
    };
  }

  /** Runs SQL and returns its output. */
  query(sql: string): Promise<string> {
    return this.#run('psql', '-h', this.#socket, '-v', 'ON_ERROR_STOP=1', '-Atc', sql, 'postgres');
  }

  /** Creates the folders. Returns whether there is no data yet. */
  async #prepare(): Promise<boolean> {
    const { code } = await this.#host.exec(['test', '-e', `${this.#data}/PG_VERSION`], {
      check: false,
    });
    for (const folder of [this.#data, this.#socket]) {
      await this.#host.exec(['install', '-d', '-o', 'postgres', '-m', '700', folder]);
    }
    return code !== 0;
  }

  async #launch(...settings: string[]): Promise<void> {
    const options = [...settings.map((setting) => `-c ${setting}`), `-k ${this.#socket}`];
    await this.#control('start', '-o', options.join(' '));
  }

  #control(...words: string[]): Promise<string> {
    const log = `${this.#socket}/log`;
    return this.#run('pg_ctl', '--pgdata', this.#data, '--wait', '--log', log, ...words);
  }

  async #run(program: string, ...words: string[]): Promise<string> {
    const user = ['setpriv', '--reuid=postgres', '--regid=postgres', '--clear-groups'];
    const argv = [...user, `${postgresBin()}/${program}`, ...words];
    return (await this.#host.exec(argv, { timeoutMs })).stdout;
  }
}

/** A MariaDB server with its data in `dir`/mariadb. */
export class Mariadb {
  readonly #host: Host;
  readonly #data: string;
  readonly #run = '/run/lab-mariadb';
  readonly #socket = `${this.#run}/socket`;
  #server: HostProcess | null = null;

  constructor(host: Host, dir: string) {
    this.#host = host;
    this.#data = `${dir}/mariadb`;
  }

  async start(): Promise<void> {
    const host = this.#host;
    await host.exec(['install', '-d', '-o', 'mysql', '-m', '700', this.#data, this.#run]);
    const { code } = await host.exec(['test', '-e', `${this.#data}/mysql`], { check: false });
    const common = ['--no-defaults', `--datadir=${this.#data}`, '--user=mysql'];
    if (code !== 0) {
      const install = ['mariadb-install-db', ...common, '--auth-root-authentication-method=normal'];
      await host.exec([...install, '--skip-test-db'], { timeoutMs });
    }
    const server = ['mariadbd', ...common, `--socket=${this.#socket}`, '--skip-networking'];
    this.#server = await host.spawn([...server, `--pid-file=${this.#run}/pid`]);
    if (!(await until(() => host.exists(this.#socket), 60_000))) {
      throw new Error('MariaDB did not start');
    }
  }

  async query(sql: string): Promise<string> {
    const argv = ['mariadb', '--no-defaults', `--socket=${this.#socket}`, '-uroot', '-N'];
    return (await this.#host.exec(argv, { input: sql, timeoutMs })).stdout;
  }

  async stop(): Promise<void> {
    await this.#host.exec(
      ['mariadb-admin', '--no-defaults', `--socket=${this.#socket}`, '-uroot', 'shutdown'],
      { timeoutMs },
    );
    await this.#server?.ended;
  }
}
