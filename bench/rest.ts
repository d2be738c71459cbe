/**
 * `rest [--seconds N] [--mirrors N]`: measures the whole of each server of a protected PostgreSQL
 * and an nginx farm while there are no clients, and compares many mirrors with one.
 */
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { inspectEveryMs } from '../src/agent/protection/inspector.ts';
import { ProtectWorld } from '../test/support/lab/protect.ts';
import { sh } from '../test/support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../test/support/lab/systemd-host.ts';
import { type Usage, usageOf } from './rest/usage.ts';
import type { Bench, Findings } from './suite/bench.ts';
import { plain } from './suite/statistics.ts';

/** The set-up is followed by inspections, which must not be measured. */
const settleMs = 30_000;

/** The root of a server is an overlay, which cannot hold a mirror, so the data is in /srv. */
const applications = `rm -rf /etc/postgresql/* /var/lib/postgresql/* /var/log/postgresql/*
  pg_createcluster -d /srv/pg -o "listen_addresses=*" $(ls /usr/lib/postgresql) main -- --no-sync
  systemctl daemon-reload; systemctl enable --now postgresql nginx`;
/** A channel makes the sender of alerts run. It leads to a closed port of the server itself. */
const alerts = `holdfast cluster config |
  sed 's|</cluster>|<alerts><webhook name="hook"/></alerts>&|' >/run/cluster.xml
  holdfast cluster config /run/cluster.xml; echo http://127.0.0.1:9/ | holdfast secret hook`;

/** A pair of servers, with the unit of each of its modules. */
interface Pair {
  readonly world: ProtectWorld;
  readonly modules: Readonly<Record<string, string>>;
}

async function protect({ world, modules }: Pair): Promise<void> {
  await sh(world.primary, alerts);
  for (const [at, [module, unit]] of Object.entries(modules).entries()) {
    const said = await world.protect(`${unit} -m ${module}`, at + 1);
    await world.untilProtected(module).catch((cause: unknown) => {
      throw new Error(said, { cause });
    });
  }
}

async function withApplications(world: ProtectWorld): Promise<Pair> {
  await world.onBoth(applications);
  return { world, modules: { db: 'postgresql', web: 'nginx' } };
}

async function withWebServers(world: ProtectWorld, count: number): Promise<Pair> {
  const names = Array.from({ length: count }, (_, at) => `site${at + 1}`);
  for (const [at, name] of names.entries()) await world.webServer(name, 8001 + at);
  return { world, modules: Object.fromEntries(names.map((name) => [name, name])) };
}

function figuresOf(before: Usage, after: Usage) {
  const wallMs = after.atMs - before.atMs;
  const percent = (name: keyof Usage): number => (100 * (after[name] - before[name])) / wallMs;
  const pidMax = Number(readFileSync('/proc/sys/kernel/pid_max', 'utf8'));
  return {
    '% of a core': percent('allMs'),
    'the agent': percent('agentMs'),
    'its programs': percent('childrenMs'),
    'new tasks a second': (((after.lastPid - before.lastPid + pidMax) % pidMax) * 1000) / wallMs,
    MiB: after.memoryMib,
  };
}

/** Returns the figures of the primary and of the standby. */
async function watch({ world, modules }: Pair, seconds: number) {
  const rows = await Promise.all(
    (['primary', 'standby'] as const).map(async (name) => {
      const before = await usageOf(world[name]);
      await delay(seconds * 1000);
      return { name, figures: figuresOf(before, await usageOf(world[name])) };
    }),
  );
  for (const module of Object.keys(modules)) {
    const { verdict } = await world.shown(module);
    if (verdict !== 'protected') throw new Error(`${module} is ${verdict}, and so not at rest`);
  }
  return rows;
}

type Figures = ReturnType<typeof figuresOf>;
type Rows = readonly { readonly name: string; readonly figures: Figures }[];

const mostOf = (rows: Rows, column: keyof Figures): number =>
  Math.max(...rows.map(({ figures }) => figures[column]));

const targets = [
  ['rest-processor', 'processor time, % of a core', '% of a core', 2],
  ['rest-tasks', 'new processes and threads a second', 'new tasks a second', 1],
  ['rest-memory', "memory of Holdfast's processes, MiB", 'MiB', 180],
] as const;
const digitsOf = (column: string): number => (column === 'MiB' ? 0 : 1);

function tableOf(title: string, rows: Rows) {
  return {
    title,
    columns: Object.keys(rows[0]?.figures ?? {}).map((name) => ({ name, digits: digitsOf(name) })),
    rows: rows.map(({ name, figures }) => ({
      name,
      cells: Object.values(figures).map((value) => plain(value)),
    })),
  };
}

export const bench: Bench = {
  name: 'rest',
  needsRoot: true,
  options: { seconds: { type: 'string' }, mirrors: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    // A multiple of their interval contains a fair share of inspections.
    const seconds = run.count('seconds', ((run.isQuick ? 1 : 2) * inspectEveryMs) / 1000, 10, 3600);
    const lacking = lacksForSystemd('postgresql', 'nginx');
    if (lacking !== false) throw new Error(`bench rest: ${lacking}`);
    const mirrors = run.count('mirrors', run.isQuick ? 2 : 10, 2, 20);
    const prepare = async (install: (world: ProtectWorld) => Promise<Pair>): Promise<Pair> => {
      const world = new ProtectWorld();
      run.atEnd(() => world.down());
      await world.up({ front: true });
      const pair = await install(world);
      run.say(`protecting ${Object.values(pair.modules).join(', ')}`);
      await protect(pair);
      return pair;
    };
    const pairs = [
      await prepare(withApplications),
      await prepare((world) => withWebServers(world, 1)),
      await prepare((world) => withWebServers(world, mirrors)),
    ];
    await delay(settleMs);
    run.say(`waiting for ${seconds} s`);
    // All pairs are watched at the same time, so that a disturbance favours none.
    const [usual = [], one = [], many = []] = await Promise.all(
      pairs.map((pair) => watch(pair, seconds)),
    );
    const named = (rows: Rows, what: string): Rows =>
      rows.map((row) => ({ ...row, name: `${what}, ${row.name}` }));
    const growth = [...named(one, 'one mirror'), ...named(many, `${mirrors} mirrors`)];
    return {
      title: `a protected PostgreSQL and an nginx farm without clients, for ${seconds} s`,
      tables: [
        tableOf('each whole server', usual),
        tableOf('mirrors of small web servers', growth),
      ],
      targets: [
        ...targets.map(([id, what, column, limit]) => ({
          id,
          what: `the busier server at rest: ${what}`,
          figure: plain(mostOf(usual, column)),
          digits: digitsOf(column),
          relation: '<=' as const,
          limit,
        })),
        {
          id: 'rest-mirrors',
          what: `processor time of ${mirrors} mirrors at rest, relative to one`,
          figure: plain(mostOf(many, '% of a core') / mostOf(one, '% of a core')),
          digits: 1,
          relation: '<=',
          limit: 4,
        },
      ],
    };
  },
};
