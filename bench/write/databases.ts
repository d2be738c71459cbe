/** Uses databases as writers: SQLite through its command line, and PostgreSQL through pgbench. */
import { execFileSync } from 'node:child_process';
import { Postgres, postgresBin } from '../../src/lab/databases.ts';
import type { Job } from './jobs.ts';

const timeoutMs = 300_000;

/** Inserts one row per transaction. Each is durable before the next one begins. */
export function sqliteJob(mode: 'wal' | 'delete', count: number): Job {
  return {
    name: `sqlite-${mode}`,
    title: `SQLite, ${mode.toUpperCase()} mode, insert`,
    merit: 'rate',
    bytes: 0,
    run: async (host, dir) => {
      const file = `${dir}/sqlite-${mode}.db`;
      await host.exec(['rm', '-f', file, `${file}-wal`, `${file}-shm`, `${file}-journal`]);
      const script = [
        `PRAGMA journal_mode=${mode};`,
        'PRAGMA synchronous=FULL;',
        'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT);',
        ...Array.from({ length: count }, (_, i) => `INSERT INTO t (v) VALUES ('row ${i}');`),
      ].join('\n');
      const before = performance.now();
      await host.exec(['sqlite3', '-bail', file], { input: script, timeoutMs });
      const seconds = (performance.now() - before) / 1000;
      return { ops: count, timesUs: [], opsPerS: count / seconds };
    },
  };
}

export function postgresVersion(): string {
  return execFileSync(`${postgresBin()}/postgres`, ['--version']).toString().trim();
}

const scale = 5;

export function pgbenchJob(clients: 1 | 8, seconds: number): Job {
  return {
    name: clients === 1 ? 'pgbench-1' : 'pgbench',
    title: `PostgreSQL, pgbench TPC-B, ${clients} ${clients === 1 ? 'client' : 'clients'}`,
    merit: 'rate',
    bytes: 0,
    run: async (host, dir, peer) => {
      const postgres = new Postgres(host, dir);
      const standby = peer === undefined ? undefined : new Postgres(peer, dir);
      const isNew = await postgres.start(peer);
      await standby?.follow(postgres);
      try {
        if (isNew) await postgres.fill(scale);
        const { transactions, perS } = await postgres.bench(clients, seconds);
        return { ops: transactions, timesUs: [], opsPerS: perS };
      } finally {
        await postgres.stop();
        await standby?.stop();
      }
    },
  };
}
