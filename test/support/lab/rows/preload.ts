/**
 * Builds a library that is loaded between the programs on the servers of a lab and the C library,
 * for faults that cannot be injected in any other way.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { packageRoot } from '../../../../src/system/version.ts';
import type { WorldOptions } from './world.ts';

/** The faults: wall clocks that jump, and syncs that fail. */
const sources = ['clock/shift.cc', 'disk/sync.cc'];

/**
 * Builds the library. Returns the environment variable that loads it, and a function that deletes
 * it.
 */
function library(): ReturnType<NonNullable<WorldOptions['preload']>> {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-preload-'));
  const path = join(folder, 'faults.so');
  const files = sources.map((name) => join(packageRoot, 'test/fixtures', name));
  execFileSync('g++', ['-std=c++20', '-O2', '-shared', '-fPIC', '-o', path, ...files]);
  return { env: { LD_PRELOAD: path }, remove: () => rmSync(folder, { recursive: true }) };
}

export const preloaded: WorldOptions = { preload: library };
