/** Runs generated programs (test/support/durability) briefly, and checks that they find planted bugs. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { localTrial, variantCount } from '../../support/durability/local.ts';
import { Tally } from '../../support/durability/trial.ts';
import { firstSeed } from '../../support/random.ts';
import { cannotRun, Ground } from '../../support/replica/pair.ts';

const confirmingCalls = [
  ...['write', 'fsync', 'fdatasync'].flatMap((call) => [call, `aio_${call}`, `uring_${call}`]),
  ...['msync', 'splice', 'sendfile', 'copy_file_range', 'fallocate'],
];

const bugs = {
  ack_without_peer: /sync .* while the link was held/,
  allocate_unsynced: /fallocate .* while the link was held/,
  sync_skips_disk: /the primary has lost/,
  'ack_before_durable,unchecked': /the secondary has lost/,
};

describe('generated programs', { skip: cannotRun }, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  test('a change is on both servers, whichever call has confirmed it', async (t) => {
    const tally = new Tally();
    for (let n = 0; n < variantCount; n++) await localTrial(ground, firstSeed + n, tally);
    t.diagnostic(tally.toString());
    assert.equal(tally.problems.length, 0, tally.problems.join('\n'));
    assert.deepEqual([...tally.held.keys()].sort(), confirmingCalls.toSorted());
  });

  for (const [fault, seen] of Object.entries(bugs)) {
    test(`${fault} is seen`, async (t) => {
      const tally = new Tally();
      for (let seed = 0; seed < 40 && !seen.test(tally.problems.join('\n')); seed++) {
        await localTrial(ground, seed, tally, { fault });
      }
      t.diagnostic(tally.toString());
      assert.match(tally.problems.join('\n'), seen);
    });
  }
});
