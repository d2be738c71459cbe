import { readlink } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { ModuleDirs } from './name.ts';

/** Returns the file that a mirror's engine has created in `journaldir`, or null if there is none. */
export async function journalFileOf({ state }: ModuleDirs): Promise<string | null> {
  const file = await readlink(join(state, 'replica', 'journal')).catch(() => '');
  return basename(file).startsWith('holdfast-journal-') ? file : null;
}
