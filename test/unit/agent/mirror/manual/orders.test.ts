/** Tests orders to a manual mirror that meet other orders, failures, or a restart of the agent. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { ManualMirror } from '../../../../../src/agent/mirror/manual/runner.ts';
import { MirrorRuntimeFile, type MirrorRuntime } from '../../../../../src/agent/mirror/state.ts';
import {
  becomes,
  eventually,
  shown,
  storedEpoch,
  type World,
  world,
} from '../../../../support/agent/mirror-world.ts';

/** Returns the agent after one that had become secondary, and had saved this state last. */
async function successor(w: World, saved: Omit<MirrorRuntime, 'role'>): Promise<ManualMirror> {
  const first = await w.agent();
  await first.second();
  first.abandon();
  new MirrorRuntimeFile(w.paths.run, 'db').write({ ...saved, role: 'second' });
  const next = await w.agent();
  assert.equal(await next.findFormer(), true);
  return next;
}

test('other servers are told the ordered role before the engine has it', async (t) => {
  const w = world(t);
  w.script('prestart', 'sleep 600');
  const mirror = await w.agent();
  const second = assert.rejects(mirror.second(), { code: 'HF-MIRROR-015' });
  await becomes(mirror, 'WAIT Transient');
  const role = mirror.status().replica?.role;
  await mirror.command('forcestop');
  await second;
  assert.equal(role, 'second');
});

test('an order to continue alone lapses if a stop overtakes it', async (t) => {
  const w = world(t);
  const mirror = await w.agent();
  await mirror.prim(false);
  const alone = assert.rejects(mirror.prim(true), { code: 'HF-MIRROR-006' });
  await mirror.command('stop');
  await alone;
  assert.deepEqual(w.engine.verbs, ['open', 'close', 'quit']);
  assert.equal(storedEpoch(w.paths), 1);
});

test('a primary continues alone by order while its dead secondary still counts as connected', async (t) => {
  const w = world(t);
  const mirror = await w.agent();
  await mirror.prim(false);
  w.engine.values['peer_node'] = '2';
  w.engine.peer('connected');
  await becomes(mirror, 'PRIM Ready');
  await mirror.prim(true);
  assert.equal(shown(mirror), 'PRIM Ready');
  w.silent.add(1);
  assert.match(mirror.status().why.join(), /^db2 does not answer; .* --alone/);
  await assert.rejects(mirror.prim(false), { code: 'HF-MIRROR-008' });
  await mirror.prim(true);
  assert.equal(shown(mirror), 'ALONE Ready');
});

test('an order to continue alone fails if the application does not start', async (t) => {
  const w = world(t);
  w.script('start_prim', 'exit 3');
  const mirror = await w.agent();
  await assert.rejects(mirror.prim(true), {
    code: 'HF-MIRROR-015',
    message: /start_prim failed: exit status 3/,
  });
  assert.equal(shown(mirror), 'STOP NotReady');
});

test('a start that has failed does not count as a role while it is cleaned up', async (t) => {
  const w = world(t);
  w.engine.refuses = 'open';
  w.script('poststop', 'sleep 600');
  const mirror = await w.agent();
  const first = assert.rejects(mirror.second(), { code: 'HF-MIRROR-015' });
  await becomes(mirror, 'STOP Transient');
  const again = assert.rejects(mirror.second(), { code: 'HF-MIRROR-006' });
  await Promise.all([again, mirror.command('forcestop'), first]);
});

test('the next agent tells the stop scripts that the module stops', async (t) => {
  const w = world(t);
  const next = await successor(w, { phase: 'stopping', goal: 'stop' });
  next.adopt();
  await becomes(next, 'STOP NotReady');
  assert.deepEqual(w.calls().slice(2), [
    'stop_second SECOND STOP stop',
    'stop_second force SECOND STOP stop',
    'poststop WAIT STOP stop',
  ]);
});

test('restart does not replace a stop that has yet to begin', async (t) => {
  const w = world(t);
  const next = await successor(w, { phase: 'serving', goal: 'stop' });
  next.adopt();
  await assert.rejects(next.command('restart'), { code: 'HF-AGENT-005' });
  await becomes(next, 'STOP NotReady');
});

test('an engine that the previous agent opened is ended if the start then fails', async (t) => {
  const w = world(t);
  const next = await successor(w, { phase: 'opening', goal: 'up' });
  rmSync(join(w.config.rfs?.directories[0]?.dir ?? '', 'here'));
  next.adopt();
  await becomes(next, 'STOP NotReady');
  assert.equal(w.engine.running, false);
});

test('a start is answered after a minute, although its script still runs', async (t) => {
  const w = world(t);
  w.script('start_second', 'sleep 600');
  const mirror = await w.agent();
  const second = mirror.second();
  await eventually(() => assert.equal(w.calls().length, 2));
  w.laterMs = 61_000;
  await second;
  assert.equal(shown(mirror), 'SECOND Transient');
  await mirror.command('forcestop');
});
