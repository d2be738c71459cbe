/**
 * `faults [--rounds N] [--rows 1,2,…]`: injects the faults of the fault table into a mirror in a
 * lab, including those for long runs, and writes the cost of each to docs/reference/faults.json.
 * `node tools/docs.mjs` turns that file into a table. If a fault is not survived, the benchmark
 * continues with the others and then ends with exit code 1.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../src/system/version.ts';
import type { Bench } from './suite/bench.ts';

export const bench: Bench = {
  name: 'faults',
  needsRoot: true,
  options: { rounds: { type: 'string' }, rows: { type: 'string' } },
  run: async (run) => {
    // Programs may import this file from a package, which does not contain the tests.
    if (!existsSync(join(packageRoot, 'dist/test')))
      throw new Error('the bench "faults" is made of tests, so it needs a checkout of the sources');
    const { measureFaults } = await import('./faults/measure.ts');
    return measureFaults(run);
  },
};
