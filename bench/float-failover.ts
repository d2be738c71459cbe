/**
 * `float-failover [--pulls N] [--kills N] [--rows LIST]`: measures how long clients wait when the holder of a floating
 * address loses its power, and how many servers answer after its daemon is killed. All products bear the same stalls.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { ClusterTiming } from '../src/lab/cluster.ts';
import type { Host } from '../src/lab/host.ts';
import { type Pull, stageNames, summaryOf } from './failover/figures.ts';
import { FloatRig } from './failover/float.ts';
import { restOf } from './failover/footprint.ts';
import { port, pullOf, type Rig } from './failover/rig.ts';
import { costTable, holdfastSide, keepalivedSide, restMs } from './failover/sides.ts';
import { stageTable } from './failover/stages.ts';
import type { Bench, Findings } from './suite/bench.ts';
import { versionOf } from './suite/facts.ts';
import type { Table, Target } from './suite/form.ts';
import { histogramOf } from './suite/histogram.ts';
import { medianOf, plain, ratioOf } from './suite/statistics.ts';
import { roundOf } from './takeover/rig.ts';

const up = (timing: ClusterTiming) => FloatRig.up(timing);

/** Each side bears a stall of 100 ms without a takeover. With `lease`, it does not silence the address either. */
const sides = {
  count: holdfastSide({ heartbeatMs: 32, lostCount: 4 }, up),
  ask: holdfastSide({ heartbeatMs: 50, lostCount: 4, askMs: 75 }, up),
  short: holdfastSide({ heartbeatMs: 10, lostCount: 11 }, up),
  lease: holdfastSide({ heartbeatMs: 10, lostCount: 14, leaseMs: 110 }, up),
  keepalived: keepalivedSide(50),
} as const;

interface Row {
  readonly side: keyof typeof sides;
  readonly rig: Rig;
  readonly pulls: Pull[];
  /** How many servers answered after each kill. */
  readonly holders: number[];
}

const gaps = (row: Row | undefined) => row?.pulls.map(({ gapMs }) => gapMs) ?? [];
const ratio = (row: Row, rows: readonly Row[]) => ratioOf(gaps(row), gaps(rows.at(-1)));
/** No holder is as wrong as two. */
const worst = ({ holders }: Row) => plain(holders.find((count) => count !== 1) ?? 1);

/** The faults return the name of the server that they leave switched off. */
async function pull({ side, rig, pulls }: Row): Promise<string> {
  const seen = await pullOf(rig, pulls.length, sides[side].intervalMs);
  pulls.push(seen);
  return seen.victim;
}

async function kill({ rig, holders }: Row): Promise<string> {
  const fail = async (host: Host): Promise<void> => {
    // holdfastd is killed first, because it would start the agent again.
    if (host.kill(/^(\S*holdfastd|keepalived) /) === 0)
      throw new Error(`no daemon runs on ${host.name}`);
    host.kill(/^\S*node \S*agent\.js/);
  };
  const { lab, vip } = rig;
  const { victim, answerers } = await roundOf(
    { lab, vip, port, fail, settled: async () => {}, stages: async () => null },
    'kill',
  );
  holders.push(answerers);
  await lab.power(victim);
  return victim;
}

function tableOf(rows: readonly Row[]): Table {
  return {
    title: 'longest wait of any client, ms',
    columns: [
      { name: 'p50', digits: 1 },
      { name: 'max', digits: 1 },
      { name: 'x keepalived', digits: 2, interval: true },
      { name: 'holders after kill -9', digits: 0 },
      { name: 'again max', digits: 1 },
      { name: 'quiet max', digits: 1 },
      { name: 'prober late', digits: 1 },
    ],
    rows: rows.map((row) => {
      const { maxMs, againMaxMs, quietMaxMs, lateMaxMs } = summaryOf(row.pulls);
      const relative = row.side === 'keepalived' ? null : ratio(row, rows);
      const cells = [
        medianOf(gaps(row)),
        plain(maxMs),
        relative,
        worst(row),
        plain(againMaxMs),
        plain(quietMaxMs),
        plain(lateMaxMs),
      ];
      return { name: sides[row.side].title, cells };
    }),
  };
}

function targetsOf(row: Row, rows: readonly Row[]): readonly Target[] {
  const { title } = sides[row.side];
  return [
    {
      id: `float-keepalived-${row.side}`,
      what: `${title}: p50 / p50 of keepalived`,
      figure: ratio(row, rows),
      digits: 2,
      relation: '<=',
      limit: 1,
    },
    {
      id: `float-holders-${row.side}`,
      what: `${title}: holders after kill -9`,
      figure: worst(row),
      digits: 0,
      relation: '=',
      limit: 1,
    },
  ];
}

export const bench: Bench = {
  name: 'float-failover',
  needsRoot: true,
  options: { pulls: { type: 'string' }, kills: { type: 'string' }, rows: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    const pulls = run.count('pulls', run.isQuick ? 3 : 20, 1, 1000);
    const kills = run.count('kills', run.isQuick ? 1 : 2, 1, 1000);
    const rows: Row[] = [];
    for (const side of [
      ...run.some('rows', ['count', 'ask', 'short', 'lease']),
      'keepalived',
    ] as const) {
      run.say(`${sides[side].title}: building the lab`);
      const rig = await sides[side].up();
      run.atEnd(() => rig.lab.down());
      rows.push({ side, rig, pulls: [], holders: [] });
    }
    for (let round = 1; round <= pulls + kills; round++) {
      const failed: [Rig, string][] = [];
      for (const row of rows) {
        run.say(sides[row.side].title, round, pulls + kills);
        if (row.rig instanceof FloatRig) await row.rig.settled();
        failed.push([row.rig, await (round <= pulls ? pull(row) : kill(row))]);
      }
      // Starting takes processor time, so it waits for the last measurement of the round.
      await Promise.all(failed.map(([rig, name]) => rig.restore(rig.lab.host(name))));
    }
    run.say('at rest');
    await delay(restMs);
    const costs = await Promise.all(
      rows.map(async ({ side, rig }) => ({
        side: sides[side],
        rest: await restOf(rig.lab.hosts, restMs),
      })),
    );
    const told = rows.slice(0, -1).map((row) => ({
      name: sides[row.side].title,
      failovers: row.pulls.map(({ stages }) => stages),
    }));
    const lines = rows.map((row) => ({
      name: sides[row.side].title,
      histogram: histogramOf(gaps(row)),
    }));
    return {
      title: `how long clients wait when the holder of an address loses its power; ${pulls} pulls each`,
      tables: [tableOf(rows), stageTable(stageNames, told), costTable(costs)],
      targets: rows.slice(0, -1).flatMap((row) => targetsOf(row, rows)),
      plots: [
        {
          kind: 'distribution',
          title: 'Floating address: longest wait after a power pull',
          unit: 'ms',
          lines,
        },
      ],
      facts: {
        peers: versionOf('keepalived', 'keepalived', ['--version']),
        'peer settings': 'all products bear a stall of 100 ms, and do not preempt',
        order: 'no seed: products in turn, at random moments; no warm-up: all pulls count',
      },
    };
  },
};
