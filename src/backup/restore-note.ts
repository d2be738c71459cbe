/**
 * The note of an unfinished restore. It is an ordinary file among the replicated data, which is
 * written before the first change and removed after the last one. Every copy is a state that the
 * primary was in, so no copy is half-restored without having the note.
 */
import type { Stats } from 'node:fs';
import { lstat } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { ifMissing, syncDirectory } from '../system/durable.ts';
import { inFolder, isUnsafe, putFile, readOwn, removeFile } from '../system/safe-path.ts';

/**
 * The engine replicates names that begin with this, whatever `<notreplicated>` says. It must not
 * begin with `.holdfast`, because older engines never remove such a name in a resynchronisation.
 */
export const restoreNoteName = '.unfinished-restore';

export const backupIdSchema = z.string().regex(/^[0-9a-f]{8,64}$/);

const noteSchema = z.object({
  version: z.literal(1),
  /** Identifies the restore on all servers. */
  id: z.string(),
  backup: backupIdSchema,
  /** The backup of the data that is being replaced. */
  saved: backupIdSchema.nullable(),
  /** The directories that may be half-restored. */
  dirs: z.array(z.string()).readonly(),
  /** True once all data is durable. A note that returns after a power cut then does no harm. */
  isComplete: z.boolean(),
});

export type RestoreNote = Readonly<z.infer<typeof noteSchema>>;

/** The note is written to the first of these, but the order of the directories may change. */
export const restoreNotePaths = (dirs: readonly string[]): string[] =>
  dirs.map((dir) => join(dir, restoreNoteName));

async function findNote(dirs: readonly string[]) {
  for (const path of restoreNotePaths(dirs)) {
    const stats = await ifMissing<Stats | null>(lstat(path), null);
    if (stats !== null) return path;
  }
  return null;
}

/** Returns null only if there is certainly no note. Rejects if a directory cannot be read. */
export async function readNote(dirs: readonly string[]): Promise<RestoreNote | 'invalid' | null> {
  const found = await findNote(dirs);
  if (found === null) return null;
  // The application's user may own the directory, and must not be able to order a restore.
  const text = await readOwn(found).catch((error: unknown) =>
    isUnsafe(error) ? '' : Promise.reject(error),
  );
  try {
    return noteSchema.parse(JSON.parse(text));
  } catch {
    return 'invalid';
  }
}

/** Resolves when the note is durable on every server that could take over. */
export async function writeNote(dirs: readonly string[], note: RestoreNote): Promise<void> {
  const path = (await findNote(dirs)) ?? restoreNotePaths(dirs)[0];
  if (path === undefined) throw new Error('a restore needs a directory');
  const temporaryName = `${restoreNoteName}.new`;
  await putFile(path, `${JSON.stringify(note)}\n`, { mode: 0o600, temporaryName });
}

export async function removeNote(dirs: readonly string[]): Promise<void> {
  for (const dir of dirs) {
    // If the removal is lost in a power cut, the note must return as the complete one.
    await inFolder(dir, syncDirectory);
    removeFile(join(dir, restoreNoteName));
    await inFolder(dir, syncDirectory);
  }
}
