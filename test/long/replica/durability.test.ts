/** Runs generated programs (test/support/durability) for two minutes, or as long as `npm run soak -- --durability` says. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { localTrial } from '../../support/durability/local.ts';
import { Tally } from '../../support/durability/trial.ts';
import { firstSeed } from '../../support/random.ts';
import { cannotRun, Ground } from '../../support/replica/pair.ts';

const minutes = Number(process.env['HOLDFAST_SOAK_MINUTES'] ?? 2);

test('whatever a program has confirmed is on both servers', { skip: cannotRun }, async (t) => {
  const ground = await Ground.make();
  t.after(() => ground.end());
  const tally = new Tally();
  const end = performance.now() + minutes * 60_000;
  for (let seed = firstSeed; performance.now() < end; seed++) await localTrial(ground, seed, tally);
  t.diagnostic(`first seed ${firstSeed}: ${tally.toString()}`);
  assert.equal(tally.problems.length, 0, tally.problems.join('\n'));
});
