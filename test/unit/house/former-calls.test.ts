/** Tests that calls at former paths still take and return what they once did. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import type * as agent from '../../../src/compat/agent.ts';
import type * as core from '../../../src/compat/core.ts';
import type * as mirror from '../../../src/compat/mirror.ts';
import type { Former } from '../../../src/compat/sentences.ts';
import { MirrorRecord } from '../../../src/agent/mirror/state.ts';
import type { MirrorEffect, MirrorState } from '../../../src/core/mirror/types.ts';
import { moduleDirs } from '../../../src/module/name.ts';
import { world } from '../../support/agent/mirror-world.ts';
import { Pair, runningPair } from '../../support/core/mirror-pair.ts';
import { root } from '../../support/house/source.ts';

const load = <T>(path: string) => import(join(root, 'dist/src', `${path}.js`)) as Promise<T>;

async function call<T>(path: string, name: string, ...args: unknown[]): Promise<T> {
  const found = (await load<Record<string, (...all: unknown[]) => T>>(path))[name];
  assert.ok(found, name);
  return found(...args);
}

type Step = Former<[MirrorState, MirrorEffect[]]>;
const refusal = 'not carrying out swap: node2 cannot be reached';

test('the core of a mirror answers in sentences', async () => {
  const pair = runningPair();
  assert.equal(await call('core/mirror-lead', 'swapObstacle', pair.at(0).state), null);
  pair.pull(1);
  pair.pass(10_000);
  const { state } = pair.at(0);
  for (const name of ['swapObstacle', 'plannedSwapObstacle'])
    assert.equal(await call('core/mirror-lead', name, state), 'node2 cannot be reached');
  assert.equal(
    await call('core/mirror-claim', 'waitsFor', state, { inSync: [1], epoch: 7 }),
    'node2, which has the up-to-date data (epoch 7)',
  );
  const order = { kind: 'order', verb: 'swap', auto: null, nowMs: state.nowMs };
  const [, effects] = await call<Step>('core/mirror', 'mirrorStep', state, order);
  assert.ok(effects.some((effect) => 'text' in effect && effect.text === refusal));
});

test('a state in sentences can be copied and passed back, and its refusal is not repeated', async () => {
  const pair = new Pair();
  pair.order(0, 'start');
  pair.pass(10_000);
  const tick = { kind: 'tick', nowMs: pair.at(0).state.nowMs };
  const [state] = await call<Step>('core/mirror', 'mirrorStep', pair.at(0).state, tick);
  assert.match(state.refusal ?? '', /no server has been primary yet/);
  const [, effects] = await call<Step>('core/mirror', 'mirrorStep', structuredClone(state), tick);
  assert.ok(!effects.some(({ kind }) => kind === 'record'));
});

test('a function that changes its work leaves sentences in it', async () => {
  const work = { out: { effects: [] } };
  await call('core/mirror-state', 'say', work, 'peer', 'hello');
  assert.deepEqual(work.out.effects, [{ kind: 'record', record: 'peer', text: 'hello', data: {} }]);
});

test('a ladder of the former shape knows a check by the beginning of its sentence', async () => {
  const { tryRepair } = await load<typeof core>('core/ladder');
  const ladder = await call<ReturnType<typeof tryRepair>>(
    'core/ladder',
    'tryRepair',
    { readyMs: null, tried: {} },
    'web: it is slow',
    0,
  );
  assert.ok(ladder);
  assert.deepEqual(ladder.tried, { web: 'repair' });
  assert.equal(tryRepair(ladder, 'web: it is gone', 1), null);
});

test('a sentence still leads to its error code', async () => {
  const { refusalOf, say } = await load<typeof mirror>('host/automatic-shown');
  assert.equal(refusalOf(refusal, 'db')?.code, 'HF-MIRROR-131');
  assert.equal(refusalOf('something else', 'db'), null);
  const recorded: unknown[] = [];
  say({ kind: 'record', record: 'refusal', text: refusal, data: {} }, 'db', {
    record: (...event) => recorded.push(...event),
  });
  assert.deepEqual(recorded, ['refusal', refusal, { code: 'HF-MIRROR-131' }]);
});

test('a manual mirror needs no monitors, and explains itself in sentences', async (t) => {
  const { ManualMirror } = await load<typeof mirror>('host/manual');
  const w = world(t);
  const { config } = await w.agent();
  const record = await MirrorRecord.open(moduleDirs(w.paths, config.name).state, () => undefined);
  const manual = new ManualMirror(config, record, w.ports());
  t.after(() => manual.abandon());
  await manual.prim(false);
  assert.match(manual.why()[0] as string, /^waiting for db2/);
});

test('a farm that only names its devices without a link is barred at the second look', async () => {
  const { FarmLinks } = await load<typeof agent>('host/farm-links');
  const bars: boolean[] = [];
  const links = new FarmLinks({
    alerts: { raise: () => undefined, clear: () => undefined },
    farms: () => [['web', { bar: (_, on) => void bars.push(on), linklessDevices: () => ['eth0'] }]],
  });
  links.look();
  links.look();
  assert.deepEqual(bars, [false, true]);
});
