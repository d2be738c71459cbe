/**
 * `first-commit [--seconds N] [--rounds N]`: measures the time from a power failure under pgbench until a client that
 * was connected before it has committed a transaction again. With --peers, Patroni is measured too.
 */
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from '../src/lab/host.ts';
import { Lab } from '../src/lab/lab.ts';
import type { Database } from './commit/database.ts';
import { patroni } from './commit/patroni.ts';
import type { Bench, Findings, Run } from './suite/bench.ts';
import { versionOf } from './suite/facts.ts';
import { medianOf, ratioOf } from './suite/statistics.ts';
import { dir, settled } from './takeover/holdfast.ts';
import { asPostgres, limitMs, postgresqlMirror } from './takeover/postgresql.ts';
import { postgresVersion } from './write/databases.ts';

async function holdfast(lab: Lab): Promise<Database> {
  const cluster = await postgresqlMirror(lab);
  const primary = lab.host('s1');
  await primary.exec(['sh', '-c', `echo 'host all all all trust' >>${dir}/data/pg_hba.conf`]);
  await primary.exec([...asPostgres, 'psql', '-c', 'SELECT pg_reload_conf()']);
  const assertProtected = () => settled(cluster, 1000);
  return { addresses: [lab.vip(1)], primary, assertProtected };
}

/** Both products get the same client, which gives up on a silent server after a second or two. */
const connectionOf = ({ addresses }: Database): string =>
  `host=${addresses.join()} user=postgres target_session_attrs=read-write connect_timeout=2 tcp_user_timeout=1000 keepalives_idle=1 keepalives_interval=1`;

interface Commit {
  /** When the server that committed it was started. */
  readonly server: string;
  readonly atMs: number;
}

/** Starts a client that commits every 20 ms, and connects again after an error. The list grows as it does so. */
async function commitsOf(host: Host, connection: string): Promise<readonly Commit[]> {
  await host.exec(['psql', connection, '-c', 'CREATE TABLE beats (number serial)']);
  const insert =
    'INSERT INTO beats DEFAULT VALUES RETURNING pg_postmaster_start_time() \\watch 0.02';
  const loop = 'while :; do printf "%s\\n" "$2" | psql -qAt "$1" 2>/dev/null; sleep 0.05; done';
  const { child } = await host.spawn(['sh', '-c', loop, 'sh', connection, insert]);
  const commits: Commit[] = [];
  if (child.stdout === null) throw new Error('the client has no output');
  createInterface(child.stdout).on('line', (server) => {
    if (server !== '') commits.push({ server, atMs: performance.now() });
  });
  return commits;
}

interface Round {
  readonly waitS: number;
  readonly perS: number;
}

async function round(run: Run, up: (lab: Lab) => Promise<Database>, loadS: number): Promise<Round> {
  const lab = await Lab.up({ hosts: ['s1', 's2', 'wit'] });
  const end = run.atEnd(() => lab.down());
  const database = await up(lab);
  const client = lab.host('wit');
  const connection = connectionOf(database);
  const ask = async (query: string) =>
    Number((await client.exec(['psql', '-At', connection, '-c', query])).stdout);
  const commits = await commitsOf(client, connection);
  const load = ['pgbench', '-n', '-c', '4', '-T', String(2 * loadS + 60), connection];
  await client.spawn(load, { stdio: 'ignore' });
  await delay(1000 * loadS);
  await database.assertProtected();
  const before = commits.at(-1)?.server;
  if (before === undefined) throw new Error('the client has committed nothing');
  const faultMs = performance.now();
  await database.primary.power();
  const first = () => commits.find(({ server }) => server !== before);
  while (first() === undefined && performance.now() < faultMs + limitMs) await delay(100);
  const waitS = ((first()?.atMs ?? Number.NaN) - faultMs) / 1000;
  const confirmed = commits.length;
  if ((await ask('SELECT count(*) FROM beats')) < confirmed) throw new Error('a commit was lost');
  const perS = (await ask('SELECT count(*) FROM pgbench_history')) / loadS;
  await end();
  return { waitS, perS };
}

export const bench: Bench = {
  name: 'first-commit',
  needsRoot: true,
  options: { seconds: { type: 'string' }, rounds: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    const loadS = run.count('seconds', run.isQuick ? 10 : 300, 1, 3600);
    const rounds = run.count('rounds', 1, 1, 100);
    const own = { name: 'Holdfast', up: holdfast, rounds: [] as Round[] };
    const peer = { name: 'Patroni', up: patroni, rounds: [] as Round[] };
    const sides = run.withPeers ? [own, peer] : [own];
    for (let number = 0; number < rounds; number++) {
      for (const side of sides) {
        run.say(side.name, number, rounds);
        side.rounds.push(await round(run, side.up, loadS));
      }
    }
    const of = (side: typeof own, key: keyof Round) => side.rounds.map((one) => one[key]);
    const peers = run.withPeers ? [versionOf('Patroni', 'patroni', ['--version'])] : [];
    return {
      title: `after ${loadS} s of pgbench; ${rounds === 1 ? 'one round' : `${rounds} rounds`}`,
      tables: [
        {
          title: 'the primary loses its power',
          columns: [
            { name: 'first commit after, s', digits: 1 },
            { name: 'transactions a second before', digits: 0 },
          ],
          rows: sides.map((side) => ({
            name: side.name,
            cells: [medianOf(of(side, 'waitS')), medianOf(of(side, 'perS'))],
          })),
        },
      ],
      targets: [
        {
          id: 'first-commit',
          what: 'time to the first commit / that of Patroni',
          figure: ratioOf(of(own, 'waitS'), of(peer, 'waitS')),
          digits: 2,
          relation: '<=',
          limit: 0.2,
        },
      ],
      facts: {
        peers: [...peers, postgresVersion()].join('; '),
        order: 'no seed: products in turn, each with a new database',
      },
    };
  },
};
