/** The parts of `sync` that touch disks. Each runs in a subprocess, with its module's folder. */
import { dirname, join } from 'node:path';
import { Baseline } from './compare.ts';
import { type DifferenceOrder, findDifference } from './difference.ts';
import { finishRenumbering, renumber, type RenumberOrder } from './renumber.ts';
import { takeSnapshot, unpack } from './snapshot.ts';
import { install, type Lack } from './software.ts';
import { reloadUnits, SyncStore } from './store.ts';

interface Place {
  readonly folder: string;
}

interface Closing extends Place {
  readonly revert: Parameters<SyncStore['close']>[0];
  /** What other modules replicate or use. */
  readonly spared: readonly string[];
}

/** Accounts belong to the whole server. No module can have this name. */
export const journalBeside = (folder: string): string => join(dirname(folder), '.renumbering');

async function resume({ folder }: Place): Promise<void> {
  await finishRenumbering(journalBeside(folder));
  await new SyncStore(folder).finish();
}

export const syncTasks = {
  resume,
  snapshot: takeSnapshot,
  async difference(order: DifferenceOrder) {
    if (order.purpose === 'stage') await resume(order);
    return findDifference(order);
  },
  remember: async ({ folder, agreed }: Place & { agreed: string }) =>
    new SyncStore(folder).remember(Baseline.parse(unpack(agreed))),
  async install({ lacks, replicas }: Place & { lacks: Lack[]; replicas: string[] }) {
    try {
      await install(lacks, replicas);
    } finally {
      await reloadUnits();
    }
  },
  async renumber(order: Place & RenumberOrder) {
    await resume(order);
    return renumber(order, journalBeside(order.folder));
  },
  commit: ({ folder }: Place) => new SyncStore(folder).commit(),
  async close({ folder, revert, spared }: Closing) {
    await finishRenumbering(journalBeside(folder));
    await new SyncStore(folder).close(revert, spared);
  },
};
export type SyncTasks = typeof syncTasks;

export const carryOutTask = ({ task, order }: { task: keyof SyncTasks; order: unknown }) =>
  syncTasks[task](order as never) as Promise<unknown>;
