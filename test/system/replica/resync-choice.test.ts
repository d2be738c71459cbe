/**
 * Tests cases in which the operator has to decide or there was no copy before: forks, first copies,
 * and copies that were transported.
 */
import assert from 'node:assert/strict';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { Duo } from '../../support/replica/duo.ts';
import { cannotRun, Ground, run, tool, until } from '../../support/replica/pair.ts';
import { closedAndEqual, fill, mib, quarantined, withDuo } from '../../support/replica/rows.ts';
import { fork } from '../../support/replica/scenarios.ts';

const ring = 4 * mib;
const treeMib = 24;

describe('a copy that does not simply follow', { skip: cannotRun, timeout: 600_000 }, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  test('a fork is refused with figures, both stay as they are, one is discarded', async () => {
    await withDuo(ground, {}, async (duo) => {
      const { said, copies } = await fork(duo);
      for (const key of ['common', 'source_more', 'target_more']) {
        assert.ok(Number(said[key]) > 0, `${key} in ${JSON.stringify(said)}`);
      }
      // The secondary tries repeatedly, but the refusal is reported only once.
      const { events } = duo.second;
      const refusals = async () => Number((await duo.second.status()).all['refusals']);
      await until('a few refusals', async () => (await refusals()) > 2);
      const told = events.slice(events.findLastIndex(({ name }) => name === 'role') + 1);
      const states = told
        .filter(({ name }) => name === 'peer')
        .map(({ values }) => values['state']);
      assert.deepEqual(states, ['connected', 'refused']);
      await duo.second.request('close');
      await duo.openSecond({ discard: 1 });
      await duo.inSync();
      await duo.settled();
      await duo.assertEqual();
      await duo.assertEqual(copies.prim);
      const paths = (await quarantined(duo.second)).map(({ path }) => path.replace(/^\//, ''));
      assert.ok(paths.includes('own-a') && paths.includes('both'), paths.join());
      await closedAndEqual(duo);
    });
  });

  /** Prepares a primary without a peer, whose directory already contains a tree. */
  async function grown(duo: Duo): Promise<void> {
    await mkdir(duo.prim.seen, { recursive: true });
    const made = await run(tool, ['tree', duo.prim.seen, '--files', '1500', '--seed', '3']);
    assert.equal(made.code, 0, made.out);
    await fill(join(duo.prim.seen, 'tree'), treeMib);
  }

  test('an empty secondary gets a first copy while the application writes', async () => {
    const duo = await Duo.make(ground, { open: { ring } });
    try {
      await grown(duo);
      await duo.prim.launch();
      await duo.openPrim();
      await duo.alone();
      await duo.begin(41);
      await duo.secondReturns();
      await duo.inSync();
      const { kind } = await duo.heard(duo.prim, 'resync', { state: 'done' });
      assert.equal(kind, 'first_copy');
      await duo.finish();
      await closedAndEqual(duo);
    } finally {
      await duo.end();
    }
  });

  test('a transported copy: only differences are sent', async (t) => {
    const duo = await Duo.make(ground, { open: { ring } });
    try {
      await grown(duo);
      await run('cp', ['-a', duo.prim.seen, duo.second.seen]);
      await run('sh', ['-c', `echo foreign >'${duo.second.seen}/foreign'`]);
      await run('sh', ['-c', `echo changed >'${duo.prim.seen}/tree/f2'`]);
      await duo.prim.launch();
      await duo.openPrim();
      await duo.alone();
      await duo.secondReturns({ fullsync: 1 });
      await duo.inSync();
      const sent = await duo.figure(duo.prim, 'bytes_sent');
      t.diagnostic(`${sent} bytes sent`);
      assert.ok(sent < (treeMib / 2) * mib, `${sent} bytes sent`);
      await duo.settled();
      await duo.assertEqual();
      const kept = await quarantined(duo.second);
      assert.ok(
        kept.some(({ path, reason }) => path.endsWith('foreign') && reason === 'foreign'),
        JSON.stringify(kept),
      );
      await closedAndEqual(duo);
    } finally {
      await duo.end();
    }
  });

  test('fullsync: the target is killed while it adopts files', async () => {
    await withDuo(ground, {}, async (duo) => {
      await duo.sh(duo.prim, 'for n in $(seq 2000); do echo right >$n; done');
      await duo.settled();
      await duo.second.request('close');
      await duo.alone();
      await duo.sh(duo.second, 'for n in $(seq 2000); do echo wrong 1<>$n; done');
      await duo.openSecond({ fullsync: 1 });
      await until('a report', async () => (await duo.figure(duo.second, 'missing')) > 0);
      await duo.second.pause();
      await duo.crash(duo.second, 'kill');
      await duo.secondReturns();
      await duo.inSync();
      await duo.settled();
      await closedAndEqual(duo);
    });
  });

  test('fullsync: files that are dirty on the primary are reused, and need no room twice', async () => {
    await withDuo(ground, { disksMib: [64, 64], statesApart: true }, async (duo) => {
      await fill(join(duo.prim.seen, 'deep/tree'), 36);
      await duo.settled();
      await duo.second.request('close');
      await duo.alone();
      await duo.sh(duo.prim, 'for file in deep/tree/*; do echo changed 1<>$file; done');
      const sent = await duo.figure(duo.prim, 'bytes_sent');
      await duo.openSecond({ fullsync: 1 });
      await duo.inSync();
      const more = (await duo.figure(duo.prim, 'bytes_sent')) - sent;
      assert.ok(more < 9 * mib, `${more} bytes sent`);
      await closedAndEqual(duo);
    });
  });

  test('fullsync: a copy that follows is made anew from what it has', async () => {
    await withDuo(ground, { open: { ring } }, async (duo) => {
      await fill(join(duo.prim.seen, 'tree'), treeMib);
      await duo.settled();
      await duo.second.request('close');
      await duo.alone();
      await duo.begin(42);
      const sent = await duo.figure(duo.prim, 'bytes_sent');
      await duo.openSecond({ fullsync: 1 });
      await duo.inSync();
      await duo.finish();
      const more = (await duo.figure(duo.prim, 'bytes_sent')) - sent;
      assert.ok(more < (treeMib / 2) * mib, `${more} bytes sent`);
      await closedAndEqual(duo);
    });
  });
});
