/** What must exist on a server before a mirror opens its directories. */
import { lstat } from 'node:fs/promises';
import { join } from 'node:path';
import type { ModuleConfig, RfsConfig } from '../config/model.ts';
import { HoldfastError } from '../errors.ts';

export function rfsOf(config: ModuleConfig): RfsConfig {
  if (config.rfs === null) throw new Error(`mirror ${config.name} without <rfs>`);
  return config.rfs;
}

/** Throws HF-MIRROR-010 if a required path is missing. */
export async function checkPaths(rfs: RfsConfig): Promise<void> {
  for (const { dir, toCheck } of rfs.directories) {
    for (const path of toCheck) {
      const whole = join(dir, path);
      await lstat(whole).catch((cause: unknown) => {
        throw new HoldfastError('HF-MIRROR-010', { path: whole, dir }, null, cause);
      });
    }
  }
}
