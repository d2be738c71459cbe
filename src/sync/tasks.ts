/** The parts of `sync` that touch disks. Each runs in a subprocess, with its module's folder. */
import { dirname, join } from 'node:path';
import type { Approval } from './approval.ts';
import { Baseline } from './compare.ts';
import { findDifference } from './difference.ts';
import { finishRenumbering, renumber, type RenumberOrder } from './renumber.ts';
import { outline, type SelectionOrder } from './selection.ts';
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

async function resume({ folder }: Place) {
  await finishRenumbering(journalBeside(folder));
  const store = new SyncStore(folder);
  await store.finish();
  return store.made;
}

export const syncTasks = {
  resume,
  snapshot: takeSnapshot,
  difference: findDifference,
  outline: ({ folder, ...order }: Place & Omit<SelectionOrder, 'approval' | 'widens'>) =>
    outline({ ...order, approval: new SyncStore(folder).approval(), widens: false }),
  async remember({
    folder,
    agreed,
    approval,
  }: Place & { agreed: string | null; approval?: Partial<Approval> }) {
    new SyncStore(folder).remember(agreed === null ? {} : Baseline.parse(unpack(agreed)), approval);
  },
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
  async commit({ folder }: Place) {
    const store = new SyncStore(folder);
    return { keptIn: await store.commit(), made: store.made };
  },
  async close({ folder, revert, spared }: Closing) {
    await finishRenumbering(journalBeside(folder));
    const store = new SyncStore(folder);
    await store.close(revert, spared);
    return store.made;
  },
};
export type SyncTasks = typeof syncTasks;

export const carryOutTask = ({ task, order }: { task: keyof SyncTasks; order: unknown }) =>
  syncTasks[task](order as never) as Promise<unknown>;
