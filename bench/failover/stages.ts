/**
 * Shows how the time of a failover is divided into stages, for products whose journals record them.
 */
import type { EventRecord } from '../../src/contract/agent.ts';
import type { LabCluster } from '../../src/lab/cluster.ts';
import type { Host } from '../../src/lab/host.ts';
import type { Plot, Table } from '../suite/form.ts';
import { median, plain } from '../suite/statistics.ts';

/** The duration of each stage in ms, in chronological order. */
export type StagesOf<Name extends string> = Readonly<Record<Name, number>>;

/** The failovers of one row. Null stands for one that the journals do not show completely. */
export interface Told<Name extends string> {
  readonly name: string;
  readonly failovers: readonly (StagesOf<Name> | null)[];
}

/** Returns the events of a server since `fromMs` (CLOCK_BOOTTIME), oldest first. */
export async function eventsSince(
  cluster: LabCluster,
  host: Host,
  fromMs: number,
): Promise<readonly EventRecord[]> {
  const events = await cluster.client(host).events({ limit: 200 });
  return events
    .filter(({ bootMs }) => bootMs >= fromMs)
    .toSorted((one, other) => one.seq - other.seq);
}

const toldOf = <Name extends string>({ failovers }: Told<Name>) =>
  failovers.flatMap((stages) => (stages === null ? [] : [stages]));

const medianOf = <Name extends string>(row: Told<Name>, name: Name) =>
  median(toldOf(row).map((stages) => stages[name]));

export function stageTable<Name extends string>(
  names: readonly Name[],
  rows: readonly Told<Name>[],
): Table {
  return {
    title: 'where the time went, medians, ms',
    columns: [...names, 'rounds'].map((name) => ({ name, digits: 1 })),
    rows: rows.map((row) => ({
      name: row.name,
      cells: [
        ...names.map((name) => plain(medianOf(row, name))),
        `${toldOf(row).length}/${row.failovers.length}`,
      ],
    })),
  };
}

export function stagePlot<Name extends string>(
  title: string,
  names: readonly Name[],
  rows: readonly Told<Name>[],
): Plot {
  return {
    kind: 'budget',
    title,
    unit: 'ms',
    stages: [...names],
    bars: rows
      .filter((row) => toldOf(row).length > 0)
      .map((row) => ({ name: row.name, values: names.map((name) => medianOf(row, name)) })),
  };
}
