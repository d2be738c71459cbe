/** Keeps what the packages need and what is slow to make, such as their Node.js. */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { hashOf } from './build.mjs';
import { root } from './step.mjs';

const store = join(root, 'build/runtime');

/** Returns a folder of build/runtime, which `make` fills unless that was done from the same sources before. */
export function kept(name, sources, make) {
  const folder = join(store, `${name}-${hashOf(sources).slice(0, 12)}`);
  if (existsSync(folder)) return folder;
  mkdirSync(store, { recursive: true });
  const scratch = mkdtempSync(join(store, 'new-'));
  try {
    make(scratch);
    // Another build may have been faster.
    if (!existsSync(folder)) renameSync(scratch, folder);
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
  return folder;
}
