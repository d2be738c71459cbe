/** Builds the tables, targets and plots of the mirror failover benchmark. */
import type { Rest } from '../failover/footprint.ts';
import { stagePlot, stageTable, type Told } from '../failover/stages.ts';
import type { Plot, Table, Target } from '../suite/form.ts';
import { histogramOf } from '../suite/histogram.ts';
import { median, medianOf, plain, ratioOf } from '../suite/statistics.ts';
import {
  answersPerS,
  type Round,
  stageNames,
  type Stages,
  summaryOf,
  type Trigger,
} from './figures.ts';
import type { Profile } from './holdfast.ts';

/** One product with one kind of fault. */
export interface Row {
  readonly title: string;
  readonly profile: Profile;
  readonly trigger: Trigger;
  readonly rounds: readonly Round[];
}

/**
 * The design targets in ms, from the power cut until the virtual IP answers on the other server.
 */
const powerMs = {
  default: { p50: 850, max: 1000 },
  fast: { p50: 220, max: 300 },
} as const satisfies Readonly<Record<Profile, unknown>>;

/** The length of the interval that one point of the throughput plot averages. */
const throughputMs = 50;

/** Ends the title of a mirror that has a volume instead of a directory. */
export const withVolume = ' with a volume';

const isHoldfast = ({ title }: Row) => title.startsWith('Holdfast');
const nameOf = ({ title, trigger }: Row) => `${trigger}: ${title}`;
const gaps = (row: Row | undefined) => row?.rounds.map(({ gapMs }) => gapMs) ?? [];

/** Returns the row of keepalived that bears the same stalls, with the same fault. */
const peerOf = (rows: readonly Row[], { profile, trigger }: Row) =>
  rows.find(
    (one) =>
      one.title.startsWith('keepalived') && one.profile === profile && one.trigger === trigger,
  );

export function tableOf(rows: readonly Row[]): Table {
  return {
    title: 'longest wait of any client, ms',
    columns: [
      { name: 'p50', digits: 1 },
      { name: 'p95', digits: 1 },
      { name: 'max', digits: 1 },
      { name: 'x keepalived', digits: 2, interval: true },
      { name: 'two answer', digits: 0 },
      { name: 'quiet max', digits: 1 },
      { name: 'prober late', digits: 1 },
    ],
    rows: rows.map((row) => {
      const summary = summaryOf(row.rounds);
      const peer = peerOf(rows, row);
      return {
        name: nameOf(row),
        cells: [
          medianOf(gaps(row)),
          // With fewer rounds, it would only repeat the maximum.
          summary.rounds < 20 ? null : plain(summary.p95Ms),
          plain(summary.maxMs),
          peer === row ? null : ratioOf(gaps(row), gaps(peer)),
          `${summary.doubles}/${summary.rounds}`,
          plain(summary.quietMaxMs),
          plain(summary.lateMaxMs),
        ],
      };
    }),
  };
}

/** Returns the stages of Holdfast's rows only, because the other products keep no journal. */
const toldOf = (rows: readonly Row[]): readonly Told<keyof Stages>[] =>
  rows
    .filter(isHoldfast)
    .map((row) => ({ name: nameOf(row), failovers: row.rounds.map(({ stages }) => stages) }));

export function tablesOf(rows: readonly Row[]): readonly Table[] {
  return [tableOf(rows), stageTable(stageNames, toldOf(rows))];
}

export type Cost = Rest & Pick<Row, 'title'>;

export function costTableOf(costs: readonly Cost[]): Table {
  return {
    title: 'processor time of a server at rest, % of a core',
    columns: ['daemon', 'agent'].map((name) => ({ name, digits: 2 })),
    rows: costs.map(({ title, daemon, agent }) => ({
      name: title,
      cells: [plain(daemon), agent === 0 ? null : plain(agent)],
    })),
  };
}

export function targetsOf(rows: readonly Row[]): readonly Target[] {
  const own = rows.filter(isHoldfast);
  const power = own
    .filter(({ trigger, title }) => trigger === 'power' && !title.endsWith(withVolume))
    .flatMap((row): Target[] => [
      {
        id: `mirror-power-${row.profile}`,
        what: `${row.profile}: power pulled, max, ms`,
        figure: plain(summaryOf(row.rounds).maxMs),
        digits: 1,
        relation: '<=',
        limit: powerMs[row.profile].max,
      },
      {
        id: `mirror-power-p50-${row.profile}`,
        what: `${row.profile}: power pulled, p50, ms`,
        figure: medianOf(gaps(row)),
        digits: 1,
        relation: '<=',
        limit: powerMs[row.profile].p50,
      },
      {
        id: `mirror-keepalived-${row.profile}`,
        what: `${row.profile}: power pulled, p50 / p50 of keepalived`,
        figure: ratioOf(gaps(row), gaps(peerOf(rows, row))),
        digits: 2,
        relation: '<=',
        limit: 1.05,
      },
    ]);
  const volumes = own.flatMap((row): Target[] => {
    const other = own.find(
      ({ title, trigger }) => title === row.title + withVolume && trigger === row.trigger,
    );
    if (other === undefined) return [];
    return [
      {
        id: `mirror-volume-${row.trigger}-${row.profile}`,
        what: `${row.profile}: ${row.trigger}, p50 with a volume beyond that with a directory, ms`,
        figure: plain(median(gaps(other)) - median(gaps(row))),
        digits: 1,
        relation: '<=',
        limit: 200,
      },
    ];
  });
  const doubles = own.reduce((sum, { rounds }) => sum + summaryOf(rounds).doubles, 0);
  return [
    ...power,
    ...volumes,
    {
      id: 'mirror-two-answer',
      what: 'rounds after which two servers answered',
      figure: plain(doubles),
      digits: 0,
      relation: '=',
      limit: 0,
    },
  ];
}

export function plotsOf(rows: readonly Row[]): readonly Plot[] {
  const pulled = rows.filter(({ trigger }) => trigger === 'power');
  return [
    {
      kind: 'distribution',
      title: 'Mirror: longest wait after a power pull',
      unit: 'ms',
      lines: pulled.map((row) => ({ name: row.title, histogram: histogramOf(gaps(row)) })),
    },
    {
      kind: 'lines',
      title: 'Mirror: answers to clients around a power pull, last round',
      x: { label: 's since the power was pulled' },
      y: { label: 'answers per second' },
      lines: pulled.map((row) => ({
        name: row.title,
        points: answersPerS(row.rounds.at(-1)?.answers ?? [], throughputMs),
      })),
    },
    stagePlot('Mirror: where the time of a failover goes', stageNames, toldOf(rows)),
  ];
}
