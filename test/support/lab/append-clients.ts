/**
 * Clients of a PostgreSQL table, in the clients' namespace of a lab. Each writer commits one new
 * value after another, a reader reads all of them, and a prober asks which server answers. They
 * print what they did and saw, one line each (append-check.ts reads them): before a value is sent,
 * and when its result is known. Argument: the virtual IP.
 */
import { writeFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { PgSession } from './pg-wire.ts';

const [host = ''] = process.argv.slice(2);
const address = { host, port: 5432, user: 'postgres' };
const writers = 3;
const limitMs = 2000;
const pauseMs = 10;
const probeMs = 20;
const readMs = 250;

/**
 * Identifies the start of the server by its host and time, and returns the server's clock in
 * microseconds.
 */
const who =
  `rtrim(pg_read_file('/proc/sys/kernel/hostname'), E'\\n') || '@' || ` +
  `(extract(epoch FROM pg_postmaster_start_time()) * 1e6)::bigint, ` +
  `(extract(epoch FROM clock_timestamp()) * 1e6)::bigint`;

/**
 * Writes synchronously, so that the reader has every line before the next step. A client that is
 * killed has then reported all that it did.
 */
const say = (...words: readonly unknown[]): void => writeFileSync(1, `${words.join(' ')}\n`);
const nowNs = (): bigint => process.hrtime.bigint();

/** Opens one connection after another, forever. `work` returns false to end a connection. */
async function sessions(
  everyMs: number,
  work: (session: PgSession) => Promise<boolean>,
): Promise<never> {
  for (;;) {
    const session = await PgSession.open(address, limitMs);
    while (session !== null && (await work(session))) await delay(everyMs);
    await delay(pauseMs);
  }
}

function write(writer: number): Promise<never> {
  let next = 1;
  return sessions(pauseMs, async (session) => {
    const id = `${writer}.${next++}`;
    say('invoked', id, nowNs());
    const text = `BEGIN; INSERT INTO t VALUES ('${id}'); COMMIT; SELECT ${who}`;
    const { tags, rows, severity, isWhole } = await session.query(text, limitMs);
    const [run, us] = rows[0] ?? [];
    // A value whose transaction failed is not in the table. One without an answer may be there, or
    // may still appear.
    if (tags.includes('COMMIT')) say('ok', id, nowNs(), run ?? '-', us ?? '-', Date.now());
    else say(severity === 'ERROR' ? 'fail' : 'unknown', id, nowNs());
    return isWhole && severity === null;
  });
}

function read(): Promise<never> {
  return sessions(readMs, async (session) => {
    const began = nowNs();
    const text = `SELECT ${who}, (SELECT string_agg(v, ',') FROM t)`;
    const { rows, isWhole } = await session.query(text, limitMs);
    const [run, us, ids] = rows[0] ?? [];
    if (isWhole && us !== undefined) say('read', began, nowNs(), run, us, Date.now(), ids ?? '');
    return isWhole;
  });
}

function probe(): Promise<never> {
  return sessions(probeMs, async (session) => {
    const { rows, isWhole } = await session.query(`SELECT ${who}`, limitMs);
    const [run, us] = rows[0] ?? [];
    if (isWhole && us !== undefined) say('probe', run, us, Date.now());
    return isWhole;
  });
}

await Promise.all([
  ...Array.from({ length: writers }, (_, writer) => write(writer + 1)),
  read(),
  probe(),
]);
