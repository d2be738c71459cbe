/** Builds the tables of the resync benchmark. */
import type { Column, Figure, Table } from '../suite/form.ts';
import { medianOf, percentile, plain } from '../suite/statistics.ts';
import { type Cost, sideTitles } from './cost.ts';
import { p99, type Row } from './figures.ts';

const columns = (heads: Readonly<Record<string, number>>): Column[] =>
  Object.entries(heads).map(([name, digits]) => ({ name, digits }));

const nameOf = ({ part }: Row) => `${(part * 100).toFixed(1)} %`;

export function wayBack(rows: readonly Row[]): Table {
  return {
    title: 'the way back, the application idle',
    columns: columns({
      kind: 0,
      MiB: 1,
      'sent x': 3,
      'read x': 3,
      'written x': 3,
      'back s': 2,
      'MB/s': 1,
      'of limit': 2,
    }),
    rows: rows.map((row) => ({
      name: nameOf(row),
      cells: [
        row.kind,
        plain(row.changedBytes / 2 ** 20),
        plain(row.sentShare),
        plain(row.readShare),
        plain(row.writtenShare),
        plain(row.backMs / 1000),
        plain(row.bytesPerS / 1e6),
        plain(row.ofLimit),
      ],
    })),
  };
}

export function underLoad(rows: readonly Row[]): Table {
  return {
    title: 'the way back under 4 KiB writes, fdatasync after each; p99 in us',
    columns: columns({
      'took s': 2,
      'MB/s': 1,
      'of idle': 2,
      'writer keeps': 2,
      writes: 0,
      'p99 alone': 1,
      during: 1,
      'in sync': 1,
    }),
    rows: rows.map((row) => ({
      name: nameOf(row),
      cells: [
        plain(row.loadedMs / 1000),
        plain(row.loadedBytesPerS / 1e6),
        plain(row.ofIdle),
        plain(row.writerKeeps),
        plain(row.writes),
        plain(row.p99Alone),
        plain(row.p99During),
        plain(row.p99After),
      ],
    })),
  };
}

/** Returns the median of the p50 of each round, and the p99 of all writes together. */
function waits(
  costs: readonly Cost[],
  pick: (cost: Cost) => readonly number[],
): readonly [Figure, Figure] {
  const p50s = costs.map((cost) => percentile(pick(cost), 0.5));
  return [medianOf(p50s), plain(p99(costs.flatMap(pick)))];
}

export function notingCosts(costs: readonly Cost[]): Table {
  return {
    title: 'noting what changes: 4 KiB writes, us; writes of marks to disk',
    columns: columns({
      'first in its MiB p50': 1,
      p99: 1,
      'further p50': 1,
      'further p99': 1,
      'not synced p50': 1,
      'not synced p99': 1,
      'marks first': 0,
      'marks further': 0,
    }),
    rows: sideTitles.map((title) => {
      const of = costs.filter(({ side }) => side === title);
      const sum = (pick: (cost: Cost) => number) =>
        plain(of.reduce((total, cost) => total + pick(cost), 0));
      return {
        name: title,
        cells: [
          ...waits(of, ({ first }) => first),
          ...waits(of, ({ further }) => further),
          ...waits(of, ({ buffered }) => buffered),
          sum(({ firstMarks }) => firstMarks),
          sum(({ furtherMarks }) => furtherMarks),
        ],
      };
    }),
  };
}
