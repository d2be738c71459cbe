/** Days in the life of a simulated server, and bugs that such days must find. */
import { stepLooks } from '../core/checks/polling.ts';
import { Chance } from './kit.ts';
import { type LightPlan, type LightRules, lightRules, type ModulePlan } from './light.ts';

export const hourMs = 3_600_000;
const monitor = { intervalMs: 10_000, timeoutMs: 5000, failures: 2, delayMs: 0 };

/** A quick site, a slow one that needs a minute and a half after each start, and a database that needs ten. */
export const someModules: readonly ModulePlan[] = [
  {
    name: 'web',
    answerMs: 50,
    readyMs: 200,
    monitors: [
      { resource: 'http.web', ...monitor },
      { resource: 'script.web', ...monitor, intervalMs: 60_000, timeoutMs: 30_000 },
    ],
  },
  {
    name: 'shop',
    answerMs: 400,
    readyMs: 90_000,
    monitors: [{ resource: 'http.shop', ...monitor }],
  },
  {
    name: 'db',
    answerMs: 300,
    readyMs: 10 * 60_000,
    monitors: [{ resource: 'greeting.db', ...monitor, delayMs: 11 * 60_000 }],
  },
];

export const calmDay: LightPlan = {
  modules: someModules,
  load: () => 1,
  faults: [],
  pauses: [],
  untilMs: 24 * hourMs,
};

/** Draws a day with hours of high load, pauses, and applications that fail. */
export function drawnDay(seed: number): LightPlan {
  const chance = new Chance(seed);
  const loads = Array.from({ length: 24 }, () => (chance.is(0.6) ? 1 : chance.between(2, 20)));
  const names = someModules.map(({ name }) => name);
  const faults = Array.from({ length: 1 + chance.below(6) }, (_, at) => ({
    // Far enough apart for a start of ten minutes under load.
    atMs: (1 + at * 3.5 + chance.unit()) * hourMs,
    module: chance.pick(names),
    kind: chance.pick(['hang', 'hang', 'crash', 'spin'] as const),
  }));
  const pauses = Array.from({ length: chance.below(4) }, (_, at) => ({
    atMs: (at * 6 + chance.between(1, 5)) * hourMs,
    forMs: chance.between(1000, 120_000),
    whole: chance.is(0.5),
  }));
  // Someone restarts an application, which may then hang before it answers.
  const restarts = [3, 10, 17].flatMap((hour) => {
    const [atMs, module] = [hour * hourMs, chance.pick(names)];
    const hang = { atMs: atMs + chance.between(0, 60_000), module, kind: 'hang' } as const;
    return [{ atMs, module, kind: 'restart' } as const, ...(chance.is(0.3) ? [hang] : [])];
  });
  const load = (nowMs: number): number => loads[Math.floor(nowMs / hourMs) % 24] ?? 1;
  return {
    modules: someModules,
    load,
    faults: [...faults, ...restarts],
    pauses,
    untilMs: 24 * hourMs,
  };
}

export interface LightMutant {
  readonly name: string;
  /** The rule of which a violation shows the bug. */
  readonly breaks: string;
  readonly rules: Partial<LightRules>;
}

const judge = lightRules.judge;

export const lightMutants: readonly LightMutant[] = [
  {
    name: 'a look without an answer has always failed, whatever the load',
    breaks: 'false restart',
    rules: { judge: (load) => [load, 'failed'] },
  },
  {
    name: 'a look without an answer never fails',
    breaks: 'not healed',
    rules: { judge: (load) => [load, 'excused'] },
  },
  {
    name: 'answers of other applications prove nothing',
    breaks: 'not healed',
    rules: { judge: (load, look) => judge({ ...load, answers: [] }, look) },
  },
  {
    name: 'an overload that has just ended excuses nothing',
    breaks: 'false restart',
    rules: { judge: (load, look) => judge({ ...load, strainedMs: -Infinity }, look) },
  },
  { name: 'the first failure counts', breaks: 'false restart', rules: { failures: () => 1 } },
  { name: 'failures are not counted', breaks: 'not healed', rules: { failures: () => Infinity } },
  {
    name: 'an application gets no time to start',
    breaks: 'false restart',
    rules: { start: (known) => [known, false] },
  },
  {
    name: 'a start without an answer never ends',
    breaks: 'not healed',
    rules: { start: (known, { atMs }) => [known, atMs > known.wellMs] },
  },
  { name: 'the delay is ignored', breaks: 'false restart', rules: { delay: () => 0 } },
  {
    name: 'a look begins before the last one has ended',
    breaks: 'two looks',
    rules: {
      step: (looks, event) => {
        const [next, effects] = stepLooks(looks, event);
        return [
          next.phase === 'ending' ? { ...next, phase: 'resting', dueMs: event.nowMs } : next,
          effects,
        ];
      },
    },
  },
];
