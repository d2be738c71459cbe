/**
 * Long random tests: whatever happens to the two servers, they must become equal again, without
 * losing data that was promised to be safe. HOLDFAST_SOAK_MINUTES sets the duration (a minute and a half;
 * see `npm run soak`), and HOLDFAST_SEED the first seed.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { nemesisRun } from '../../support/replica/nemesis.ts';
import { cannotRun, Ground } from '../../support/replica/pair.ts';
import { firstSeed } from '../../support/random.ts';

const minutes = Number(process.env['HOLDFAST_SOAK_MINUTES'] ?? 1.5);
const mostProblems = 3;

describe('nemesis', { skip: cannotRun }, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  test('whatever happens, both come back to one state and nothing is lost', async (t) => {
    t.diagnostic(`first seed ${firstSeed}`);
    const started = performance.now();
    const problems: string[] = [];
    let runs = 0;
    let steps = 0;
    while (performance.now() - started < minutes * 60_000 && problems.length < mostProblems) {
      const result = await nemesisRun(ground, firstSeed + runs, { steps: 8 });
      runs += 1;
      steps += result.steps.length;
      if (result.problem !== null) {
        problems.push(result.problem);
        t.diagnostic(result.problem);
      }
    }
    const seconds = ((performance.now() - started) / 1000).toFixed(0);
    t.diagnostic(`${runs} runs, ${steps} steps in ${seconds} s`);
    assert.deepEqual(problems, []);
  });
});
