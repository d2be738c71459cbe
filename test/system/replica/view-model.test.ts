/** Tests views against the model with one seed, and that the model finds planted bugs. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { firstSeed } from '../../support/random.ts';
import { cannotRun, Ground } from '../../support/replica/pair.ts';
import { compareViews, wrongView } from '../../support/replica/view-model.ts';

describe('the model of views', { skip: cannotRun }, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  test('agrees with the engine', () => compareViews(ground, firstSeed));

  for (const fault of ['view_skips_overwrite', 'view_skips_truncation', 'view_skips_rename']) {
    test(`finds ${fault}`, () =>
      assert.rejects(async () => {
        for (let run = 0; run < 20; run++) await compareViews(ground, firstSeed + run, { fault });
      }, new RegExp(wrongView)));
  }
});
