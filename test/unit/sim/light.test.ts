/**
 * Tests the monitors of light modules under load and faults. SIM_SEED=n replays one drawn day, and SIM_SEEDS=n sets the
 * number of such days (20).
 */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { type LightPlan, lightRules, type LightResult, runLight } from '../../../src/sim/light.ts';
import {
  calmDay,
  drawnDay,
  hourMs,
  lightMutants,
  someModules,
} from '../../../src/sim/light-plans.ts';
import { seedSetting } from '../../support/seeds.ts';

const replay = seedSetting('SIM_SEED');
const seeds = seedSetting('SIM_SEEDS') ?? 20;
/** Days that found planted bugs, or once failed. They are tried first. */
const finders = [6, 9, 166];
const drawn = [...finders, ...Array.from({ length: seeds }, (_, at) => at + 1)];

function mustHold(t: TestContext, plan: LightPlan, seed = 1): LightResult {
  const result = runLight(seed, plan);
  assert.ok(result.ok, [`seed ${seed}: ${result.text}`, ...result.trace].join('\n'));
  const healed = result.healedMs.map((ms) => `${(ms / 1000).toFixed(0)} s`).join(', ');
  t.diagnostic(
    `${result.looks} looks, at most ${result.excusedMost} excused; healed: ${healed || 'nothing'}`,
  );
  return result;
}

type Kind = LightPlan['faults'][number]['kind'];
const hang = (atMs: number, module: string, kind: Kind = 'hang') =>
  ({ atMs, module, kind }) as const;

if (replay !== undefined) {
  it(`replays seed ${replay}`, (t) => void mustHold(t, drawnDay(replay), replay));
} else {
  describe('monitors of light modules', () => {
    it('24 hours at ten times the usual load: nothing is restarted', (t) => {
      const { excusedMost, healedMs } = mustHold(t, { ...calmDay, load: () => 10 });
      assert.deepEqual(healedMs, []);
      assert.ok(excusedMost > 0, 'the load was high enough to matter');
    });

    it('24 hours in which nobody gets an answer: nothing is restarted', (t) => {
      const load = (nowMs: number): number => (nowMs < hourMs ? 1 : 5000);
      const { excusedMost } = mustHold(t, { ...calmDay, load });
      assert.equal(excusedMost, 4);
    });

    it('a hung application is restarted within half a minute', (t) => {
      const faults = [hang(hourMs, 'web'), hang(2 * hourMs, 'shop'), hang(3 * hourMs, 'db')];
      const { healedMs } = mustHold(t, { ...calmDay, faults });
      assert.equal(healedMs.length, 3);
      assert.ok(healedMs.every((ms) => ms < 35_000));
    });

    it('a slow start that someone else made is not interrupted', (t) => {
      const faults = ['web', 'shop', 'db'].map((name) => hang(hourMs, name, 'restart'));
      assert.deepEqual(mustHold(t, { ...calmDay, faults }).healedMs, []);
    });

    it('an application that hangs before its first answer is restarted after the time for its start', (t) => {
      const faults = [hang(hourMs, 'shop', 'restart'), hang(hourMs + 60_000, 'shop')];
      const [healedMs = 0] = mustHold(t, { ...calmDay, faults }).healedMs;
      assert.ok(healedMs > 200_000 && healedMs < 300_000, `${healedMs}`);
    });

    it('so it is if it has the only monitor of the server', (t) => {
      const modules = someModules.slice(1, 2);
      const { healedMs } = mustHold(t, { ...calmDay, modules, faults: [hang(hourMs, 'shop')] });
      assert.ok((healedMs[0] ?? Infinity) < 35_000);
    });

    it('under ten times the usual load, a hung application is restarted within two minutes', (t) => {
      const faults = [hang(hourMs, 'web'), hang(2 * hourMs, 'shop')];
      const { healedMs } = mustHold(t, { ...calmDay, load: () => 10, faults });
      assert.equal(healedMs.length, 2);
      assert.ok(healedMs.every((ms) => ms < 120_000));
    });

    it('an application that hangs and takes all processors with it is restarted, even alone', (t) => {
      const modules = someModules.slice(1, 2);
      const faults = [hang(hourMs, 'shop', 'spin')];
      const { healedMs } = mustHold(t, { ...calmDay, modules, faults });
      assert.ok((healedMs[0] ?? Infinity) < 12 * 60_000);
    });

    it('a paused agent or virtual machine restarts nothing', (t) => {
      const pauses = Array.from({ length: 40 }, (_, n) => ({
        atMs: hourMs + n * 1_000_003 * 2,
        forMs: 1000 + n * 3000,
        whole: n % 2 === 0,
      }));
      assert.deepEqual(mustHold(t, { ...calmDay, pauses }).healedMs, []);
    });

    it('a monitor that hangs keeps neither itself nor others busy', (t) => {
      const faults = [hang(hourMs, 'web', 'stuck'), hang(hourMs + 60_000, 'shop')];
      assert.equal(mustHold(t, { ...calmDay, faults }).healedMs.length, 1);
    });

    it('500 monitors: a day under changing load, and one hang', (t) => {
      const modules = Array.from({ length: 25 }, (_, n) => ({
        ...someModules[1],
        name: `m${n}`,
        answerMs: 100 + 10 * n,
        readyMs: 1000,
        monitors: Array.from({ length: 20 }, (_one, i) => ({
          resource: `http.${i}`,
          intervalMs: 60_000,
          timeoutMs: 5000,
          failures: 2,
          delayMs: 5000,
        })),
      }));
      const load = (nowMs: number): number => (nowMs % hourMs < hourMs / 2 ? 1 : 12);
      const plan = { ...calmDay, modules, load, faults: [hang(hourMs, 'm7')], untilMs: 3 * hourMs };
      assert.equal(mustHold(t, plan).healedMs.length, 1);
    });

    it(`${drawn.length} drawn days`, (t) => {
      let healed = 0;
      for (const seed of drawn) {
        const result = runLight(seed, drawnDay(seed));
        assert.ok(result.ok, [`SIM_SEED=${seed}: ${result.text}`, ...result.trace].join('\n'));
        healed += result.healedMs.length;
      }
      t.diagnostic(`${healed} applications healed`);
      assert.ok(healed > seeds);
    });

    it('two runs of a seed are the same', () => {
      assert.deepEqual(runLight(3, drawnDay(3)), runLight(3, drawnDay(3)));
    });
  });

  describe('planted bugs are found', () => {
    for (const { name, breaks, rules } of lightMutants) {
      it(name, (t) => {
        for (const seed of drawn) {
          const result = runLight(seed, drawnDay(seed), { ...lightRules, ...rules });
          if (result.rule !== breaks) continue;
          t.diagnostic(`seed ${seed}: ${result.text}`);
          return;
        }
        assert.fail(`not found by ${drawn.length} days`);
      });
    }
  });
}
