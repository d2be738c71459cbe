/**
 * The steps of a restore, on a primary whose application is stopped. Their order is what makes it
 * safe: wherever they end, the data is unchanged, or completely restored, or has the note.
 */
import type { SkipPattern } from '../config/model.ts';
import type { RestoreOrder, RestoreStatus } from '../contract/backup-restore.ts';
import { HoldfastError, messageOf } from '../errors.ts';
import { isWithin } from '../system/within.ts';
import type { FileStep } from './restore-files.ts';
import type { RestoreNote } from './restore-note.ts';

/** A backup that has been found in the repository. */
export interface RestoreSource {
  /** Those of the mirror's directories that it contains, or the parts of them that were replicated then. */
  readonly dirs: readonly string[];
  /** Rejects if it has expired since, as it may when the standby completes a backup. */
  checkExists(): Promise<unknown>;
  /** Writes its files into these directories. */
  write(): Promise<void>;
}

export interface RestoreRepository {
  open(backup: string): Promise<RestoreSource>;
  /** Backs up the directories as they are, and returns the id once the backup has been read back. */
  savePresent(): Promise<string>;
}

export interface RestorePorts {
  readonly module: string;
  readonly dirs: readonly string[];
  /** Where the note lies, if not in `dirs`. */
  readonly noteDirs?: readonly string[];
  readonly skip: readonly SkipPattern[];
  readonly repository: RestoreRepository;
  readonly files: (step: FileStep) => Promise<void>;
  readonly report: (news: Partial<Pick<RestoreStatus, 'phase' | 'saved'>>) => void;
}

/** Carries out an order. `unfinished` is the note of an attempt that has not been completed. */
export async function restore(
  ports: RestorePorts,
  order: RestoreOrder,
  unfinished: RestoreNote | null,
): Promise<void> {
  const { module, dirs, noteDirs = dirs, skip, repository, files, report } = ports;
  const { id, backup } = order;
  const source = await repository.open(backup);
  const touched = (unfinished?.dirs ?? []).filter((dir) => isWithin(dir, dirs));
  const needed = source.dirs.length === 0 ? dirs : touched;
  const lacking = needed.filter((dir) => !isWithin(dir, source.dirs)).join(', ');
  if (lacking !== '') throw new HoldfastError('HF-BACKUP-405', { module, backup, dirs: lacking });
  await files({ step: 'checkNoWriter', dirs });

  // Half-restored data is not worth saving, and must not take the place of what was saved before.
  const saved = unfinished === null ? await savePresent(ports, order) : unfinished.saved;
  await source.checkExists();
  report({ phase: 'removing', saved });
  if (unfinished !== null) {
    // That attempt may have filled the disk, so that a new note would not fit.
    await files({ step: 'syncNote', dirs: noteDirs });
    await files({ step: 'clear', dirs: touched, skip });
  }
  const note: RestoreNote = { version: 1, id, backup, saved, dirs: source.dirs, isComplete: false };
  await files({ step: 'writeNote', dirs: noteDirs, note });
  await files({ step: 'clear', dirs: source.dirs, skip });
  report({ phase: 'writing' });
  await source.write();
  report({ phase: 'syncing' });
  await files({ step: 'flush', dirs: source.dirs, skip });
  await files({ step: 'writeNote', dirs: noteDirs, note: { ...note, isComplete: true } });
  await files({ step: 'removeNote', dirs: noteDirs });
}

async function savePresent(ports: RestorePorts, { save }: RestoreOrder): Promise<string | null> {
  if (!save) return null;
  ports.report({ phase: 'saving' });
  return ports.repository.savePresent().catch((cause: unknown) => {
    const values = { module: ports.module, reason: messageOf(cause) };
    throw new HoldfastError('HF-BACKUP-407', values, null, cause);
  });
}
