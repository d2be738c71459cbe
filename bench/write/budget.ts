/**
 * Shows how the time of a synchronous write is divided, according to the two engines that it passes
 * through.
 */
import type { ReplicaPair } from '../../src/lab/replica.ts';
import { toolPath } from '../../src/lab/tool.ts';
import type { Plot, Table } from '../suite/form.ts';
import { plain } from '../suite/statistics.ts';

/** Mean times of one 4 KiB write with fdatasync, in us. */
export interface Budget {
  /** The total time that the application sees. */
  readonly all: number;
  /** The write in the primary's engine. */
  readonly write: number;
  /** The sync on the primary's disk. */
  readonly disk: number;
  /** At the same time: until the secondary has acknowledged that the write is durable there. */
  readonly peer: number;
  /** The part of that time in which the secondary writes its journal. */
  readonly journal: number;
}

/** Returns the total times of all writes so far, in us. */
async function spentBy({ prim, second }: ReplicaPair): Promise<readonly number[]> {
  const [here, there] = await Promise.all([prim.status(), second.status()]);
  const { write_total_us: write, disk_total_us: disk, sync_total_us: peer } = here.all;
  return [write, disk, peer, there.all['write_total_us']].map(Number);
}

/**
 * Writes two pages in turn, one write at a time. Of a single page, the engine would send only the
 * bytes that change.
 */
export async function budgetOf(pair: ReplicaPair, count: number): Promise<Budget> {
  const size = 4096;
  const what = [`dir=${pair.dir}`, 'job=fdatasync', `count=${count}`];
  const argv = [toolPath(), 'write', ...what, `size=${size}`, `span=${2 * size}`];
  const before = await spentBy(pair);
  const { stdout } = await pair.prim.host.exec(argv, { timeoutMs: 180_000 });
  const after = await spentBy(pair);
  const { times_ns: times } = JSON.parse(stdout) as { times_ns: number[] };
  const all = times.reduce((sum, ns) => sum + ns, 0) / times.length / 1000;
  const [write = 0, disk = 0, peer = 0, journal = 0] = after.map(
    (us, at) => (us - (before[at] ?? 0)) / count,
  );
  return { all, write, disk, peer, journal };
}

/**
 * Returns the time that neither engine has counted: system calls in both directions and waking
 * processes.
 */
const restOf = ({ all, write, disk, peer }: Budget) =>
  Math.max(0, all - write - Math.max(disk, peer));

export function budgetTable(kind: string, budget: Budget): Table {
  const rows: readonly (readonly [string, number])[] = [
    ['system calls, wake-ups', restOf(budget)],
    ['the write, in the engine', budget.write],
    ['the sync, by the disk of this server', budget.disk],
    ['meanwhile: to the other server and back', budget.peer],
    ['of that: its journal', budget.journal],
    ['all, as the application sees it', budget.all],
  ];
  return {
    title: `${kind}: where the time of 4 KiB with fdatasync goes`,
    columns: [{ name: 'mean us', digits: 1 }],
    rows: rows.map(([name, us]) => ({ name, cells: [plain(us)] })),
  };
}

/**
 * Draws two bars for each side, because the local and the remote path run at the same time, and the
 * write waits for the longer one.
 */
export function budgetPlot(budgets: ReadonlyMap<string, Budget>): Plot {
  return {
    kind: 'budget',
    title: 'Write: where the time of 4 KiB with fdatasync goes',
    unit: 'us',
    stages: ['system calls, wake-ups', 'write', 'disk here', 'way there and back', 'journal there'],
    bars: [...budgets].flatMap(([kind, budget]) => {
      const { write, disk, peer, journal } = budget;
      const both = [restOf(budget), write];
      return [
        { name: `${kind}, this server`, values: [...both, disk, 0, 0] },
        {
          name: `${kind}, the other`,
          values: [...both, 0, Math.max(0, peer - journal), Math.min(peer, journal)],
        },
      ];
    }),
  };
}
