/** Examines the directory of a repository. It runs in a subprocess, because a mount may hang. */
import { randomUUID } from 'node:crypto';
import * as fs from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { HoldfastError, messageOf } from '../errors.ts';
import { isWithin } from '../machine/places.ts';

export type PlaceOrder =
  | { readonly mark: string; readonly replicated: readonly string[] }
  | { readonly find: string }
  | { readonly remove: string };

const markerPrefix = '.holdfast-marker-';

const existingPart = (path: string): string =>
  fs.existsSync(path) ? path : existingPart(dirname(path));

function mark(repository: string, replicated: readonly string[]): string {
  const folder = existingPart(repository);
  const dirs = replicated.filter((dir) => fs.existsSync(dir)).map((dir) => fs.realpathSync(dir));
  if (isWithin(fs.realpathSync(folder), dirs)) throw new Error('it is in a replicated directory');
  const names = folder === repository ? fs.readdirSync(folder) : [];
  // Storage systems add hidden entries to an empty share, and restic makes its folders first.
  const foreign = names.filter((name) => !/^(?:[.#@]|lost\+found$)/.test(name));
  if (foreign.length > 0 && !['keys', 'data', 'index'].every((name) => names.includes(name)))
    throw new Error('it contains other files');
  const marker = join(folder, `${markerPrefix}${randomUUID()}`);
  fs.writeFileSync(marker, '', { flag: 'wx' });
  return marker;
}

/**
 * Makes, finds or removes the file by which two servers see that a path is the same place. Returns
 * its path if it exists. Rejects with HF-BACKUP-214.
 */
export async function examinePlace(order: PlaceOrder): Promise<string | null> {
  if ('mark' in order) {
    try {
      return mark(order.mark, order.replicated);
    } catch (cause) {
      throw new HoldfastError('HF-BACKUP-214', {
        repository: order.mark,
        reason: messageOf(cause),
      });
    }
  }
  const marker = 'find' in order ? order.find : order.remove;
  if (!basename(marker).startsWith(markerPrefix)) return null;
  if ('remove' in order) fs.rmSync(marker, { force: true });
  return fs.existsSync(marker) ? marker : null;
}
