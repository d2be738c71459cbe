/**
 * Tests the manual mirror under faults. MANUAL_SEED=n replays one seed and prints its last events.
 * MANUAL_SEEDS sets the number of seeds, and MANUAL_FIRST the first one (1).
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ManualPromise } from '../../../src/sim/manual-checks.ts';
import { type ManualResult, runManualSeed } from '../../../src/sim/manual-run.ts';
import { type ManualSimRules, manualSimRules } from '../../../src/sim/manual-world.ts';
import { seedSetting } from '../../support/seeds.ts';

const replay = seedSetting('MANUAL_SEED');
const first = seedSetting('MANUAL_FIRST') ?? 1;
const seeds = seedSetting('MANUAL_SEEDS') ?? 2000;
/** The search for a planted bug ends at the first seed that finds it, and gives up after these. */
const searchSeeds = 10_000;

/**
 * The promise that is broken without each guard. The simulator has no distant copies, so
 * test/unit/core/manual/machine.test.ts removes their guard.
 */
const planted: Record<Exclude<keyof ManualSimRules, 'distantNeedsForce'>, ManualPromise> = {
  roleMustBeFree: 'role',
  answerNamesOrderedRole: 'role',
  aloneNeedsNoRival: 'onePrimary',
  aloneNeedsOrder: 'alone',
  aloneEndsWithStop: 'alone',
  epochAboveOwn: 'epoch',
  epochAboveHeard: 'epoch',
  epochIsDurableFirst: 'epoch',
  outdatedNeedsForce: 'stale',
  wayIsUsedOnce: 'lost',
  ackNeedsPeer: 'lost',
  aloneWritesAreKept: 'lost',
  startNeedsPeer: 'scripts',
  stopBeforeClose: 'scripts',
  formerScriptEndsFirst: 'scripts',
  formerEngineIsClosed: 'stop',
  goalIsSaved: 'stop',
  actionFollowsGoal: 'stop',
  restartYieldsToStop: 'stop',
  failedStartHasNoRole: 'answer',
  failedStartIsReported: 'answer',
  failedRestartIsReported: 'answer',
  failureKeepsRole: 'keepsRole',
  failedRecoveryKeepsRole: 'keepsRole',
  monitorYieldsToStop: 'stop',
  waitingWritesExcuse: 'patience',
  restartsBackOff: 'patience',
  goneEndsService: 'rest',
};

function report(result: ManualResult): string {
  return [`MANUAL_SEED=${result.seed}: ${result.text}`, ...result.trace].join('\n');
}

function mustHold(seed: number): ManualResult {
  const result = runManualSeed(seed);
  assert.ok(result.ok, report(result));
  return result;
}

if (replay !== undefined) {
  it(`replays seed ${replay}`, (t) => t.diagnostic(report(mustHold(replay))));
} else {
  describe('a manual mirror under faults', () => {
    it(`keeps its promises with the seeds ${first} to ${first + seeds - 1}`, (t) => {
      let [steps, acknowledged, forced] = [0, 0, 0];
      for (let seed = first; seed < first + seeds; seed++) {
        const result = mustHold(seed);
        steps += result.steps;
        acknowledged += result.acknowledged;
        if (result.wasForced) forced++;
      }
      t.diagnostic(
        `${steps} steps, ${acknowledged} acknowledged writes, ${forced} runs with force`,
      );
    });

    it('runs a seed in the same way each time', () => {
      for (const seed of [3, 14, 159]) assert.deepEqual(runManualSeed(seed), runManualSeed(seed));
      assert.notEqual(runManualSeed(3).hash, runManualSeed(14).hash);
    });
  });

  describe('planted bugs of a manual mirror are found by seeds', () => {
    for (const [guard, promise] of Object.entries(planted)) {
      it(`without ${guard}, the promise "${promise}" is broken`, (t) => {
        const rules = { ...manualSimRules, [guard]: false };
        for (let seed = 1; seed <= searchSeeds; seed++) {
          const { rule, text } = runManualSeed(seed, rules);
          if (rule !== promise) continue;
          mustHold(seed);
          return t.diagnostic(`seed ${seed}: ${text}`);
        }
        assert.fail(`none of ${searchSeeds} seeds has found it`);
      });
    }
  });
}
