/** What must exist on a server before a mirror opens its directories. */
import { writeFileSync } from 'node:fs';
import { lstat } from 'node:fs/promises';
import { join } from 'node:path';
import type { ModuleConfig, RfsConfig } from '../../config/model.ts';
import { HoldfastError } from '../../errors.ts';
import { errnoOf } from '../../system/durable.ts';

export function rfsOf(config: ModuleConfig): RfsConfig {
  if (config.rfs === null) throw new Error(`mirror ${config.name} without <rfs>`);
  return config.rfs;
}

/** Throws HF-MIRROR-010 if a required path is missing, and HF-MIRROR-045 for a wrong context. */
export async function checkPaths(rfs: RfsConfig): Promise<void> {
  for (const { dir, toCheck, context } of rfs.directories) {
    if (context !== undefined) checkContext(dir, context);
    for (const path of toCheck) {
      const whole = join(dir, path);
      await lstat(whole).catch((cause: unknown) => {
        throw new HoldfastError('HF-MIRROR-010', { path: whole, dir }, null, cause);
      });
    }
  }
}

/**
 * Asks the SELinux policy about a context, so that a secondary learns of a wrong one before it has
 * to take over. Only a valid context can be written to `file`.
 */
export function checkContext(dir: string, context: string, file = '/sys/fs/selinux/context'): void {
  try {
    writeFileSync(file, `${context}\0`, { flag: 'r+' });
  } catch (error) {
    // Other errors mean that SELinux is disabled, or that its policy forbids the question.
    if (errnoOf(error) !== 'EINVAL') return;
    throw new HoldfastError('HF-MIRROR-045', { dir, context });
  }
}
