/** Tests a chmod or chown that leaves a file as it is, which needs no record of its own. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chmod, chown, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { Duo, type DuoOptions } from '../../support/replica/duo.ts';
import { cannotRun, Ground, until } from '../../support/replica/pair.ts';

describe('the same owner and mode', { skip: cannotRun, timeout: 120_000 }, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  async function withFile<T>(options: DuoOptions, work: (duo: Duo, path: string) => Promise<T>) {
    const duo = await Duo.start(ground, { ...options, open: { ack: 'strict' } });
    try {
      const path = join(duo.prim.seen, 'file');
      await writeFile(path, 'text', { mode: 0o600 });
      return await work(duo, path);
    } finally {
      await duo.end();
    }
  }

  test('only what may change the other copy is sent', () =>
    withFile({}, async (duo, path) => {
      const recordsOf = async (call: () => Promise<void>) => {
        const { last } = await duo.prim.status();
        await call();
        return (await duo.prim.status()).last - last;
      };
      assert.equal(await recordsOf(() => chmod(path, 0o600)), 0);
      assert.equal(await recordsOf(() => chown(path, 0, 0)), 0);
      assert.equal(await recordsOf(() => chown(path, 0, 1)), 1);
      assert.equal(await recordsOf(() => chown(path, 1, 1)), 1);
      assert.equal(await recordsOf(() => chmod(path, 0o4700)), 1);
      assert.equal(await recordsOf(() => chown(path, 1, 1)), 1, 'it clears set-user-id');
      const root = duo.prim.seen;
      const { mode } = await stat(root);
      assert.equal(await recordsOf(() => chmod(root, mode)), 1, 'the roots may differ');
      await duo.settled();
      await duo.assertEqual();
    }));

  test('a chown to the same owner removes the capabilities from both copies', () =>
    withFile({}, async (duo, path) => {
      const netRaw = '0x0100000200200000000000000000000000000000';
      const attributes = () =>
        execFileSync('getfattr', ['--absolute-names', '-m-', path]).toString();
      execFileSync('setfattr', ['-n', 'security.capability', '-v', netRaw, path]);
      assert.match(attributes(), /security\.capability/);
      await chown(path, 0, 0);
      assert.doesNotMatch(attributes(), /security\.capability/);
      await duo.settled();
      await duo.assertEqual();
    }));

  /** Returns whether the repetition of a chmod that the peer lacks is confirmed without the peer. */
  async function confirmsRepetition(duo: Duo, path: string): Promise<boolean> {
    await duo.second.pause();
    const first = chmod(path, 0o640).then(
      () => true,
      () => true,
    );
    await until('the first call has ended', async () => {
      await duo.prim.request('giveup', { ms: 1 });
      return Promise.race([first, delay(10, false)]);
    });
    const second = chmod(path, 0o640).then(() => duo.second.standsStill);
    await Promise.race([second, delay(1000)]);
    duo.second.goOn();
    return second;
  }

  test('it waits for the change that it repeats', async () => {
    assert.equal(await withFile({}, confirmsRepetition), false);
  });

  test('a primary that does not wait is caught', async () => {
    assert.equal(await withFile({ fault: 'ack_without_peer' }, confirmsRepetition), true);
  });
});
