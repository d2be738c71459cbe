/** Tests what the monitors of a manual mirror lead to. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import type { ManualMirror } from '../../../../../src/agent/mirror/manual/runner.ts';
import { parseClusterConfig } from '../../../../../src/config/index.ts';
import {
  becomes,
  eventually,
  type Part,
  shown,
  world,
} from '../../../../support/agent/mirror-world.ts';
import { config } from '../../../../support/config/fixtures.ts';

/** The witness of `<splitbrain>` never answers. */
function monitored(t: TestContext, when: string, action: string, part?: Part) {
  const custom = `<custom ident="app" when="${when}" exec="look" action="${action}"/>`;
  const w = world(t, '', part, `<check>${custom}<splitbrain ident="gw" arg="10.0.0.254"/></check>`);
  w.script('look', 'exec sleep 600');
  return w;
}

const report = (mirror: ManualMirror, state: 'up' | 'down'): Promise<void> =>
  eventually(() => mirror.supervisor.setResource('custom.app', state, 'as told'));

test('after an update, a monitor acts only once it has succeeded', async (t) => {
  const w = monitored(t, 'prim', 'stopstart');
  w.untried = null;
  const mirror = await w.agent();
  await mirror.prim(true);
  await report(mirror, 'down');
  assert.equal(shown(mirror), 'ALONE Ready');
  await report(mirror, 'up');
  await report(mirror, 'down');
  assert.equal(mirror.status().loopCount, 1);
  await becomes(mirror, 'ALONE Ready');
  assert.deepEqual(w.engine.verbs, ['open', 'alone']);
});

test('the action stop keeps the role, and even the next agent waits for an operator', async (t) => {
  const w = monitored(t, 'prim', 'stop');
  const first = await w.agent();
  await first.prim(true);
  await report(first, 'down');
  await becomes(first, 'ALONE NotReady');
  first.abandon();
  const next = await w.agent();
  await next.findFormer();
  next.adopt();
  await becomes(next, 'ALONE NotReady');
  assert.equal(next.status().failure?.needsOperator, true);
  await next.command('start');
  assert.equal(shown(next), 'ALONE Ready');
});

for (const isEngineGone of [false, true]) {
  const outcome = isEngineGone
    ? 'is an ordinary failure if the engine is gone'
    : 'needs an operator';
  test(`a refusal during a restart ${outcome}`, async (t) => {
    const w = monitored(t, 'prim', 'restart');
    const mirror = await w.agent();
    await mirror.prim(true);
    await report(mirror, 'up');
    w.script('start_prim', 'echo There is no data. >&2; exit 78');
    await report(mirror, 'down');
    if (isEngineGone) w.engine.die();
    await eventually(() => assert.match(JSON.stringify(mirror.status().failure), /no data/));
    assert.equal(mirror.status().failure?.needsOperator, !isEngineGone);
  });
}

test('the action wait stops the application for as long as its cause lasts', async (t) => {
  const w = monitored(t, 'pre', 'wait');
  const mirror = await w.agent();
  await mirror.prim(true);
  await report(mirror, 'up');
  await becomes(mirror, 'ALONE Ready');
  await report(mirror, 'down');
  await becomes(mirror, 'ALONE NotReady');
  assert.ok(w.alerts.has('module.db.ended'));
  await report(mirror, 'up');
  await becomes(mirror, 'ALONE Ready');
  assert.ok(!w.alerts.has('module.db.ended'));
});

test('a failure counts only while the secondary is heard', async (t) => {
  const w = monitored(t, 'prim', 'restart');
  const mirror = await w.agent();
  await mirror.prim(false);
  w.engine.values['peer_node'] = '2';
  w.engine.peer('connected');
  await report(mirror, 'up');
  w.silent.add(1);
  await report(mirror, 'down');
  assert.equal(mirror.status().loopCount, 0);
  w.silent.clear();
  await eventually(() => assert.equal(mirror.status().resources['custom.app'], 'init'));
  await report(mirror, 'down');
  assert.equal(mirror.status().loopCount, 1);
  await becomes(mirror, 'PRIM Ready');
});

test('no monitor runs on a distant copy, even if it is primary', async (t) => {
  const nodes = (net: number, names: string[]): string =>
    names.map((name, at) => `<node name="${name}" addr="10.${net}.0.${at + 1}"/>`).join('');
  const lans = `<lan name="net">${nodes(0, ['db1', 'db2'])}</lan><lan name="wan">${nodes(1, ['db1', 'db2', 'dr1'])}</lan>`;
  const cluster = config(parseClusterConfig(`<cluster><lans>${lans}</lans></cluster>`));
  const distant = '<distant node="dr1" lan="wan"/>';
  const mirror = await monitored(t, 'pre', 'wait', { cluster, node: 'dr1', distant }).agent();
  await mirror.prim(false, true);
  assert.equal(shown(mirror), 'ALONE Ready');
  assert.throws(() => mirror.supervisor.setResource('custom.app', 'down', ''), {
    code: 'HF-MIRROR-041',
  });
});
