/** Builds the tables, targets and plots of write-latency. */
import type { BackingKind } from '../../src/lab/backing.ts';
import type { Figure, Plot, Table, Target } from '../suite/form.ts';
import { histogramOf } from '../suite/histogram.ts';
import { medianOf, percentile, plain, ratioOf } from '../suite/statistics.ts';
import type { Figures, Job, JobName } from './jobs.ts';
import type { SideName } from './side.ts';

export interface Row {
  readonly job: Job;
  readonly side: { readonly title: SideName | typeof network };
  readonly runs: readonly Figures[];
}

/** The default policy, for which the targets are defined. */
export const shipped: SideName = 'fsync';
/**
 * Not a side that stores anything, but the throughput of the network, for comparison with large
 * writes.
 */
export const network = 'network';

const p50s = (row: Row | undefined) =>
  row?.runs.map(({ timesUs }) => percentile(timesUs, 0.5)) ?? [];
const p99s = (row: Row | undefined) =>
  row?.runs.map(({ timesUs }) => percentile(timesUs, 0.99)) ?? [];
const rates = (row: Row | undefined) => row?.runs.map(({ opsPerS }) => opsPerS) ?? [];

/** Returns the ratio to the bare file system, of times or of rates. */
function ratioTo(bare: Row | undefined, row: Row): Figure {
  return row.job.merit === 'latency'
    ? ratioOf(p50s(row), p50s(bare))
    : ratioOf(rates(row), rates(bare));
}

export function tablesOf(kind: BackingKind, rows: readonly Row[]): readonly Table[] {
  return [...new Set(rows.map(({ job }) => job))].map((job) => {
    const group = rows.filter((row) => row.job === job);
    const bare = group.find(({ side }) => side.title === 'bare');
    const isMb = job.name === 'sequential';
    return {
      title: `${kind}: ${job.title}`,
      columns: [
        { name: 'p50 us', digits: 1 },
        { name: 'p99 us', digits: 1 },
        { name: isMb ? 'MB/s' : 'per s', digits: 0 },
        { name: 'CPU us/op', digits: 1 },
        { name: 'x bare', digits: 2, interval: true },
      ],
      rows: group.map((row) => {
        const { runs } = row;
        const hasTimes = runs.some(({ timesUs }) => timesUs.length > 0);
        return {
          name: row.side.title,
          cells: [
            hasTimes ? medianOf(p50s(row)) : null,
            hasTimes ? medianOf(p99s(row)) : null,
            medianOf(rates(row).map((rate) => (isMb ? (rate * job.bytes) / 1e6 : rate))),
            medianOf(runs.map(({ cpuUs }) => cpuUs)),
            ratioTo(bare, row),
          ],
        };
      }),
    };
  });
}

/** Returns the difference between the medians. */
function addedUs(row: Row | undefined, base: Row | undefined): Figure {
  const median = (one: Row | undefined) => medianOf(p50s(one)).value ?? Number.NaN;
  return plain(median(row) - median(base));
}

export function targetsOf(kind: BackingKind, rows: readonly Row[]): readonly Target[] {
  const find = (job: JobName, side: Row['side']['title']) =>
    rows.find((row) => row.job.name === job && row.side.title === side);
  const share = (job: JobName, other: SideName) =>
    ratioOf(rates(find(job, shipped)), rates(find(job, other)));
  const faster = (job: JobName) => ratioOf(p50s(find(job, 'GlusterFS')), p50s(find(job, shipped)));
  const target = (
    id: string,
    what: string,
    figure: Figure,
    relation: Target['relation'],
    limit: number,
  ) => ({
    id: `write-${id}-${kind}`,
    what: `${kind}: ${what}`,
    figure,
    digits: 2,
    relation,
    limit,
  });
  const floor = ratioOf(p50s(find('fdatasync', shipped)), p50s(find('fdatasync', 'floor')));
  const tail = ratioOf(p99s(find('fdatasync', shipped)), p99s(find('fdatasync', 'floor')));
  const buffered = addedUs(find('buffered', shipped), find('buffered', 'bare'));
  const isMemory = kind === 'tmpfs';
  const againstGluster = isMemory
    ? (['fdatasync', 'dsync', 'small'] as const).map((job) =>
        target(`gluster-${job}`, `${job}: times faster than GlusterFS`, faster(job), '>=', 5),
      )
    : [target('sequential', 'sequential, x GlusterFS', share('sequential', 'GlusterFS'), '>=', 1)];
  const pgbench = (job: JobName, clients: string) =>
    target(
      job,
      `pgbench, ${clients}, x its own synchronous replication`,
      share(job, 'PostgreSQL'),
      '>=',
      1,
    );
  return [
    target('synced', '4 KiB synced: p50, x the floor', floor, '<=', isMemory ? 1.5 : 1.3),
    ...(isMemory ? [target('synced-p99', '4 KiB synced: p99, x the floor', tail, '<=', 2.5)] : []),
    target('buffered', '4 KiB not synced: added p50, us', buffered, '<=', 25),
    pgbench('pgbench-1', '1 client'),
    pgbench('pgbench', '8 clients'),
    ...(isMemory
      ? []
      : [
          target(
            'volume-pgbench',
            'pgbench, 8 clients on a volume, x its own synchronous replication',
            ratioOf(rates(find('pgbench', 'volume')), rates(find('pgbench', 'PostgreSQL'))),
            '>=',
            1,
          ),
        ]),
    ...againstGluster,
  ];
}

/** Plots the two jobs that matter most to users. */
export function plotsOf(kind: BackingKind, rows: readonly Row[]): readonly Plot[] {
  return (['fdatasync', 'buffered'] as const).flatMap((name): Plot[] => {
    const group = rows.filter(({ job }) => job.name === name);
    const [first] = group;
    if (first === undefined) return [];
    const lines = group.map(({ side, runs }) => ({
      name: side.title,
      histogram: histogramOf(runs.flatMap(({ timesUs }) => timesUs)),
    }));
    return [
      { kind: 'distribution', title: `Write, ${kind}: ${first.job.title}`, unit: 'us', lines },
    ];
  });
}
