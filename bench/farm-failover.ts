/**
 * `farm-failover [--pulls N] [--lost N] [--pulses LIST] [--rows LIST]`: measures how long clients
 * go without an answer when a server loses its power. It compares a Holdfast farm with other
 * products at the same heartbeat interval, taking turns within one run.
 * docs/reference/benchmarks.md explains what each figure includes.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { ClusterTiming } from '../src/lab/cluster.ts';
import { type Pull, stageNames, summaryOf } from './failover/figures.ts';
import { DaemonRig } from './failover/daemon.ts';
import { type Footprint, footprintOf, type Rest, restOf } from './failover/footprint.ts';
import { HoldfastRig } from './failover/holdfast.ts';
import { peerFacts } from './failover/peers.ts';
import { pullOf } from './failover/rig.ts';
import { costTable, holdfastSide, keepalivedSide, restMs, type Side } from './failover/sides.ts';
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

/** A setting of Holdfast, and the keepalived with which one target compares it. */
interface Match {
  readonly id: string;
  readonly own: Side;
  readonly rival: Side;
}

interface Row {
  readonly side: Side;
  readonly pulls: readonly Pull[];
  /** For Holdfast, what it is compared with. The table shows the first. */
  readonly rivals: readonly (Match & { readonly pulls: readonly Pull[] })[];
  readonly rest: Rest;
  /** The resources that one of its servers uses when idle. Null unless this is Holdfast as shipped. */
  readonly footprint: Footprint | null;
}

const up = (timing: ClusterTiming) => HoldfastRig.up(timing);
const shippedSide = holdfastSide(shipped, up);
const ucarpSide: Side = {
  title: ucarp().title,
  intervalMs: 1000,
  bearsMs: Number.NaN,
  fullyMs: Number.NaN,
  up: () => DaemonRig.up(ucarp()),
};

/**
 * Returns the keepalived that bears no longer a stall than this. It bears two of its intervals, which are hundredths
 * of a second, so it cannot match less than 20 ms.
 */
const bearing = (stallMs: number) => keepalivedSide(Math.max(10, 10 * Math.floor(stallMs / 20)));

const gaps = ({ pulls }: Pick<Row, 'pulls'>) => pulls.map(({ gapMs }) => gapMs);

function matchesOf(run: Run, heartbeatMs: number, lostCount: number): readonly Match[] {
  const own = holdfastSide({ heartbeatMs, lostCount }, up);
  const rival = bearing((lostCount - 1) * heartbeatMs);
  const asking = holdfastSide({ heartbeatMs, lostCount, askMs: heartbeatMs }, up);
  const ifShipped = (match: Match) => (own.title === shippedSide.title ? [match] : []);
  const matches = {
    count: [
      { id: `${heartbeatMs}`, own, rival },
      ...ifShipped({ id: 'equal', own, rival: keepalivedSide(70, 198) }),
    ],
    ask: [{ id: `ask-${heartbeatMs}`, own: asking, rival: bearing(asking.bearsMs) }],
    short: ifShipped({
      id: 'short',
      own: holdfastSide({ heartbeatMs: 10, lostCount: 15 }, up),
      rival,
    }),
    lease: ifShipped({
      id: 'lease',
      own: holdfastSide({ heartbeatMs: 10, lostCount: 18, leaseMs: 150 }, up),
      rival,
    }),
  };
  return run.some('rows', ['count', 'ask', 'short', 'lease']).flatMap((name) => matches[name]);
}

/** Each side has one power cut in turn, so that all are measured under the same load. */
async function contest(
  run: Run,
  matches: readonly Match[],
  pulls: number,
): Promise<readonly Row[]> {
  const sides = [
    ...matches.map(({ own }) => own),
    ...matches.map(({ rival }) => rival),
    ...(run.withPeers && matches[0]?.own.intervalMs === shippedSide.intervalMs ? [ucarpSide] : []),
  ];
  const rows = [];
  const ends = [];
  for (const side of new Map(sides.map((one) => [one.title, one])).values()) {
    run.say(`${side.title}: building the lab`);
    const rig = await side.up();
    ends.push(run.atEnd(() => rig.lab.down()));
    rows.push({ side, rig, pulls: [] as Pull[] });
  }
  for (let number = 0; number < pulls; number++) {
    const pulled: (() => Promise<void>)[] = [];
    for (const { side, rig, pulls: seen } of rows) {
      const pull = await pullOf(rig, number, side.intervalMs);
      seen.push(pull);
      pulled.push(() => rig.restore(rig.lab.host(pull.victim)));
      run.say(`${side.title}: ${pull.victim}: ${pull.gapMs.toFixed(1)} ms`, number + 1, pulls);
    }
    // Restores all of them together after the last measurement, because starting takes processor
    // time.
    await Promise.all(pulled.map((restore) => restore()));
  }
  run.say('at rest');
  await delay(restMs);
  const pullsBy = new Map(rows.map((row) => [row.side.title, row.pulls]));
  const measured = await Promise.all(
    rows.map(async ({ rig: { lab }, side, pulls: seen }) => {
      const [rest, footprint] = await Promise.all([
        restOf(lab.hosts, restMs),
        side.title === shippedSide.title ? footprintOf(lab.host('s1'), restMs) : null,
      ]);
      const rivals = matches
        .filter(({ own }) => own === side)
        .map((match) => ({ ...match, pulls: pullsBy.get(match.rival.title) ?? [] }));
      return { side, pulls: seen, rivals, rest, footprint };
    }),
  );
  for (const end of ends) await end();
  return measured;
}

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
      { name: 'again max', digits: 1 },
      { name: 'quiet max', digits: 1 },
      { name: 'prober late', digits: 1 },
    ],
    rows: rows.map((row) => {
      const { p95Ms, maxMs, hitShare, othersMaxMs, againMaxMs, quietMaxMs, lateMaxMs } = summaryOf(
        row.pulls,
      );
      const [peer] = row.rivals;
      return {
        name: row.side.title,
        cells: [
          medianOf(gaps(row)),
          // With fewer pulls, it would only repeat the maximum.
          row.pulls.length < 20 ? null : plain(p95Ms),
          plain(maxMs),
          peer === undefined ? null : ratioOf(gaps(row), gaps(peer)),
          plain(100 * hitShare),
          hitShare === 1 ? null : plain(othersMaxMs),
          plain(againMaxMs),
          plain(quietMaxMs),
          plain(lateMaxMs),
        ],
      };
    }),
  };
}

function targetsOf(row: Row): readonly Target[] {
  const longest: Target = {
    id: 'farm-power',
    what: 'default timing, max, ms',
    figure: plain(summaryOf(row.pulls).maxMs),
    digits: 1,
    relation: '<',
    limit: 300,
  };
  const ratios = row.rivals.map(
    (match): Target => ({
      id: `farm-keepalived-${match.id}`,
      what: `${row.side.title}: p50 / p50 of ${match.rival.title}`,
      figure: ratioOf(gaps(row), gaps(match)),
      digits: 2,
      relation: '<=',
      limit: 1,
    }),
  );
  return row.footprint === null ? ratios : [longest, ...ratios, ...restTargets(row.footprint)];
}

function restTargets(footprint: Footprint): readonly Target[] {
  return [
    {
      id: 'agent-memory',
      what: 'agent at rest, memory, MiB',
      figure: plain(footprint.agentMib),
      digits: 0,
      relation: '<',
      limit: 120,
    },
    {
      id: 'agent-heartbeats',
      what: 'holdfastd at rest, % of a core',
      figure: plain(100 * footprint.heartbeatShare),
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
      const matches = matchesOf(run, Number(pulse), lostCount);
      if (matches.length > 0) rows.push(...(await contest(run, matches, pulls)));
    }
    const told = rows
      .filter(({ rivals }) => rivals.length > 0)
      .map((row) => ({ name: row.side.title, failovers: row.pulls.map(({ stages }) => stages) }));
    return {
      title: `how long clients wait when a server's power is pulled; ${pulls} pulls each`,
      tables: [tableOf(rows), stageTable(stageNames, told), costTable(rows)],
      targets: rows.flatMap(targetsOf),
      plots: [
        {
          kind: 'distribution',
          title: 'Farm: longest wait after a power pull',
          unit: 'ms',
          lines: rows.map((row) => ({ name: row.side.title, histogram: histogramOf(gaps(row)) })),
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
