/** Decides what an update does with the files that a module has received from presets. */
import { lstat, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { HoldfastError } from '../../errors.ts';
import { ownPresets, readPresets } from '../../presets/catalogue.ts';
import { authorsOf } from '../../presets/former-scripts.ts';
import { checksumOf, checksumsFile, presetFiles } from '../../presets/module-files.ts';
import { ifMissing } from '../../system/durable.ts';
import type { Files } from './history.ts';
import { lacking, type Step } from './update-plan.ts';

export interface PresetUpdate {
  readonly steps: readonly Step[];
  /** The present texts of the files in `steps`. */
  readonly installed: Files;
  /** All files that a new module would receive. */
  readonly present: Files;
}

const textIn = (root: string, path: string): Promise<string | null> =>
  ifMissing<string | null>(readFile(join(root, path), 'utf8'), null);

/** Returns the presets from which the module in this folder was made. Throws HF-PROTECT-040. */
export async function presetsOfModule(root: string) {
  const listed = /^# presets: (.+)/.exec((await textIn(root, checksumsFile)) ?? '')?.[1];
  const names =
    listed?.split(' ') ??
    authorsOf((await textIn(root, 'bin/inspect')) ?? '').filter((name) => name !== null);
  const presets = names.length === 0 ? [] : await readPresets(names);
  const lost = names.find((name) => presets.every((one) => one.name !== name));
  if (lost === undefined) return presets;
  const folder = join(ownPresets(), lost);
  throw new HoldfastError('HF-PROTECT-040', { folder, reason: 'this server does not have it' });
}

/** Returns an error for each new script that needs more than an edited common.sh has. */
export function presetConflicts(name: string, update: PresetUpdate): HoldfastError[] {
  const library = 'bin/presets/common.sh';
  return library in update.installed ? lacking(name, library, update) : [];
}

export async function planPresetUpdate(root: string, hasHooks: boolean): Promise<PresetUpdate> {
  const present = await presetFiles(await presetsOfModule(root), hasHooks);
  const list = (await textIn(root, checksumsFile)) ?? '';
  const sums = new Map(
    Array.from(
      list.matchAll(/^(\w{64}) {2}(bin(?:\/[^./\n][^/\n]*)+)$/gm),
      ([, sum, path = '']) => [path, sum],
    ),
  );
  const isOriginal = async (path: string, text: string): Promise<boolean> => {
    if (!(await lstat(join(root, path))).isFile()) return false;
    if (path === checksumsFile || sums.get(path) === checksumOf(text)) return true;
    return list === '' && !authorsOf(text).includes(null);
  };
  const steps: Step[] = [];
  const installed: Record<string, string> = {};
  for (const path of [...new Set([...Object.keys(present), ...sums.keys()])].sort()) {
    const [own, text = null] = [await textIn(root, path), present[path]];
    if (own === text) continue;
    if (own !== null) installed[path] = own;
    const step = (action: Step['action'], ...notes: string[]) =>
      steps.push({ path, action, text, notes });
    if (own === null && sums.has(path)) step('kept', 'You have removed it.');
    else if (own === null) step('added');
    else if (await isOriginal(path, own)) step(text === null ? 'removed' : 'replaced');
    else step('kept', "The preset's version does not run. Take over what you need from it.");
  }
  return { steps, installed, present };
}
