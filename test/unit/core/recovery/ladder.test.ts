/** Tests the recovery ladder: what follows when the same check fails again and again. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  climb,
  followLadder,
  type LadderLimit,
  noLadder,
  tryRepair,
} from '../../../../src/core/recovery/ladder.ts';

const minute = 60_000;
const free: LadderLimit = { maxloop: 3, loopIntervalMs: 0, mayReboot: false };

/** A module whose checks fail. Each failure returns the action that follows; the module then becomes Ready again. */
class Failing {
  readonly limit: LadderLimit;
  nowMs = 0;
  #tries = { ladder: noLadder, loops: [] as readonly number[] };

  constructor(limit: Partial<LadderLimit> = {}) {
    this.limit = { ...free, ...limit };
    this.pass(0);
  }

  /** The module stays Ready for this long. */
  pass(ms: number): this {
    this.#follow(true);
    this.nowMs += ms;
    this.#follow(true);
    return this;
  }

  fail(check: string, action: string, canRepair = false): string {
    const by = `${check}: no answer`;
    const repaired = canRepair ? tryRepair(this.#tries.ladder, by, this.nowMs) : null;
    if (repaired !== null) {
      this.#tries = { ...this.#tries, ladder: repaired };
      return 'repair';
    }
    const climbed = climb(this.#tries, { action, by }, this.limit, this.nowMs);
    this.#tries = climbed;
    this.#follow(false);
    this.pass(minute);
    return climbed.action;
  }

  #follow(isReady: boolean): void {
    const ladder = followLadder(this.#tries.ladder, isReady, this.nowMs);
    this.#tries = { ...this.#tries, ladder };
  }
}

describe('core/ladder', () => {
  const times = (count: number, act: () => string): string =>
    Array.from({ length: count }, act).join(' ');

  it('takes the next step whenever the last one did not help', () => {
    const module = new Failing({ mayReboot: true });
    const steps = times(5, () => module.fail('web', 'restart', true));
    assert.equal(steps, 'repair restart stopstart reboot reboot');
  });

  it('never reboots without permission', () => {
    const module = new Failing();
    assert.equal(
      times(4, () => module.fail('web', 'restart')),
      'restart stopstart stopstart stopstart',
    );
    assert.equal(module.fail('disk', 'reboot'), 'stopstart');
  });

  it('begins with the action of the check', () => {
    const module = new Failing({ mayReboot: true });
    assert.equal(
      times(2, () => module.fail('web', 'stopstart')),
      'stopstart reboot',
    );
    assert.equal(module.fail('disk', 'reboot'), 'reboot');
  });

  it('begins again once the module was Ready for ten minutes, and not before', () => {
    const module = new Failing();
    module.fail('web', 'restart');
    assert.equal(module.pass(8 * minute).fail('web', 'restart'), 'stopstart');
    assert.equal(module.pass(9 * minute).fail('web', 'restart'), 'restart');
    assert.equal(module.pass(10 * minute).fail('web', 'restart', true), 'repair');
  });

  it('keeps a ladder for each check', () => {
    const module = new Failing();
    assert.equal(module.fail('web', 'restart'), 'restart');
    assert.equal(module.fail('api', 'restart'), 'restart');
    assert.equal(module.fail('web', 'restart'), 'stopstart');
  });

  it('leaves other actions as they are', () => {
    const module = new Failing({ mayReboot: true });
    for (const action of ['stop', 'wait', 'swap']) {
      assert.equal(
        times(3, () => module.fail(action, action)),
        `${action} ${action} ${action}`,
      );
    }
  });

  it('stops above maxloop, or reboots if it may', () => {
    const limit = { maxloop: 2, loopIntervalMs: 60 * minute };
    const stops = new Failing(limit);
    assert.equal(
      times(3, () => stops.fail('web', 'restart')),
      'restart stopstart stop',
    );
    const reboots = new Failing({ ...limit, mayReboot: true });
    const steps = ['a', 'b', 'c'].map((check) => reboots.fail(check, 'restart'));
    assert.deepEqual(steps, ['restart', 'restart', 'reboot']);
    assert.equal(reboots.fail('d', 'stop'), 'stop', 'a stop never becomes a reboot');
  });

  it('never counts or replaces `wait`, which ends by itself', () => {
    const module = new Failing({ maxloop: 1, loopIntervalMs: 24 * 60 * minute, mayReboot: true });
    assert.equal(
      times(4, () => module.fail('gw', 'wait')),
      'wait wait wait wait',
    );
    assert.equal(module.fail('web', 'restart'), 'restart');
    assert.equal(module.fail('gw', 'wait'), 'wait');
  });

  it('does not count repairs, which do not interrupt the application', () => {
    const module = new Failing({ maxloop: 1, loopIntervalMs: 24 * 60 * minute });
    for (let round = 0; round < 5; round += 1) {
      assert.equal(module.pass(10 * minute).fail('web', 'restart', true), 'repair');
    }
    assert.equal(module.fail('web', 'restart', true), 'restart');
  });
});
