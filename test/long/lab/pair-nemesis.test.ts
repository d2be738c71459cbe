/**
 * Random tests of an automatic mirror (pair-nemesis.ts): after any combination of faults it must
 * recover, without losing acknowledged data and with only one server answering. By default, there
 * are two short runs of each workload, always with the same seeds. HOLDFAST_SOAK_MINUTES repeats
 * runs for that long (`npm run soak -- MINUTES --mirror`, --postgresql, --bucket or --half-away), HOLDFAST_SEED
 * sets the first seed, and HOLDFAST_STEPS the length of a run. pair-planted.test.ts shows that the same
 * checks find planted bugs.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { describe, test } from 'node:test';
import { noStores } from '../../support/arbiter/stores.ts';
import { pairNemesisRun } from '../../support/lab/pair-nemesis.ts';
import {
  FilesWorkload,
  PostgresWorkload,
  type Workload,
} from '../../support/lab/pair-workloads.ts';
import { skip } from '../../support/lab/support.ts';
import { firstSeed } from '../../support/random.ts';

const minutes = Number(process.env['HOLDFAST_SOAK_MINUTES'] ?? 0);
const isSoak = minutes > 0;
const steps = Number(process.env['HOLDFAST_STEPS'] ?? 8);
const mostProblems = 3;
/** The length of the test when it runs together with all others. */
const shortRuns = 2;
const shortMs = 45_000;

const workloads: readonly (readonly [name: string, make: () => Workload, lacks?: string])[] = [
  ['files', () => new FilesWorkload()],
  ['postgresql', () => new PostgresWorkload(), '/usr/lib/postgresql'],
  ['bucket', () => new FilesWorkload()],
  ['half-away', () => new FilesWorkload()],
];

describe('nemesis of a mirror that decides', { skip }, () => {
  for (const [name, make, needed] of workloads) {
    if ((process.env['HOLDFAST_WORKLOAD'] ?? name) !== name) continue;
    const absent = needed !== undefined && !existsSync(needed) && `needs ${needed}`;
    const title = `${name}: whatever happens, service comes back and nothing acknowledged is lost`;
    test(title, { skip: name === 'bucket' ? noStores : absent }, async (t) => {
      t.diagnostic(`first seed ${firstSeed}`);
      const startedMs = performance.now();
      const problems: string[] = [];
      let runs = 0;
      const goesOn = () =>
        isSoak ? performance.now() - startedMs < minutes * 60_000 : runs < shortRuns;
      do {
        const result = await pairNemesisRun(firstSeed + runs, {
          workload: make(),
          ...(name === 'bucket' && { arbiter: name }),
          isHalfAway: name === 'half-away',
          steps,
          ...(isSoak ? {} : { forMs: shortMs }),
          say: (text) => t.diagnostic(text),
        });
        runs += 1;
        t.diagnostic(`seed ${result.seed}: ${result.answers} answers`);
        if (result.problems.length === 0) continue;
        const told = [`seed ${result.seed}`, ...result.steps, ...result.problems];
        problems.push(told.join('\n').slice(0, 20_000));
      } while (goesOn() && problems.length < mostProblems);
      t.diagnostic(`${runs} runs in ${Math.round((performance.now() - startedMs) / 1000)} s`);
      assert.deepEqual(problems, []);
    });
  }
});
