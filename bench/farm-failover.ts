/**
 * `farm-failover [--pulls N] [--lost N] [--pulses LIST] [--rows LIST]`: measures how long clients
 * go without an answer when a server loses its power. It compares a Holdfast farm with other
 * products at the same heartbeat interval, taking turns within one run.
 * docs/reference/benchmarks.md explains what each figure includes.
 */
import type { ClusterTiming } from '../src/lab/cluster.ts';
import { type Pull, stageNames, summaryOf } from './failover/figures.ts';
import { DaemonRig } from './failover/daemon.ts';
import { type Footprint, footprintOf } from './failover/footprint.ts';
import { HoldfastRig } from './failover/holdfast.ts';
import { keepalived } from './failover/keepalived.ts';
import { peerFacts } from './failover/peers.ts';
import { pullOf, type Rig } from './failover/rig.ts';
import { stagePlot, stageTable } from './failover/stages.ts';
import { ucarp } from './failover/ucarp.ts';
import type { Bench, Findings, Run } from './suite/bench.ts';
import type { Table, Target } from './suite/form.ts';
import { histogramOf } from './suite/histogram.ts';
import { medianOf, plain, ratioOf } from './suite/statistics.ts';

/**
 * The default values of the product: a heartbeat every 50 ms, and a server is lost after 4 missing
 * ones.
 */
const shipped = { heartbeatMs: 50, lostCount: 4 } as const;

/** How long the processor time and memory of the agent are observed. */
const restMs = 5000;

/** Sets the lease to its default, three quarters of the silence after which a server is suspect. */
function timingOf(heartbeatMs: number, lostCount: number): ClusterTiming {
  if (heartbeatMs === shipped.heartbeatMs && lostCount === shipped.lostCount) return {};
  return { heartbeatMs, lostCount, leaseMs: Math.floor((3 * heartbeatMs * lostCount) / 4) };
}

interface Row {
  readonly title: string;
  readonly heartbeatMs: number;
  /** For Holdfast, the title of the row with which it is compared. */
  readonly rival: string | null;
  readonly isHoldfast: boolean;
  /** Holdfast asks before it judges. */
  readonly asks: boolean;
  readonly pulls: readonly Pull[];
  /** The resources that one of its servers uses when idle. Null for other products. */
  readonly footprint: Footprint | null;
}

/**
 * Returns the keepalived that bears no longer a stall than this. It bears two of its intervals, which are hundredths
 * of a second, so it cannot match less than 20 ms.
 */
const bearing = (stallMs: number) => keepalived(Math.max(10, 10 * Math.floor(stallMs / 20)));

const gaps = (row: Row | undefined) => row?.pulls.map(({ gapMs }) => gapMs) ?? [];

/**
 * Compares each row of Holdfast with a keepalived that bears the same stall. Each product has one
 * power cut in turn, so that all are measured under the same load.
 */
async function contest(
  run: Run,
  heartbeatMs: number,
  lostCount: number,
  pulls: number,
): Promise<readonly Row[]> {
  const holdfast = `Holdfast ${heartbeatMs} ms x ${lostCount}`;
  const asking = `Holdfast ${heartbeatMs} ms, ask ${heartbeatMs} ms`;
  // The lease has its default, three quarters of 2.5 intervals.
  const leaseMs = Math.floor((15 * heartbeatMs) / 8);
  const names = run.some('rows', ['count', 'ask']);
  const rivals = { count: bearing((lostCount - 1) * heartbeatMs), ask: bearing(1.5 * heartbeatMs) };
  const distinct = new Map(names.map((name) => [rivals[name].title, rivals[name]]));
  const peers = [...distinct.values(), ...(run.withPeers ? [ucarp()] : [])];
  const own = {
    count: [holdfast, () => HoldfastRig.up(timingOf(heartbeatMs, lostCount))],
    ask: [asking, () => HoldfastRig.up({ heartbeatMs, lostCount, askMs: heartbeatMs, leaseMs })],
  } as const;
  const sides: readonly (readonly [string, () => Promise<Rig>])[] = [
    ...names.map((name) => own[name]),
    ...peers.map((peer) => [peer.title, () => DaemonRig.up(peer)] as const),
  ];
  const rows = [];
  const ends = [];
  for (const [title, up] of sides) {
    run.say(`${title}: building the lab`);
    const rig = await up();
    ends.push(run.atEnd(() => rig.lab.down()));
    rows.push({
      title,
      heartbeatMs,
      rival: { [holdfast]: rivals.count.title, [asking]: rivals.ask.title }[title] ?? null,
      isHoldfast: title === holdfast || title === asking,
      asks: title === asking,
      rig,
      pulls: [] as Pull[],
    });
  }
  for (let number = 0; number < pulls; number++) {
    const pulled: (() => Promise<void>)[] = [];
    for (const { title, rig, pulls: seen } of rows) {
      const pull = await pullOf(rig, number, heartbeatMs);
      seen.push(pull);
      pulled.push(() => rig.restore(rig.lab.host(pull.victim)));
      run.say(`${title}: ${pull.victim}: ${pull.gapMs.toFixed(1)} ms`, number + 1, pulls);
    }
    // Restores all of them together after the last measurement, because starting takes processor
    // time.
    await Promise.all(pulled.map((restore) => restore()));
  }
  const measured = [];
  for (const { rig, ...row } of rows) {
    const host = row.isHoldfast && !row.asks ? rig.lab.hosts[0] : undefined;
    if (host !== undefined) run.say(`${row.title}: at rest`);
    const footprint = host === undefined ? null : await footprintOf(host, restMs);
    measured.push({ ...row, footprint });
  }
  for (const end of ends) await end();
  return measured;
}

/** Returns the row of keepalived that bears the same stall. */
const peerOf = (rows: readonly Row[], row: Row) =>
  rows.find((one) => one.title === row.rival && one.heartbeatMs === row.heartbeatMs);

function tableOf(rows: readonly Row[]): Table {
  return {
    title: 'longest wait of any client that the server had served, ms',
    columns: [
      { name: 'p50', digits: 1 },
      { name: 'p95', digits: 1 },
      { name: 'max', digits: 1 },
      { name: 'x keepalived', digits: 2, interval: true },
      { name: 'clients hit %', digits: 0 },
      { name: 'others max', digits: 1 },
      { name: 'quiet max', digits: 1 },
      { name: 'prober late', digits: 1 },
    ],
    rows: rows.map((row) => {
      const { p95Ms, maxMs, hitShare, othersMaxMs, quietMaxMs, lateMaxMs } = summaryOf(row.pulls);
      const peer = peerOf(rows, row);
      return {
        name: row.title,
        cells: [
          medianOf(gaps(row)),
          // With fewer pulls, it would only repeat the maximum.
          row.pulls.length < 20 ? null : plain(p95Ms),
          plain(maxMs),
          peer === undefined ? null : ratioOf(gaps(row), gaps(peer)),
          plain(100 * hitShare),
          hitShare === 1 ? null : plain(othersMaxMs),
          plain(quietMaxMs),
          plain(lateMaxMs),
        ],
      };
    }),
  };
}

function targetsOf(rows: readonly Row[], lostCount: number): readonly Target[] {
  return rows
    .filter(({ isHoldfast }) => isHoldfast)
    .flatMap((row): Target[] => {
      const { heartbeatMs } = row;
      const isShipped =
        !row.asks && heartbeatMs === shipped.heartbeatMs && lostCount === shipped.lostCount;
      const longest: Target = {
        id: 'farm-power',
        what: 'default timing, max, ms',
        figure: plain(summaryOf(row.pulls).maxMs),
        digits: 1,
        relation: '<',
        limit: 300,
      };
      const ratio: Target = {
        id: `farm-keepalived-${row.asks ? 'ask-' : ''}${heartbeatMs}`,
        what: `heartbeats of ${heartbeatMs} ms${row.asks ? ' with ask' : ''}: p50 / p50 of keepalived`,
        figure: ratioOf(gaps(row), gaps(peerOf(rows, row))),
        digits: 2,
        relation: '<=',
        limit: 1.05,
      };
      return isShipped ? [longest, ratio, ...restTargets(row.footprint)] : [ratio];
    });
}

function restTargets(footprint: Footprint | null): readonly Target[] {
  return [
    {
      id: 'agent-memory',
      what: 'agent at rest, memory, MiB',
      figure: plain(footprint?.agentMib),
      digits: 0,
      relation: '<',
      limit: 120,
    },
    {
      id: 'agent-heartbeats',
      what: 'holdfastd at rest, % of a core',
      figure: plain(footprint === null ? null : 100 * footprint.heartbeatShare),
      digits: 2,
      relation: '<',
      limit: 1,
    },
  ];
}

export const bench: Bench = {
  name: 'farm-failover',
  needsRoot: true,
  options: {
    pulls: { type: 'string' },
    lost: { type: 'string' },
    pulses: { type: 'string' },
    rows: { type: 'string' },
  },
  run: async (run): Promise<Findings> => {
    const pulls = run.count('pulls', run.isQuick ? 3 : 20, 1, 1000);
    const lostCount = run.count('lost', shipped.lostCount, 3, 20);
    const rows: Row[] = [];
    for (const pulse of run.some('pulses', [String(shipped.heartbeatMs), '10'])) {
      rows.push(...(await contest(run, Number(pulse), lostCount, pulls)));
    }
    // With `ask`, clients are answered before the journals have anything to show.
    const told = rows
      .filter(({ isHoldfast, asks }) => isHoldfast && !asks)
      .map((row) => ({ name: row.title, failovers: row.pulls.map(({ stages }) => stages) }));
    return {
      title: `how long clients wait when a server's power is pulled; ${pulls} pulls each`,
      tables: [tableOf(rows), ...(told.length > 0 ? [stageTable(stageNames, told)] : [])],
      targets: targetsOf(rows, lostCount),
      plots: [
        {
          kind: 'distribution',
          title: 'Farm: longest wait after a power pull',
          unit: 'ms',
          lines: rows.map((row) => ({ name: row.title, histogram: histogramOf(gaps(row)) })),
        },
        stagePlot('Farm: where the time of a failover goes', stageNames, told),
      ],
      facts: {
        ...peerFacts(run),
        order: 'no seed: servers in turn, at random moments; no warm-up: all pulls count',
      },
    };
  },
};
