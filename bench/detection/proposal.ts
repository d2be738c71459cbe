/**
 * Shows the cost of each timeout and the one that `holdfast detection` proposes, and tests the
 * proposal.
 */
import { adviceOf, type TimeoutRow } from '../../src/agent/heartbeats/timeout-advice.ts';
import { rough } from '../../src/cli/advice-text.ts';
import { type Expected, perYear, type Silences } from '../../src/core/peers/false-suspicions.ts';
import type { DetectionStatus } from '../../src/contract/agent.ts';
import type { Findings, Run } from '../suite/bench.ts';
import type { Plot, Table, Target } from '../suite/form.ts';
import { plain } from '../suite/statistics.ts';
import { type DetectionRig, pairs, randomly, silencesOf } from './rig.ts';
import { profileTimeouts, shipped } from './timeouts.ts';

const { heartbeatMs } = shipped;
/** So high that a timeout that is too short fails within seconds. */
const lossPercent = 50;
const tooShort = 2;
/** The curve ends at one false suspicion in this number of years. */
const yearsMost = 1000;

type Part = Required<Pick<Findings, 'tables' | 'targets' | 'plots'>>;

const priceText = ({ value, low, high }: Expected) =>
  `${rough(value)} (${rough(low)}-${rough(high)})`;

/** Combines the names of marks at the same place. */
function marksOf(places: readonly (readonly [x: number, name: string])[]) {
  const names = new Map<number, string[]>();
  for (const [x, name] of places) names.set(x, [...(names.get(x) ?? []), name]);
  return [...names].map(([x, all]) => ({ x, name: all.join(', ') }));
}

/** Returns the curve of a sample, with marks for the timeouts that can be configured. */
function curveOf(nodes: readonly DetectionStatus[]): {
  readonly proposed: number;
  readonly table: Table;
  readonly plot: Plot;
} {
  // The timeout that was in force while the sample was taken does not matter.
  const asShipped = nodes.map((node) => ({ ...node, lostCount: shipped.lostCount }));
  const { rows, proposed, profile } = adviceOf(asShipped, 1);
  if (proposed === null) throw new Error('nothing is proposed for this loss');
  const samples = [
    ['two networks', silencesOf(nodes, 'all networks')],
    ['one network', silencesOf(nodes, 'one network')],
  ] as const;
  const yearly = (sample: Silences, intervals: number) =>
    perYear(sample, heartbeatMs, intervals, pairs);
  const noteOf = ({ name, suspectMs }: Pick<TimeoutRow, 'name' | 'suspectMs'>) => {
    const intervals = suspectMs / heartbeatMs;
    if (!name.startsWith('slost_count'))
      return name.includes(`"${profile}"`) && intervals >= proposed ? 'proposed' : null;
    if (intervals === proposed) return 'proposed';
    return intervals === shipped.lostCount ? 'as shipped' : null;
  };
  // The advice stretches the profiles to fit its proposal, but the table shows them as shipped.
  const counts = rows.filter(({ name }) => name.startsWith('slost_count'));
  const timeouts = [...counts, ...profileTimeouts].toSorted((a, b) => a.suspectMs - b.suspectMs);
  return {
    proposed,
    table: {
      title: `false suspicions a year of two servers, by a sample with ${lossPercent} % loss on each network, heartbeats of ${heartbeatMs} ms`,
      columns: [
        { name: 'suspect after, ms', digits: 0 },
        ...samples.map(([name]) => ({ name, digits: 0 })),
        { name: '', digits: 0 },
      ],
      rows: timeouts.map((row) => ({
        name: row.name,
        cells: [
          plain(row.suspectMs),
          ...samples.map(([, sample]) => priceText(yearly(sample, row.suspectMs / heartbeatMs))),
          noteOf(row),
        ],
      })),
    },
    plot: {
      kind: 'lines',
      title: 'Detection time against false suspicions',
      x: { label: 'a silent server is suspect after, ms', log: true },
      y: { label: 'false suspicions a year', log: true },
      marks: marksOf([
        [shipped.lostCount * heartbeatMs, 'farm as shipped'],
        [proposed * heartbeatMs, 'proposed'],
        ...profileTimeouts.map((one) => [one.suspectMs, `mirror: ${one.profile}`] as const),
      ]),
      lines: samples.map(([name, sample]) => ({
        name,
        points: Array.from({ length: 2 * 120 }, (_, at): [number, number | null] => {
          const intervals = 2 + at / 2;
          const { value } = yearly(sample, intervals);
          return [intervals * heartbeatMs, value * yearsMost >= 1 ? value : null];
        }),
      })),
    },
  };
}

/**
 * Applies the proposed timeout and counts suspicions, then does the same with a timeout that is
 * clearly too short.
 */
export async function proposals(
  rig: DetectionRig,
  run: Run,
  seconds: { readonly sample: number; readonly hold: number },
): Promise<Part> {
  await rig.retime(heartbeatMs);
  await rig.serve();
  await rig.lose([randomly(lossPercent), randomly(lossPercent)]);
  run.say(`${lossPercent} % loss: a sample of ${seconds.sample} s`);
  const { proposed, table, plot } = curveOf(await rig.watch(seconds.sample));
  const tried = [];
  for (const [lostCount, time] of [
    [proposed, seconds.hold],
    [tooShort, seconds.sample],
  ] as const) {
    await rig.retime(heartbeatMs, lostCount);
    const before = await rig.moves();
    run.say(`slost_count ${lostCount}: ${time} s`);
    const { suspected } = silencesOf(await rig.watch(time), 'all networks');
    tried.push({ lostCount, time, suspected, moves: (await rig.moves()) - before });
  }
  const [held, failed] = tried;
  const target = (rest: Pick<Target, 'id' | 'what' | 'relation' | 'limit'>, value?: number) => ({
    ...rest,
    figure: plain(value),
    digits: 0,
  });
  return {
    tables: [
      table,
      {
        title: `the same loss, a farm on both servers: the proposed timeout, and one that is too short`,
        columns: [
          { name: 'suspect after, ms', digits: 0 },
          { name: 'seconds', digits: 0 },
          { name: 'false suspicions', digits: 0 },
          { name: 'moves of clients', digits: 0 },
        ],
        rows: tried.map(({ lostCount, time, suspected, moves }) => ({
          name: `slost_count ${lostCount}`,
          cells: [heartbeatMs * lostCount, time, suspected, moves].map(plain),
        })),
      },
    ],
    targets: [
      target(
        {
          id: 'detection-proposal',
          what: `proposed timeout: false failovers in ${seconds.hold} s`,
          relation: '=',
          limit: 0,
        },
        held && Math.max(held.suspected, held.moves),
      ),
      target(
        {
          id: 'detection-short',
          what: `slost_count ${tooShort}: false failovers in ${seconds.sample} s`,
          relation: '>=',
          limit: 1,
        },
        failed && Math.min(failed.suspected, failed.moves),
      ),
    ],
    plots: [plot],
  };
}

/** @deprecated Import from ./timeouts.ts. */
export { shipped } from './timeouts.ts';
