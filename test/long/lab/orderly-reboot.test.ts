/** Tests `systemctl reboot` on servers whose systemd runs Holdfast and the applications that it protects. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { isAlive, toolPath, until } from '../../../src/lab/tool.ts';
import { ProtectWorld, said, unitFile } from '../../support/lab/protect.ts';
import { sh } from '../../support/lab/spoiled/world.ts';
import { assertUnharmed, everybody } from '../../support/lab/support.ts';
import { lacksForSystemd, type SystemdHost } from '../../support/lab/systemd-host.ts';

describe('an orderly reboot', { skip: lacksForSystemd('busybox-static'), timeout: 900_000 }, () => {
  const world = new ProtectWorld();
  const servers = () => [world.primary, world.standby];
  const connect = (kind: 'tcp' | 'keep') =>
    world.lab.load({ kind, server: world.lab.vip(1), port: 7000, count: 40, intervalMs: 100 });
  const delays = (host: SystemdHost) =>
    sh(host, "systemctl list-units --plain --no-legend 'holdfast-shutdown-*' | cut -d ' ' -f 1");

  /** In a pid namespace, a reboot only ends process 1. It must not take until systemd gives up waiting. */
  async function shutDown(host: SystemdHost): Promise<void> {
    const init = host.process;
    // Installing any package reloads systemd, which then reads its transient units again.
    await sh(host, 'systemctl daemon-reload; systemctl reboot', false);
    await until(() => !isAlive(init), 55_000);
    assert.ok(!isAlive(init), `${host.name} has not shut down`);
    await host.power();
  }

  async function boot(host: SystemdHost): Promise<void> {
    await host.boot();
    await world.cluster.connected();
    await world.cluster.settled('shop', servers());
  }

  before(async () => {
    await world.up({ front: true, clients: 1 });
    for (const host of servers()) {
      await world.cluster.client(host).shutdown();
      await world.until(() => sh(host, '! pgrep -x -r R,S,D holdfastd'));
      host.installUnit();
      // systemd stops a unit with this order before it turns to Holdfast.
      const order = host === world.standby ? ['[Unit]', 'After=holdfast.service'] : [];
      const start = `ExecStart=${toolPath()} serve name=%H tcp=7000`;
      await sh(
        host,
        `${unitFile('shop.service', ...order, '[Service]', start, 'KillSignal=SIGKILL')}
        systemctl enable --now holdfast shop`,
      );
    }
    await world.cluster.connected();
    assert.match(await world.protect('shop --farm', 1), /shop is protected/);
  });
  after(() => world.down());

  test("ten reboots of a farm's servers in turn refuse no client", async () => {
    const load = await connect('tcp');
    for (let turn = 0; turn < 10; turn++) {
      const host = turn % 2 === 0 ? world.primary : world.standby;
      await everybody(load);
      await shutDown(host);
      await everybody(load);
      await boot(host);
    }
    assertUnharmed(await load.stop());
  });

  test('a farm drains, but connections that never end do not hold up the reboot', async () => {
    const load = await connect('keep');
    await everybody(load);
    assert.ok((await load.stats()).clientsByServer['s1']);
    const down = shutDown(world.primary);
    await world.until(async () => {
      const { farm } = await world.cluster.client(world.primary).module('shop');
      assert.ok(farm?.draining && farm.groups.every(({ buckets }) => buckets === 0));
    });
    await everybody(load);
    assertUnharmed(await load.stats());
    await down;
    await everybody(load);
    assert.equal((await load.stop()).refused, 0);
    await boot(world.primary);
  });

  test('a mirror hands over, with what its application saves at its end', async () => {
    const save = `ExecStopPost=/bin/sh -c 'echo saved by %H >/var/lib/notes/v'`;
    await world.webServer('notes', 8080, save);
    assert.match(await world.protect('notes', 2), /notes is protected/);
    await world.until(async () => assert.match(await delays(world.primary), /notes/));
    await shutDown(world.primary);
    await world.untilServed('10.50.1.2:8080/v', 'saved by s1');
    await boot(world.primary);
    assert.match(await said(world.primary, 'events notes'), /stop_prim done/);
  });

  test('a mirror hands over although its units would outlast Holdfast, as a socket does', async () => {
    await world.onBoth(
      `${unitFile('cards.socket', '[Socket]', 'ListenStream=/run/cards')}systemctl enable cards.socket`,
    );
    const order = ['Requires=cards.socket', 'After=cards.socket', 'Before=network-online.target'];
    await world.webServer('cards', 8081, '[Unit]', ...order);
    assert.match(await world.protect('cards', 3), /cards\.socket[^]*cards is protected/);
    await world.until(async () => assert.match(await delays(world.primary), /cards/));
    await shutDown(world.primary);
    await world.untilServed('10.50.1.3:8081/v', 's1');
    await boot(world.primary);
  });

  test('Holdfast alone can still be restarted, and `unprotect` leaves nothing that delays a reboot', async () => {
    await sh(world.primary, 'systemctl restart holdfast');
    await world.cluster.connected();
    await world.cluster.settled('shop', servers());
    await world.until(async () => assert.match(await delays(world.primary), /shop/));
    await sh(world.primary, 'holdfast unprotect shop');
    for (const host of servers()) assert.doesNotMatch(await delays(host), /shop/);
  });
});
