/** Runs generated programs (test/support/durability) on a volume for a minute, or as long as `npm run soak -- --volume` says. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { localTrial } from '../../support/durability/local.ts';
import { Tally } from '../../support/durability/trial.ts';
import { firstSeed } from '../../support/random.ts';
import { cannotRun, Ground } from '../../support/replica/pair.ts';

const minutes = Number(process.env['HOLDFAST_SOAK_MINUTES'] ?? 1);

describe('generated programs on a volume', { skip: cannotRun }, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  test('whatever a program has confirmed is on both servers, in a sound file system', async (t) => {
    const tally = new Tally();
    const end = performance.now() + minutes * 60_000;
    for (let seed = firstSeed; performance.now() < end; seed++)
      await localTrial(ground, seed, tally, { isOnVolume: true });
    t.diagnostic(`first seed ${firstSeed}: ${tally.toString()}`);
    assert.equal(tally.problems.length, 0, tally.problems.join('\n'));
    assert.ok(tally.held.has('syncfs'));
  });

  test('an engine that acknowledges without its peer is seen', async () => {
    const tally = new Tally();
    await localTrial(ground, 0, tally, { isOnVolume: true, fault: 'ack_without_peer' });
    assert.match(tally.problems.join('\n'), /while the link was held/);
  });
});
