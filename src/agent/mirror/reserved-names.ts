import { opendir } from 'node:fs/promises';

/**
 * Names in the root of a replicated directory that say nothing about the application: those of
 * Holdfast, and the directory that ext4 creates.
 */
const foreign = /^(\.holdfast(-copy|-quarantine)?|lost\+found)$/;

/** Returns whether one of the directories has files, or null if that cannot be determined. */
export async function hasFiles(dirs: readonly string[]): Promise<boolean | null> {
  try {
    for (const dir of dirs) {
      // Leaving the loop closes the directory.
      for await (const { name } of await opendir(dir)) if (!foreign.test(name)) return true;
    }
    return false;
  } catch {
    return null;
  }
}
