/** Tests that services that are well are never restarted, however unusual their state looks. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { type Service, servicesHere } from '../../support/lab/healing/services.ts';
import { assertUnharmed } from '../../support/lab/healing/unharmed.ts';
import { Watched } from '../../support/lab/healing/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const skip = lacksForSystemd('nginx', 'postgresql', 'postfix', 'bindfs');
/** Longer than `http` tolerates if it fails each time. */
const slowStartS = 45;

describe('what is well is left alone', { skip, timeout: 900_000 }, () => {
  let world: Watched;
  const services: readonly Service[] = skip === false ? servicesHere() : [];
  const nginx = services.find(({ name }) => name === 'nginx') as Service;
  before(async () => {
    world = await Watched.boot(services);
  });
  after(async () => world?.down());

  const unharmed = (act: () => Promise<unknown>) => assertUnharmed(world, services, act);
  const mainPid = () => world.server.property(nginx.unit, 'MainPID');

  test('a program that its own update replaces', async () => {
    const old = await mainPid();
    await unharmed(async () => {
      await world.sh(`kill -USR2 ${old}`);
      await world.until('the new nginx to run', () => world.succeeds(`pgrep -P ${old} -x nginx`));
      await world.until('its pid file', () => world.succeeds('test -s /run/nginx.pid.oldbin'));
      await world.sh(`kill -QUIT ${old}`);
      await world.until(
        'the old nginx to end',
        async () => !(await world.succeeds(`kill -0 ${old}`)),
      );
    });
    assert.notEqual(await mainPid(), old);
  });

  test('a check whose program floods its output', async () => {
    const folder = '/etc/holdfast/modules/nginx';
    const flood = '#!/bin/sh\nyes "all is well" | head -c 50000000\n';
    world.server.writeFile(`${folder}/bin/flood`, flood, 0o755);
    const xml = world.server.readFile(`${folder}/conf/userconfig.xml`);
    const check = '<script ident="flood" exec="flood" interval="5s" timeout="30s"/>';
    await world.client.applyConfig('nginx', xml.replace('</check>', `${check}</check>`));
    await unharmed(() =>
      world.until('the flood to end well', async () => {
        const { resources } = await world.client.module('nginx');
        return resources['script.flood'] === 'up';
      }),
    );
    await world.client.applyConfig('nginx', xml);
    // Node.js names its process after its main thread.
    const agent = await world.sh('ps -C node-MainThread -o rss=');
    assert.ok(Number(agent) < 400_000, `the agent uses ${agent.trim()} KiB`);
  });

  test('a service that is restarted by hand and takes long to start', async () => {
    const slow = `[Service]\nExecStartPre=/bin/sleep ${slowStartS}\nTimeoutStartSec=10min\n`;
    world.server.writeFile('/etc/systemd/system/nginx.service.d/slow.conf', slow);
    await world.sh('systemctl daemon-reload');
    await unharmed(() =>
      world.server.exec(['systemctl', 'restart', 'nginx'], { timeoutMs: 4 * slowStartS * 1000 }),
    );
    await world.sh('rm -r /etc/systemd/system/nginx.service.d && systemctl daemon-reload');
  });
});
