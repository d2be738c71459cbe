/**
 * Tests conditions that must neither change the primary nor make it give up the secondary, with the
 * default profile: both servers are overloaded, or a network loses every tenth frame. Each lasts
 * HOLDFAST_SOAK_MINUTES (`npm run soak -- MINUTES --calm`), or 20 s by default.
 */
import assert from 'node:assert/strict';
import { after, before, beforeEach, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { Pair, type Writer } from '../../support/lab/pair-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';

const lastsMs = 60_000 * Number(process.env['HOLDFAST_SOAK_MINUTES'] ?? 1 / 3);
const lossPercent = 10;
/** Starts on each server: 8 busy processes, 4 that sync, and 2 that fill memory. */
const stress = ['stress-ng', '--quiet', '--cpu', '8', '--io', '4', '--vm', '2'];

describe('a mirror under load', { skip, timeout: 3 * lastsMs + 300_000 }, () => {
  let pair: Pair;
  let writer: Writer;

  before(async () => {
    pair = await Pair.up({
      lans: 2,
      // Restores the default timeouts, because those of the fixture are shorter.
      edit: (xml) => xml.replace(' sendtimeout="3s" locktimeout="2s"', ''),
    });
    await pair.ready();
    writer = await pair.writer(pair.a);
  });
  after(async () => pair?.down());
  beforeEach(() => pair.settled());

  /** Returns everything that a takeover, or the loss of the secondary, would change permanently. */
  async function agreed(): Promise<unknown> {
    const [one, two] = await Promise.all([pair.status(pair.a), pair.status(pair.b)]);
    return {
      states: [one.state, two.state],
      records: [one.pair?.record, two.pair?.record],
      loops: [one.loopCount, two.loopCount],
    };
  }

  /**
   * Only the state afterwards is checked, because every change leads to a new epoch, which stays in
   * the record.
   */
  async function unmoved(what: string, disturb: () => Promise<void>): Promise<void> {
    const earlier = await agreed();
    const count = writer.last();
    const load = await pair.lab.load({
      kind: 'udp',
      server: pair.lab.vip(1),
      port: 1053,
      count: 5,
      intervalMs: 50,
      timeoutMs: 50,
    });
    await disturb();
    const { longestGapUs, doubles, moves } = await load.stop();
    const writes = writer.last() - count;
    await pair.settled();
    const told = await Promise.all([pair.story(pair.a), pair.story(pair.b)]);
    assert.deepEqual(await agreed(), earlier, told.join('\n'));
    assert.deepEqual({ doubles, moves }, { doubles: 0, moves: 0 });
    const look = async (): Promise<true | null> => (writer.last() > count ? true : null);
    await eventually('a write more to be acknowledged', look);
    console.log(
      `${what} for ${lastsMs / 1000} s: ${writes} writes acknowledged, ` +
        `${Math.round(longestGapUs / 1000)} ms at most without an answer`,
    );
  }

  test('both servers have much more to do than they can', async () => {
    await unmoved('overload', async () => {
      const argv = [...stress, '--timeout', `${Math.ceil(lastsMs / 1000)}s`];
      const runs = await Promise.all([pair.a.spawn(argv), pair.b.spawn(argv)]);
      assert.deepEqual(await Promise.all(runs.map(({ ended }) => ended)), [0, 0]);
    });
  });

  test(`the network of the changes loses ${lossPercent} % of the frames`, async (t) => {
    t.after(() => pair.lab.heal());
    await unmoved('loss', async () => {
      await pair.lab.loss(pair.a.name, lossPercent, { lan: 0 });
      await delay(lastsMs);
      await pair.lab.heal();
    });
  });
});
