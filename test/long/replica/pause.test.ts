/** Tests that a secondary's files stand still during a pause, and that the engine ends it without anybody's help. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { after, before, describe, type TestContext, test } from 'node:test';
import { Duo } from '../../support/replica/duo.ts';
import { cannotRun, Ground, type Options, until } from '../../support/replica/pair.ts';

describe('a pause', { skip: cannotRun }, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  /** Returns a pair whose secondary has acknowledged a change that it holds back. */
  async function paused(t: TestContext, values: Options = {}) {
    const duo = await Duo.start(ground, { open: { journal: 64 * 2 ** 20 } });
    const [user, owner] = [spawn('cat'), spawn('cat')] as const;
    t.after(async () => {
      for (const child of [user, owner]) child.kill();
      await duo.end();
    });
    const { second } = duo;
    const state = async () => (await second.status()).all['pause'];
    const request = { pid: user.pid ?? 0, owner: owner.pid ?? 0, backlog: 2 ** 35, ms: 120_000 };
    await duo.sh(duo.prim, 'echo before >file; sync file');
    await second.request('pause', { ...request, ...values });
    await until('it pauses', async () => (await state()) === 'held');
    await duo.sh(duo.prim, 'echo during >file; sync file');
    assert.equal(await duo.sh(second, 'cat file'), 'before\n');
    const killed = () =>
      until('the user of the pause is killed', async () => user.signalCode === 'SIGKILL');
    const ends = async (reason: string): Promise<void> => {
      await killed();
      await until(`it ends with ${reason}`, async () => (await state()) === reason);
      await duo.inSync();
      await duo.settled();
      await duo.assertEqual();
    };
    return { duo, user, owner, request, killed, ends };
  }

  test('ends with its user, and the next one after its time', async (t) => {
    const { duo, user, request, ends } = await paused(t);
    await assert.rejects(duo.second.request('pause', request), /it pauses already/);
    await assert.rejects(duo.prim.request('pause', request), /only a secondary/);
    await assert.rejects(duo.second.request('pause', { ...request, ms: 'x' }), /positive numbers/);
    user.kill('SIGKILL');
    await ends('exit');
    await duo.second.request('pause', { ...request, pid: request.owner, ms: 1 });
    await ends('timeout');
  });

  test('ends with its owner', async (t) => {
    const { owner, ends } = await paused(t);
    owner.kill('SIGKILL');
    await ends('exit');
  });

  test('ends at a takeover, which has what was held back', async (t) => {
    const { duo, killed } = await paused(t);
    await duo.crash(duo.prim);
    await Promise.all([killed(), duo.takeOver()]);
    assert.equal(await duo.sh(duo.prim, 'cat file'), 'during\n');
  });

  test('ends at its backlog', async (t) => {
    const { duo, ends } = await paused(t, { backlog: 2 ** 20 });
    await duo.sh(duo.prim, 'head -c 2M /dev/urandom >large; sync large');
    await ends('journal');
  });

  test('ends before the journal is full', async (t) => {
    const { duo, ends } = await paused(t);
    await duo.sh(duo.prim, 'head -c 40M /dev/urandom >large; sync large');
    await ends('journal');
    assert.equal(await duo.figure(duo.second, 'journal_full'), 0);
  });

  test('ends at a resync', async (t) => {
    const { duo, ends } = await paused(t);
    await duo.crash(duo.prim);
    await duo.primReturns();
    await ends('resync');
  });

  test('ends when the copy has to catch up', async (t) => {
    const { duo, ends } = await paused(t);
    await duo.second.request('cut', { ms: 600_000 });
    await until('the peer is lost', async () => (await duo.prim.status()).peer !== 'connected');
    await duo.alone();
    await duo.sh(duo.prim, 'echo alone >file; sync file');
    await duo.second.request('cut', { ms: 0 });
    await ends('resync');
  });
});
