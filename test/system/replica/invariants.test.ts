/** Plants bugs that break the invariants of the secondary. Its copy must fail, and the application must notice nothing. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { invariantErrno } from '../../../src/agent/mirror/engine/events.ts';
import { Duo } from '../../support/replica/duo.ts';
import { cannotRun, Ground } from '../../support/replica/pair.ts';

/** Each bug, with the place that must catch it. */
const bugs = {
  ack_before_durable: 'acknowledgement',
  journal_skips_record: 'journal',
  reorder_apply: 'order of records',
  checkpoint_ahead: 'checkpoint',
};

describe('a broken invariant', { skip: cannotRun }, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  for (const [fault, call] of Object.entries(bugs)) {
    test(`${fault} ends the secondary's copy, and the primary serves on`, async (t) => {
      const duo = await Duo.start(ground, { fault });
      t.after(() => duo.end());
      const { prim, second } = duo;
      const { worker } = await prim.status();
      const write = 'dd if=/dev/urandom of=log bs=100 count=200 status=none';
      await duo.sh(prim, `${write}; ${write} oflag=dsync`);
      await duo.heard(second, 'local_failed', { errno: String(invariantErrno), call });
      assert.match(readFileSync(second.log, 'utf8'), /internal error at \S+: expected /);

      assert.equal(await duo.sh(prim, 'echo later >log; sync log; cat log'), 'later\n');
      assert.equal((await prim.status()).worker, worker);
      assert.equal(await duo.figure(prim, 'own_failed'), 0);

      await duo.crash(second);
      await second.launch();
      await assert.rejects(duo.pair.openPrim({ epoch: 9 }, second), /failed/);

      // Without the bug, a restart is enough to make the copy whole again.
      await duo.crash(second);
      await second.launch([], null);
      await duo.openSecond();
      await duo.inSync();
      await duo.settled();
      await duo.assertEqual();
    });
  }
});
