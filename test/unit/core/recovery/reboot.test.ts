/** Tests the decisions about reboots with random sequences of trouble, and with a bug planted in each guard. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type RebootRules, rebootRules } from '../../../../src/core/recovery/reboot.ts';
import { Violation } from '../../../../src/sim/kit.ts';
import { RebootWorld } from '../../../support/core/reboot-world.ts';

const month = 30 * 86_400_000;

/** Returns the rule that a run of one month breaks, or null. */
function broken(seed: number, rules: RebootRules): string | null {
  try {
    new RebootWorld(seed, rules).run(month);
    return null;
  } catch (error) {
    if (error instanceof Violation) return error.rule;
    throw error;
  }
}

describe('core/reboot', () => {
  it('neither loses nor doubles a reboot, whatever happens in between', () => {
    let reboots = 0;
    let refusals = 0;
    for (let seed = 1; seed <= 60; seed += 1) {
      const world = new RebootWorld(seed, rebootRules);
      try {
        world.run(month);
      } catch (error) {
        const story = [`seed ${seed}: ${String(error)}`, ...world.trace.last()];
        throw new Error(story.join('\n'), { cause: error });
      }
      reboots += world.reboots;
      refusals += world.refusals;
    }
    assert.ok(reboots > 100 && refusals > 100, `${reboots} reboots, ${refusals} refusals`);
  });

  const bugs = {
    recordsFirst: 'reason',
    needsTrace: 'limit',
    countsSilence: 'limit',
    oncePerBoot: 'refusal',
    limitsRecording: 'progress',
    excusesBlocking: 'blame',
    carriesOn: 'progress',
    ignoresWallClock: 'limit',
  } as const satisfies Record<keyof RebootRules, string>;
  for (const [rule, harm] of Object.entries(bugs)) {
    it(`a planted bug is found: without ${rule}`, () => {
      const rules = { ...rebootRules, [rule]: false };
      const found = new Set<string | null>();
      for (let seed = 1; seed <= 300 && !found.has(harm); seed += 1) found.add(broken(seed, rules));
      assert.ok(found.has(harm), [...found].join());
    });
  }
});
