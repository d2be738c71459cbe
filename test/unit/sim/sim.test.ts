/**
 * Tests the farm under faults. SIM_SEED=n replays one seed and prints its last transitions, and
 * SIM_SEEDS=n sets the number of seeds (200). SIM_VARIANT applies both to one of the
 * `variants` in src/sim/run.ts. A seed that has ever failed is added to regressions.json with what it found.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { mutants } from '../../../src/sim/mutants.ts';
import { runSeed, type SimResult, variants } from '../../../src/sim/run.ts';
import { seedSetting } from '../../support/seeds.ts';

type Variant = keyof typeof variants;

const chosen = (process.env['SIM_VARIANT'] ?? 'plain') as Variant;
assert.ok(chosen in variants, `SIM_VARIANT must be one of ${Object.keys(variants).join(', ')}`);
const replay = seedSetting('SIM_SEED');
const seeds = seedSetting('SIM_SEEDS') ?? 200;
const searchSeeds = Math.max(seeds, 2000);
const chunk = 250;
const read = (name: string): unknown =>
  JSON.parse(readFileSync(new URL(`../../../../test/unit/sim/${name}`, import.meta.url), 'utf8'));
/** For each planted bug, a seed that has found it. It is tried first, because the search takes long. */
const finders = read('finders.json') as Record<string, number>;
const regressions = read('regressions.json') as readonly {
  readonly seed: number;
  readonly variant?: Variant;
  readonly found: string;
}[];

function report({ seed, text, trace }: SimResult, variant = chosen): string {
  return [`SIM_VARIANT=${variant} SIM_SEED=${seed}: ${text}`, ...trace].join('\n');
}

function mustHold(seed: number, variant = chosen): SimResult {
  const result = runSeed(seed, variants[variant]);
  assert.ok(result.ok, report(result, variant));
  return result;
}

if (replay !== undefined) {
  it(`replays seed ${replay}`, (t) => {
    t.diagnostic(report(mustHold(replay)));
  });
} else {
  describe('farm under faults', () => {
    for (let first = 1; first <= seeds; first += chunk) {
      const last = Math.min(first + chunk - 1, seeds);
      it(`seeds ${first} to ${last}: one answer at most, whole again after`, (t) => {
        let events = 0;
        let near = 0;
        let far = 0;
        for (let seed = first; seed <= last; seed++) {
          const result = mustHold(seed);
          events += result.events;
          near = Math.max(near, result.longestNearMs);
          far = Math.max(far, result.longestFarMs);
        }
        const both = `two answers for at most ${near.toFixed(0)} ms after a heal`;
        t.diagnostic(`${events} events; ${both}, ${far.toFixed(0)} ms where only others join them`);
      });
    }

    it('servers that ask before they judge: one answer at most, whole again after', () => {
      for (let seed = 1; seed <= seeds / 50; seed++) mustHold(seed, 'ask');
    });

    it('faults while heirs take over: one answer at most, whole again after', () => {
      for (let seed = 1; seed <= seeds / 20; seed++) mustHold(seed, 'standby');
    });

    it('heirs without questions, as shipped: one answer at most, whole again after', () => {
      for (let seed = 1; seed <= seeds / 8; seed++) mustHold(seed, 'heirs');
      for (const variant of [
        'heirsMixed',
        'heirsStandby',
        'heirsHearsay',
        'heirsHandover',
      ] as const)
        for (let seed = 1; seed <= seeds / 20; seed++) mustHold(seed, variant);
    });

    it('a server that only a third one hears: one answer at most, whole again after', () => {
      for (let seed = 1; seed <= seeds / 20; seed++) mustHold(seed, 'hearsay');
    });

    it('faults while buckets are handed over: one answer at most, whole again after', () => {
      for (let seed = 1; seed <= seeds / 5; seed++) mustHold(seed, 'handover');
      for (let seed = 1; seed <= seeds / 50; seed++) mustHold(seed, 'handoverAsk');
    });

    it('floating addresses: one holder at most, and the right one after', () => {
      for (let seed = 1; seed <= seeds / 8; seed++) mustHold(seed, 'float');
      for (let seed = 1; seed <= seeds / 50; seed++) mustHold(seed, 'floatAsk');
    });

    it('seeds that once failed', () => {
      for (const { seed, variant = 'plain' } of regressions) mustHold(seed, variant);
    });

    it('two runs of a seed are the same', () => {
      for (const seed of [3, 14, 159]) {
        const [a, b] = [runSeed(seed), runSeed(seed)];
        assert.deepEqual(a, b);
      }
      assert.notEqual(runSeed(3).hash, runSeed(14).hash);
    });
  });

  describe('planted bugs are found', () => {
    for (const mutant of mutants) {
      it(mutant.name, (t) => {
        const all = Array.from({ length: searchSeeds }, (_, at) => at + 1);
        for (const seed of new Set([
          finders[mutant.name] ?? 1,
          ...Object.values(finders),
          ...all,
        ])) {
          const result = runSeed(seed, mutant);
          if (result.rule === null || !mutant.breaks.includes(result.rule)) continue;
          t.diagnostic(`seed ${seed}: ${result.text}`);
          return;
        }
        assert.fail(`not found by ${searchSeeds} seeds`);
      });
    }
  });
}
