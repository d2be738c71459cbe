/** Tests the monitor of a light module with a real hang and a real overload. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { pidOf } from '../../../src/lab/tool.ts';
import { eventually, skip } from '../../support/lab/support.ts';

const app = /^node \S*\/app\.mjs/;
/** On a machine that is busy anyway, the only monitor of a server needs a hundred timeouts. */
const patienceMs = 200_000;

describe('a light module under load', { skip, timeout: 600_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let host: Host;

  before(async () => {
    lab = await Lab.up({ hosts: 1, clients: 0 });
    cluster = await LabCluster.start(lab);
    host = lab.host('s1');
    await cluster.install('app', 'test/fixtures/modules/lab_light', {});
    await cluster.startModule('app');
    await isUp();
  });
  after(async () => lab?.down());

  const status = () => cluster.client(host).module('app');
  const isUp = () =>
    eventually('http.app to be up', async () => {
      const { readiness, resources } = await status();
      return (readiness === 'Ready' && resources['http.app'] === 'up') || null;
    });
  const starts = () => host.readFile('/var/lib/holdfast/modules/app/var/starts').split('\n').length;
  const isOverloaded = async () =>
    (await cluster.client(host).status()).alerts.some(({ id }) => id === 'server.overloaded');

  test('a hung application is restarted', async () => {
    const former = starts();
    assert.equal(host.kill(app, 'SIGSTOP'), 1);
    await eventually('a restart', async () => starts() > former || null, patienceMs);
    await isUp();
    assert.equal((await status()).loopCount, 1);
  });

  test('an application that answers late because of the load is not', async () => {
    const former = starts();
    // Everything runs on one processor, so that the others stay free for the rest of the machine.
    for (const { id } of host.processes()) {
      spawnSync('taskset', ['-apc', '0', String(pidOf(id))]);
    }
    // Each has a session of its own, because the kernel may share the time among sessions.
    const spin = 'for n in $(seq 25); do setsid sh -c "while :; do :; done" & done; wait';
    const hogs = await host.spawn(['taskset', '-c', '0', 'sh', '-c', spin]);
    await eventually('the alert', async () => (await isOverloaded()) || null, 60_000);
    const said = await cluster.client(host).why('app');
    assert.match(
      said.join('\n'),
      /the server is overloaded, so missing answers do not count as failures: http\.app/,
    );
    await delay(15_000);
    assert.equal(starts(), former);
    host.kill(/^sh -c while/);
    await hogs.ended;
    await eventually(
      'the alert to end',
      async () => (await isOverloaded()) === false || null,
      60_000,
    );
    await isUp();
    assert.equal(starts(), former);
  });
});
