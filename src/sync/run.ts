/** Lets the agent run the tasks of `sync`. Those that may change this server never overlap. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { checkModuleName } from '../module/name.ts';
import { Turns } from '../system/keyed-queue.ts';
import type { Paths } from '../system/paths.ts';
import { inSubprocess } from '../system/subprocess.ts';
import type { carryOutTask, SyncTasks } from './tasks.ts';

type OrderOf<Name extends keyof SyncTasks> = Omit<Parameters<SyncTasks[Name]>[0], 'folder'>;

/** A search of all disks, or an installation, may take long. */
export const changeMs = 6 * 3_600_000;
const lookMs = 600_000;
const turns = new Turns(Infinity);

export const syncHome = ({ state }: Paths): string => join(state, 'sync');

/** It is not among the module's own folders, because it exists before and after them. */
export function syncFolderOf(paths: Paths, module: string): string {
  checkModuleName(module);
  return join(syncHome(paths), module);
}

export function runTask<Name extends keyof SyncTasks>(
  paths: Paths,
  module: string,
  task: Name,
  given: OrderOf<Name>,
) {
  const order = { ...given, folder: syncFolderOf(paths, module) };
  const onlyReads = task === 'snapshot' || task === 'outline';
  const limitMs = onlyReads || task === 'difference' ? lookMs : changeMs;
  const run = () => inSubprocess<typeof carryOutTask>('sync', { task, order }, limitMs);
  return (onlyReads ? run() : turns.take('', run)) as ReturnType<SyncTasks[Name]>;
}

/** Ends what `sync` knows of a module, and may give this server its former files back. */
export async function closeSync(paths: Paths, module: string, order: OrderOf<'close'>) {
  return existsSync(syncFolderOf(paths, module)) ? runTask(paths, module, 'close', order) : [];
}
