/** Tests that `farm-requests` can measure every side, and refuses samples that would mislead. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bench } from '../../../bench/farm-requests.ts';
import { judgedCells } from '../../../bench/report/cells.ts';
import { performanceText } from '../../../bench/report/performance.ts';
import { samplerOf } from '../../../bench/requests/load.ts';
import { startSide } from '../../../bench/requests/sides.ts';
import { resultOf, Run } from '../../../bench/suite/bench.ts';
import { lacksForLab } from '../../support/privileges.ts';

const skip = lacksForLab();

test('every side serves from both servers, and the pages find its figures', { skip }, async () => {
  const result = await resultOf(bench, ['--rounds', '1']);
  assert.equal(result.targets.filter(({ figure }) => (figure.value ?? 0) > 0).length, 24);
  assert.equal(judgedCells(result).size, 8);
  const rows = performanceText([result], '').match(/^\| [\w, ]+( \| \d+\.\d+){3} \|$/gm);
  assert.equal(rows?.length, 12);
});

test('an idle server or a failed request ends the run', { skip }, async (t) => {
  const run = new Run({});
  t.after(() => run.end());
  const side = await startSide(run, 'alone');
  const first = side.lab.host('s1');
  const paths = side.paths.map((path) => ({ ...path, address: first.address() }));
  await assert.rejects(samplerOf({ ...side, paths })('lasting', 250), /the load is uneven/);
  const rules = `add table ip t; add chain ip t in { type filter hook input priority 0; };
    add rule ip t in tcp flags & psh == psh numgen inc mod 20 == 0 reject with tcp reset`;
  await first.exec(['nft', rules]);
  await assert.rejects(samplerOf(side)('lasting', 250), /requests have failed.*Socket errors/s);
});
