/**
 * Tests failures of the primary, of the distant copy during a resync, and of a whole site. The copy
 * must become equal again, and the effort must correspond to the amount of changes.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import {
  copyInTheMiddle,
  copyTree,
  marksAreAllThatIsLeft,
  slowly,
  stoppedMeanwhile,
  withDistant,
} from '../../support/replica/distant-scenarios.ts';
import { cannotRun, Ground, until } from '../../support/replica/pair.ts';
import { bytesRead, closedAndEqual, fill, mib, quarantined } from '../../support/replica/rows.ts';

const treeMib = 32;
const disksMib = [256, 256] as const;

describe('a distant copy and the death of somebody', { skip: cannotRun, timeout: 600_000 }, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  test('the worker of the primary dies under load: what its marks name is compared', async (t) => {
    await withDistant(ground, {}, async (duo, copy) => {
      await fill(join(duo.prim.seen, 'tree'), treeMib);
      await copy.inSync();
      await duo.primAgain();
      await copy.inSync();
      const first = duo.prim.events.length;
      await duo.begin(401);
      await delay(300);
      await duo.prim.kill('worker');
      await delay(300);
      await duo.prim.kill('worker');
      await delay(200);
      await duo.round?.stop();
      await copy.inSync();
      const { worker } = await duo.prim.status();
      const [read, sent] = [bytesRead(worker), copy.stated(first)];
      t.diagnostic(`${read} bytes read, ${sent} stated, of ${treeMib} MiB`);
      assert.ok(read < (treeMib / 2) * mib, `${read} bytes were read`);
      assert.ok(sent < (treeMib / 4) * mib, `${sent} bytes were sent`);
      await duo.finish();
      await closedAndEqual(duo);
    });
  });

  test('the worker of the primary dies while the copy is away', async () => {
    await withDistant(ground, { open: { marks: 64 } }, async (duo, copy) => {
      await marksAreAllThatIsLeft(duo, copy);
      await closedAndEqual(duo);
    });
  });

  test('the primary loses its power and comes back as the primary', async () => {
    await withDistant(ground, { disksMib }, async (duo, copy) => {
      await duo.sh(duo.prim, 'for i in $(seq 40); do echo text$i >f$i; sync f$i .; done');
      await duo.begin(402);
      await delay(300);
      await duo.sh(duo.prim, 'for i in $(seq 200); do echo more >g$i; done; echo x >>f1');
      await duo.sh(duo.prim, 'echo last >f40; sync f40 .');
      await duo.crash(duo.prim, 'pull');
      await duo.primReturns();
      await duo.inSync();
      await duo.settled();
      await duo.assertEqual();
      await copy.isEqual();
      const all = await duo.sh(copy.side, 'for i in $(seq 39); do head -n 1 f$i; done; cat f40');
      const wanted = Array.from({ length: 39 }, (_, i) => `text${i + 1}\n`).join('');
      assert.equal(all, `${wanted}last\n`);
      await closedAndEqual(duo);
    });
  });

  test('the primary stops in order while the copy lacks something: that is noted', async (t) => {
    await withDistant(ground, {}, async (duo, copy) => {
      const said = duo.prim.events.length;
      const cost = await stoppedMeanwhile(duo, copy, treeMib);
      t.diagnostic(JSON.stringify(cost));
      assert.ok(cost.diverted > 0, 'nothing left the ring');
      await copy.heard('resync', { state: 'done', kind: 'dirty' }, said);
      assert.ok(cost.sent <= 1.25 * cost.changed, `${cost.sent} sent for ${cost.changed}`);
      assert.ok(cost.read <= 1.25 * cost.changed, `${cost.read} read for ${cost.changed}`);
      await closedAndEqual(duo);
    });
  });

  test('the same, and then its worker dies: what was noted is not lost', async (t) => {
    await withDistant(ground, {}, async (duo, copy) => {
      const cost = await stoppedMeanwhile(duo, copy, treeMib, true);
      t.diagnostic(JSON.stringify(cost));
      await closedAndEqual(duo);
    });
  });

  test('the primary stops in order while the copy stands still: it does not wait', async () => {
    await withDistant(ground, {}, async (duo, copy) => {
      await duo.sh(duo.prim, 'echo before >before');
      await copy.inSync();
      await copy.side.pause();
      await duo.sh(duo.prim, 'echo one >one; sync one; head -c 300k /dev/urandom >two');
      await duo.prim.request('close');
      assert.ok(copy.side.standsStill);
      await duo.openPrim();
      await duo.inSync();
      await duo.sh(duo.prim, 'echo three >three; sync three');
      copy.side.goOn();
      await copy.isEqual();
      await closedAndEqual(duo);
    });
  });

  test('the second takes over: the copy is compared, not copied', async (t) => {
    await withDistant(ground, {}, async (duo, copy) => {
      await fill(join(duo.prim.seen, 'tree'), treeMib);
      await copy.inSync();
      await duo.begin(403);
      await delay(300);
      await duo.crash(duo.prim);
      const first = duo.second.events.length;
      await duo.takeOver();
      await duo.check(duo.prim, 'fsync');
      await duo.begin(404);
      await copy.inSync();
      await copy.heard('resync', { state: 'started', kind: 'compare' }, first);
      const sent = copy.stated(first);
      t.diagnostic(`${sent} bytes stated of ${treeMib} MiB`);
      assert.ok(sent < (treeMib / 4) * mib, `${sent} bytes were stated`);
      await duo.secondReturns();
      await duo.inSync();
      await duo.finish();
      const again = duo.second.events.length;
      await duo.switchOver();
      await duo.begin(405);
      await copy.inSync();
      const back = copy.stated(again);
      t.diagnostic(`${back} bytes when the first is the primary again`);
      assert.ok(back < (treeMib / 4) * mib, `${back} bytes were stated`);
      await delay(200);
      await duo.finish();
      await closedAndEqual(duo);
    });
  });

  for (const how of ['kill', 'pull'] as const) {
    test(`it dies in the middle of a resync (${how}), which goes on where it was`, async (t) => {
      await withDistant(ground, { open: slowly, distantMib: 256 }, async (duo, copy) => {
        await copyInTheMiddle(duo, copy, 0.6);
        await copy.crash(how);
        const sent = await copy.figure('sent');
        await copy.returns();
        await copy.isEqual();
        const more = (await copy.figure('sent')) - sent;
        t.diagnostic(`${more} bytes sent after it came back`);
        assert.ok(more < 0.8 * copyTree * mib, `${more} bytes sent again`);
        await closedAndEqual(duo);
      });
    });
  }

  test('the primary dies in the middle of a resync of it', async () => {
    await withDistant(ground, { open: slowly }, async (duo, copy) => {
      await copyInTheMiddle(duo, copy, 0.4);
      await duo.crash(duo.prim);
      await duo.primReturns({ resyncrate: 0 });
      await duo.inSync();
      await copy.isEqual();
      await closedAndEqual(duo);
    });
  });

  test('made primary by force, it is a fork, until it is discarded', async () => {
    await withDistant(ground, {}, async (duo, copy) => {
      await duo.begin(406);
      await delay(300);
      await duo.finish();
      await duo.sh(duo.prim, 'echo both >both; sync both');
      await copy.inSync();
      await copy.close();
      await duo.sh(duo.prim, 'echo here >here; echo here >>both; sync here both');
      // The distant site assumes that it is the only one left.
      await duo.openForced(copy.side);
      await duo.sh(copy.side, 'echo there >there; echo there >>both; sync there both');
      await copy.close();
      await duo.primAgain();
      const said = duo.prim.events.length;
      const there = await duo.copy(copy.side);
      await copy.open();
      await copy.heard('peer', { state: 'refused', reason: 'fork' }, said);
      await duo.sh(duo.prim, 'echo on >on; sync on');
      await duo.settled();
      await delay(1500); // further attempts must be refused as well
      await duo.assertEqual();
      await duo.assertEqual(there, copy.side.seen);
      await copy.close();
      await copy.open({ discard: 1 });
      await copy.isEqual();
      const kept = (await quarantined(copy.side)).map(({ path }) => path.replace(/^\//, ''));
      assert.ok(kept.includes('there') && kept.includes('both'), kept.join());
      await closedAndEqual(duo);
    });
  });

  test('made primary by force in the middle of a resync, it is what it was before', async () => {
    await withDistant(ground, { open: slowly }, async (duo, copy) => {
      const old = await copyInTheMiddle(duo, copy, 0.3);
      await copy.close();
      await duo.crash(duo.prim);
      await duo.crash(duo.second);
      await duo.openForced(copy.side);
      await duo.assertEqual(old, copy.side.seen);
    });
  });

  test('both servers gone, it is the primary: one that comes back is made equal', async (t) => {
    await withDistant(ground, {}, async (duo, copy) => {
      await fill(join(duo.prim.seen, 'tree'), treeMib);
      await duo.begin(407);
      await delay(200);
      await duo.finish();
      await copy.inSync();
      await duo.sh(duo.prim, 'echo here >here; sync here');
      const first = duo.prim;
      await Promise.all([duo.crash(first), duo.crash(duo.second)]);
      await copy.close();
      await duo.openForced(copy.side, { peer: duo.pair.address });
      await duo.sh(copy.side, 'echo there >there; sync there');
      const here = await duo.copy(first);
      await first.launch();
      await duo.openCopy(first, {});
      // Its data belongs to a different stream of changes, so it is unknown which of them the copy
      // never received.
      await duo.heard(copy.side, 'peer', { state: 'refused' });
      await delay(1500);
      await duo.assertEqual(here, first.seen);
      await first.request('close');
      const sent = await duo.figure(copy.side, 'bytes_sent');
      await duo.openCopy(first, { fullsync: 1 });
      await until('the first server is in sync', async () => {
        const { all, last } = await copy.side.status();
        const there = await first.status();
        return all['insync'] === '1' && there.all['state'] === 'in_sync' && there.applied === last;
      });
      const more = (await duo.figure(copy.side, 'bytes_sent')) - sent;
      t.diagnostic(`${more} bytes sent of ${treeMib} MiB`);
      assert.ok(more < (treeMib / 4) * mib, `${more} bytes were sent`);
      await duo.assertEqual(copy.side.seen, first.seen);
    });
  });

  test('a copy that comes new to a mirror gets everything, while the application writes', async () => {
    await withDistant(ground, {}, async (duo, copy) => {
      await fill(join(duo.prim.seen, 'tree'), 12);
      await duo.begin(408);
      await copy.inSync();
      await copy.close();
      await copy.open({ fullsync: 1 });
      await delay(200);
      await duo.finish();
      await closedAndEqual(duo);
    });
  });
});
