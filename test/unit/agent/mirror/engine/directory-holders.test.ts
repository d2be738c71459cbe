/**
 * Tests processes that opened a directory before the mirror was started: a command is refused, but
 * a takeover succeeds and reports them.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Holder } from '../../../../../src/native/replica.ts';
import { eventually, shown, world } from '../../../../support/agent/mirror-world.ts';

const dir = '/srv/data';
const daemon: Holder = { pid: 812, name: 'rsyslogd', how: 'writes', dir, path: `${dir}/log` };
const container: Holder = { pid: 97, name: 'app', how: 'mount', dir, path: '/volume' };
const shell: Holder = { pid: 12, name: 'bash', how: 'inside', dir, path: dir };

test('an order is refused with the names of those that would write past the mirror', async (t) => {
  const w = world(t);
  const mirror = await w.agent();
  w.engine.held = [daemon, container, shell];
  await assert.rejects(mirror.refuseHeld(), (error: Error) => {
    assert.match(error.message, /process 812 \(rsyslogd\) has \/srv\/data\/log open/);
    assert.match(error.message, /process 97 \(app\) has \/srv\/data mounted at \/volume/);
    assert.doesNotMatch(error.message, /bash/);
    return true;
  });
  w.engine.held = [shell];
  await mirror.refuseHeld();
  assert.equal(w.engine.requests.length, 0);
});

test('once it runs an alert names them, and nothing is refused', async (t) => {
  const w = world(t);
  const mirror = await w.agent();
  w.engine.held = [daemon, shell];
  await mirror.prim(false);
  assert.equal(shown(mirror), 'PRIM Transient');
  await eventually(() =>
    assert.match(
      w.alerts.get('module.db.held') ?? '',
      /812 \(rsyslogd\).*12 \(bash\) is working in/,
    ),
  );
  assert.ok(w.records.some((text) => text.startsWith('bypassing the mirror: process 812')));
  await mirror.refuseHeld();
  await mirror.command('stop');
  assert.equal(w.alerts.has('module.db.held'), false);
});
