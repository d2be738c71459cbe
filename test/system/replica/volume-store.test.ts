/** With `ack="strict"`, the store of a volume is treated as with `ack="fsync"`, and other directories are not. */
import assert from 'node:assert/strict';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { within } from '../../../src/system/time-limit.ts';
import { Duo } from '../../support/replica/duo.ts';
import { cannotRun, Ground } from '../../support/replica/pair.ts';

describe('a strict mirror with a volume', { skip: cannotRun, timeout: 120_000 }, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  /** Returns the call that waits for a suspended secondary. `reserved` has a bit for each store. */
  async function waitingCall(reserved: number, patienceMs: number): Promise<string> {
    const duo = await Duo.start(ground, { open: { ack: 'strict', reserved, sendtimeout: 60_000 } });
    try {
      const file = await open(join(duo.prim.seen, 'file'), 'w');
      await duo.second.pause();
      const written = file.write('text');
      const synced = written.then(() => file.sync()).then(() => 'none');
      const hasWritten = await within(patienceMs, written, () => null);
      const waiting = hasWritten === null ? 'write' : await within(500, synced, () => 'fsync');
      duo.second.goOn();
      await synced;
      await file.close();
      return waiting;
    } finally {
      await duo.end();
    }
  }

  test('in a store, only a sync waits for the secondary', async () =>
    assert.equal(await waitingCall(0b01, 10_000), 'fsync'));

  test('in a directory beside a store, each write waits', async () =>
    assert.equal(await waitingCall(0b10, 500), 'write'));
});
