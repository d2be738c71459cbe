/** Tests engines whose disk, with the data and the state folder, was restored from a snapshot block by block. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Duo } from '../../support/replica/duo.ts';
import { cannotRun, Ground, type Side, until } from '../../support/replica/pair.ts';
import { mib, withDuo } from '../../support/replica/rows.ts';
import { watermarksIn } from '../../support/replica/watermarks.ts';

const options = { disksMib: [96, 96], open: { ring: 4 * mib, journal: 16 * mib } } as const;

const write = (duo: Duo, text: string) =>
  duo.sh(duo.prim, `printf ${text} >orders; printf x >${text}; sync orders ${text}`);
const orders = (side: Side) => readFile(join(side.seen, 'orders'), 'utf8');
const watermarksOf = (side: Side) => watermarksIn(side.space.seen(side.state));

/** Takes a snapshot between two writes, cuts the power of both servers, and restores it. */
async function goBack(duo: Duo, side: Side, isStopped = false): Promise<void> {
  await write(duo, 'old');
  // After this, no mark covers the file.
  await duo.primAgain();
  if (isStopped) await side.request('close');
  await duo.disk(side).snapshot();
  if (isStopped) await (side === duo.prim ? duo.openPrim() : duo.openSecond());
  await write(duo, 'new');
  await duo.settled();
  for (const copy of duo.distant) await copy.isEqual();
  const { last } = await duo.prim.status();
  await until('the watermarks have arrived', async () =>
    duo.pair.sides.every((one) => watermarksOf(one).shared >= last),
  );
  for (const one of [duo.prim, duo.second]) await duo.crash(one, 'pull');
  await duo.disk(side).restore();
}

async function startsFirst(duo: Duo, side: Side): Promise<void> {
  if (side !== duo.prim) [duo.prim, duo.second] = [duo.second, duo.prim];
  await duo.primReturns();
  await duo.alone();
}

/** Starts the secondary, and checks that it keeps the newer data. */
async function meet(duo: Duo): Promise<void> {
  const from = duo.prim.events.length;
  await duo.secondReturns();
  await until('the copy is refused or brought back', async () => {
    const { all } = await duo.second.status();
    const isJoined = (await duo.figure(duo.prim, 'insync')) === 1;
    return all['replaying'] === '0' && (isJoined || Number(all['refusals']) > 0);
  });
  assert.equal(await orders(duo.second), 'new');
  await duo.heard(duo.prim, 'peer', { state: 'refused', reason: 'older' }, from);
}

async function bothHave(duo: Duo, text: string): Promise<void> {
  await duo.inSync();
  await duo.finish();
  assert.equal(await orders(duo.second), text);
}

describe('a server that was restored from a snapshot', {
  skip: cannotRun,
  timeout: 600_000,
}, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  for (const [role, state, kept] of [
    ['prim', 'running', 'new'],
    ['prim', 'stopped', 'since'],
    ['second', 'running', 'since'],
    ['second', 'stopped', 'new'],
  ] as const) {
    const choice = kept === 'new' ? 'newer' : 'restored';
    test(`a ${state} ${role} overwrites nothing, and the ${choice} copy can be kept`, () =>
      withDuo(ground, options, async (duo) => {
        const restored = duo[role];
        await goBack(duo, restored, state === 'stopped');
        await startsFirst(duo, restored);
        await meet(duo);
        // Neither more writes nor another loss of power end the conflict.
        await write(duo, 'since');
        for (const side of duo.pair.sides) await duo.crash(side, 'pull');
        await startsFirst(duo, restored);
        await meet(duo);

        await (kept === 'new' ? restored : duo.second).request('close');
        if (kept === 'new') await duo.takeOver();
        await duo.openSecond({ discard: 1 });
        await bothHave(duo, kept);
        await duo.switchOver();
      }));
  }

  for (const role of ['prim', 'second'] as const) {
    test(`a former ${role} that starts last gets everything that it has lost`, () =>
      withDuo(ground, options, async (duo) => {
        await goBack(duo, duo[role]);
        await startsFirst(duo, role === 'prim' ? duo.second : duo.prim);
        await duo.secondReturns();
        await bothHave(duo, 'new');
      }));

    test(`a former ${role} leaves a distant copy alone, which then follows the newer server`, () =>
      withDuo(ground, { ...options, distant: 1 }, async (duo) => {
        await goBack(duo, duo[role]);
        await startsFirst(duo, duo[role]);
        await write(duo, 'since');
        await duo.heard(duo.prim, 'peer', { reason: 'older', distant: '0' });
        for (const { side } of duo.distant) assert.equal(await orders(side), 'new');
        await duo.prim.request('close');
        await startsFirst(duo, duo.second);
        await duo.openSecond({ fullsync: 1 });
        await bothHave(duo, 'new');
      }));
  }

  test('a distant copy keeps what a primary wrote alone, until it is discarded', () =>
    withDuo(ground, { ...options, distant: 1 }, async (duo) => {
      const [copy] = duo.distant;
      assert.ok(copy !== undefined);
      await duo.second.request('close');
      await duo.alone();
      await write(duo, 'old');
      await duo.disk(duo.prim).snapshot();
      await write(duo, 'new');
      await copy.isEqual();
      const last = await copy.figure('last');
      await until(
        'the watermark has arrived',
        async () => watermarksOf(copy.side).received >= last,
      );
      await duo.crash(duo.prim, 'pull');
      await duo.disk(duo.prim).restore();
      await startsFirst(duo, duo.prim);
      await duo.heard(copy.side, 'peer', { reason: 'older' });
      // The secondary is older still. It follows, and is then no better as a primary.
      await duo.openSecond();
      await duo.inSync();
      await duo.switchOver();
      await duo.heard(duo.prim, 'peer', { reason: 'older', distant: '0' });
      assert.equal(await orders(copy.side), 'new');
      await copy.close();
      await copy.open({ discard: 1 });
      await bothHave(duo, 'old');
    }));

  test('a loss of power on both servers, in the middle of writes, is not taken for one', () =>
    withDuo(ground, { ...options, distant: 1 }, async (duo) => {
      for (const role of ['prim', 'second', 'second', 'prim'] as const) {
        const { last } = await duo.prim.status();
        await duo.begin(duo.epoch);
        await until('the watermarks rise', async () => watermarksOf(duo.second).shared > last + 50);
        await duo.second.request('cut', { ms: 60_000 });
        for (const side of [duo.prim, duo.second]) await duo.crash(side, 'pull');
        await startsFirst(duo, duo[role]);
        await duo.secondReturns();
        await duo.inSync();
        await duo.settled();
        await duo.assertEqual();
        for (const copy of duo.distant) await copy.isEqual();
      }
    }));

  test('planted bug: the primary is trusted, whatever the watermarks say', () =>
    withDuo(ground, { ...options, fault: 'source_by_mtime' }, async (duo) => {
      await goBack(duo, duo.second);
      await startsFirst(duo, duo.second);
      await assert.rejects(meet(duo), { actual: 'old', expected: 'new' });
    }));
});
