/** Tests views against the model with many seeds. HOLDFAST_RUNS sets their number. */
import { test } from 'node:test';
import { firstSeed } from '../../support/random.ts';
import { cannotRun, Ground } from '../../support/replica/pair.ts';
import { compareViews } from '../../support/replica/view-model.ts';

const runs = Number(process.env['HOLDFAST_RUNS'] ?? 50);

test('views keep their moment under random changes', { skip: cannotRun }, async (t) => {
  const ground = await Ground.make();
  t.after(() => ground.end());
  for (let run = 0; run < runs; run++) await compareViews(ground, firstSeed + run);
});
