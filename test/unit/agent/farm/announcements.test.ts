/**
 * Tests when a farm announces its addresses to its neighbours: in rounds, when links are down, and
 * with arpreroute.
 */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { FarmAnnouncing } from '../../../../src/agent/farm/announcements.ts';

class World {
  nowMs = 0;
  saidMs: number[] = [];
  isUp = true;
  isSpeaker = true;
  refusal = '';
  readonly records: string[] = [];
  readonly announcing: FarmAnnouncing;
  readonly #t: TestContext;

  constructor(t: TestContext, pace: { reroute?: boolean; elapseMs?: number } = {}) {
    t.mock.timers.enable({ apis: ['setTimeout'] });
    this.#t = t;
    const { reroute = false, elapseMs = 1_200_000 } = pace;
    this.announcing = new FarmAnnouncing(
      [{ arpreroute: reroute, arpIntervalMs: 60_000, arpElapseMs: elapseMs }],
      {
        isUp: () => this.isUp,
        isSpeaker: () => this.isSpeaker,
        announce: () => {
          if (this.refusal !== '') throw new Error(this.refusal);
          this.saidMs.push(this.nowMs);
        },
        record: (text) => void this.records.push(text),
      },
    );
  }

  pass(ms: number): void {
    for (let left = ms; left > 0; left -= 100) {
      this.nowMs += 100;
      this.#t.mock.timers.tick(100);
    }
  }
}

describe('the announcements of a farm', () => {
  it('are a round of three, and end with the farm', (t) => {
    const world = new World(t);
    world.announcing.tell();
    world.pass(10_000);
    assert.equal(world.saidMs.length, 3);
    world.announcing.tell();
    world.pass(100);
    world.announcing.stop();
    world.pass(10_000);
    assert.equal(world.saidMs.length, 4);
  });

  it('wait for a link that is down, and for the servers to have found each other by it', (t) => {
    const world = new World(t);
    world.isUp = false;
    world.announcing.tell();
    world.pass(10_000);
    assert.deepEqual(world.saidMs, []);
    world.isUp = true;
    world.pass(1900);
    assert.deepEqual(world.saidMs, []);
    world.pass(10_000);
    assert.equal(world.saidMs.length, 3);
  });

  it('are left to the server that speaks by then', (t) => {
    const world = new World(t);
    world.isUp = false;
    world.announcing.tell();
    world.pass(3000);
    world.isUp = true;
    world.isSpeaker = false;
    world.pass(10_000);
    assert.deepEqual(world.saidMs, []);
  });

  it('are made up for when the kernel refused them all, which is recorded once', (t) => {
    const world = new World(t);
    world.refusal = 'ENOBUFS';
    world.announcing.tell();
    world.pass(20_000);
    assert.deepEqual(world.records, ['the virtual IP is not announced yet: ENOBUFS']);
    world.refusal = '';
    world.pass(10_000);
    assert.ok(world.saidMs.length >= 1 && world.saidMs.length <= 3, `${world.saidMs.length}`);
    world.pass(10_000);
    assert.ok(world.saidMs.length <= 3, `${world.saidMs.length}`);
  });

  it('are repeated by arpreroute, by one server, as long as it says', (t) => {
    const world = new World(t, { reroute: true, elapseMs: 180_000 });
    world.announcing.begin();
    world.pass(60_000);
    assert.deepEqual(world.saidMs, [60_000]);
    world.isSpeaker = false;
    world.pass(60_000);
    assert.equal(world.saidMs.length, 1);
    world.isSpeaker = true;
    world.pass(600_000);
    assert.deepEqual(world.saidMs, [60_000, 180_000]);
  });

  it('are not repeated without it', (t) => {
    const world = new World(t);
    world.announcing.begin();
    world.pass(600_000);
    assert.deepEqual(world.saidMs, []);
  });
});
