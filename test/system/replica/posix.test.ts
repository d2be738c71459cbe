/**
 * Runs the table of POSIX behaviours (native/lab/replica/posix*.cc) on a plain and on a replicated
 * directory. The results must be the same, except for the deviations that
 * docs/reference/replication-limits.md explains. Afterwards, the other server must have the same
 * tree.
 */
import assert from 'node:assert/strict';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { cannotRun, Ground, type Pair, run, tool } from '../../support/replica/pair.ts';
import { assertSameOutcomes } from '../../support/replica/posix-outcomes.ts';

describe('posix', { skip: cannotRun }, () => {
  let ground: Ground;
  let pair: Pair;
  before(async () => {
    ground = await Ground.make();
    pair = await ground.pair();
  });
  after(async () => {
    await pair.end();
    await ground.end();
  });

  test('a replicated directory behaves as a bare one', async (t) => {
    const bare = join(pair.folder, 'bare');
    await mkdir(bare);
    const expected = await run(tool, ['posix', bare]);
    assert.equal(expected.code, 0, expected.out);
    await pair.start();
    const [file = '', ...args] = pair.a.space.enter;
    const got = await run(file, [...args, tool, 'posix', pair.a.dir]);
    assert.equal(got.code, 0, got.out);

    t.diagnostic(`${assertSameOutcomes(expected.out, got.out)} outcomes`);
  });

  test('the other server has the same tree afterwards', async () => {
    await pair.a.request('close');
    await pair.b.request('close');
    const compared = await run(tool, ['compare', pair.a.dir, pair.b.dir]);
    assert.equal(compared.code, 0, compared.out);
  });
});
