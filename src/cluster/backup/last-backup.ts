/** Remembers when this server last wrote a backup with the key of the cluster CA. */
import { join } from 'node:path';
import * as z from 'zod';
import type { Paths } from '../../system/paths.ts';
import { DurableFile, type StoreKind } from '../../system/store.ts';
import { fingerprint, loadKeys } from '../certificates/pki.ts';

const LastBackup = z.object({ wallMs: z.number(), ca: z.string() });
const kind: StoreKind<z.infer<typeof LastBackup>> = {
  kind: 'last-backup',
  version: 1,
  parse: (content) => LastBackup.parse(content),
};

const fileOf = ({ state }: Paths): string => join(state, 'last-backup.json');
const caOf = (paths: Paths): string => fingerprint(loadKeys(paths).caCert).toString('hex');

/** A failure to write is ignored, because the backup is good all the same. */
export async function noteBackup(paths: Paths): Promise<void> {
  const { file } = await DurableFile.open(fileOf(paths), kind);
  await file.write({ wallMs: Date.now(), ca: caOf(paths) });
}

/** Call this when the server has a new key, so that the doctor asks for a backup that contains it. */
export async function forgetBackup(paths: Paths): Promise<void> {
  const { file } = await DurableFile.open(fileOf(paths), kind);
  await file.write({ wallMs: 0, ca: '' });
}

/** Returns null if there was none, or if it was that of a former cluster. */
export async function lastBackupWallMs(paths: Paths): Promise<number | null> {
  try {
    const last = await DurableFile.inspect(fileOf(paths), kind);
    return last?.ca === caOf(paths) ? last.wallMs : null;
  } catch {
    return null;
  }
}
