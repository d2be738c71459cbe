/**
 * Updates docs/reference/performance.json, the last full result of each benchmark. tools/docs.mjs
 * generates performance.md and bench/results.md from it.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../../src/system/version.ts';
import { parseResults, type Result, storedText } from './form.ts';

/** Returns the newest result of each benchmark, in alphabetical order. */
export function merged(stored: readonly Result[], results: readonly Result[]): readonly Result[] {
  const quick = results.find((result) => result.quick);
  if (quick !== undefined) {
    throw new Error(
      `the documentation takes full runs only, and this one of ${quick.bench} is quick`,
    );
  }
  const last = new Map([...stored, ...results].map((result) => [result.bench, result]));
  return [...last.values()].toSorted((one, other) => one.bench.localeCompare(other.bench));
}

/**
 * Stores results in the documentation, where each replaces the previous one of the same benchmark.
 */
export function storeInDocs(results: readonly Result[]): void {
  const file = join(packageRoot, 'docs/reference/performance.json');
  writeFileSync(file, storedText(merged(parseResults(readFileSync(file, 'utf8')), results)));
  execFileSync(process.execPath, [join(packageRoot, 'tools/docs.mjs')], { stdio: 'inherit' });
}
