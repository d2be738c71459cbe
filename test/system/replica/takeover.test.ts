/** Tests that everything a secondary has when it becomes primary is on its disk from then on. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { Duo } from '../../support/replica/duo.ts';
import { cannotRun, Ground, until } from '../../support/replica/pair.ts';

const hashOf = (path: string): string =>
  createHash('sha256').update(readFileSync(path)).digest('hex');

describe('a takeover', { skip: cannotRun }, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  for (const way of ['takeOver', 'promote'] as const) {
    test(`what nobody had synced outlives the power of the new primary (${way})`, async () => {
      const duo = await Duo.start(ground, { disksMib: [64, 64] });
      try {
        // The secondary has applied these changes, but they are only in its page cache, because
        // nothing has synced them.
        await duo.sh(
          duo.prim,
          'mkdir sub; head -c 3000000 /dev/urandom >sub/new; echo a >>sub/log',
        );
        await duo.settled();
        const hash = hashOf(join(duo.prim.seen, 'sub/new'));
        await duo.crash(duo.prim);
        await duo[way]();
        await duo.crash(duo.prim, 'pull');
        assert.equal(hashOf(join(duo.prim.seen, 'sub/new')), hash);
        assert.equal(readFileSync(join(duo.prim.seen, 'sub/log'), 'utf8'), 'a\n');
      } finally {
        await duo.end();
      }
    });
  }

  test('neither a primary nor a secondary whose last checkpoint fails is promoted', async () => {
    const duo = await Duo.start(ground, { disksMib: [64, 64] });
    try {
      await assert.rejects(duo.openPrim({}, 'promote'), /only a secondary can be promoted/);
      await duo.sh(duo.prim, 'echo a >log');
      await duo.settled();
      await duo.crash(duo.prim);
      await duo.disk(duo.second).pull();
      await assert.rejects(duo.promote(), /the last checkpoint/);
      assert.equal((await duo.prim.status()).role, 'none');
    } finally {
      await duo.end();
    }
  });

  test('a comparison gives way, and none that was interrupted ends as equal', async () => {
    const duo = await Duo.start(ground);
    try {
      const { prim } = duo;
      // A comparison of this many holes takes far longer than the test.
      await duo.sh(prim, 'for n in $(seq 20); do truncate -s 1T holes$n; done; sync .');
      const compare = async (): Promise<void> => {
        await prim.request('verify');
        await until('it compares', async () => (await prim.status()).all['verify_bytes'] !== '0');
      };
      await compare();
      await duo.second.request('close');
      await duo.heard(prim, 'verified', { error: String(constants.errno.ECONNRESET) });
      await duo.openSecond();
      await duo.inSync();

      await compare();
      await duo.sh(prim, 'echo last >last; sync last');
      await duo.crash(prim);
      await duo.takeOver();
      assert.equal(await duo.sh(duo.prim, 'cat last'), 'last\n');
      const ends = prim.events.filter(({ name }) => name === 'verified');
      assert.ok(ends.every(({ values }) => values['error'] !== '0'));
    } finally {
      await duo.end();
    }
  });
});
