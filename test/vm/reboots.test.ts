/** Lets Holdfast really reboot a guest, by each step of its ladder and by the kernel's watchdog. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { GuestCluster } from './cluster.ts';
import { type Guest, until } from './guest.ts';

const config = `<safe>
  <service mode="light" boot="auto" automatic_reboot="on">
    <reboot max="10" grace="45s" last="reset"/>
    <check>
      <script ident="app" exec="look" interval="2s" failures="1" action="reboot"/>
      <userspace ident="server" when="pre" timeout="30s" watchdog="/dev/watchdog"/>
    </check>
    <user/>
  </service>
</safe>`;

const breakApplication = 'touch /run/broken.app';

/** Starts a service that reports on the console when its stop begins and ends. */
const serviceThatStopsIn = (seconds: string): string => `
  echo 'echo "<0>stop begins" >/dev/kmsg; sleep ${seconds}; echo "<0>stop ends" >/dev/kmsg' >/run/stop
  systemd-run -p TimeoutStopSec=infinity -p 'ExecStop=/bin/sh /run/stop' sleep infinity`;

describe('real reboots', () => {
  let cluster: GuestCluster;
  before(async () => {
    cluster = await GuestCluster.up();
    await cluster.onBoth((guest) =>
      guest.sh('modprobe softdog; echo modprobe softdog >>/etc/guest-setup'),
    );
    await cluster.addModule('app', 'test/fixtures/modules/lab_ladder', {}, () => config);
    await cluster.onBoth(({ agent }) => agent.command('app', 'start'));
  });
  after(() => cluster?.lab.down());

  /** Runs a script, and waits until the application is back after a reboot. Returns what the console has shown. */
  async function rebootBy(guest: Guest, script: string): Promise<string> {
    const bootId = (): Promise<string> => guest.sh('sync; cat /proc/sys/kernel/random/boot_id');
    const [former, shown] = [await bootId(), guest.console().length];
    const news = (): string => guest.console().slice(shown);
    await guest.sh(script);
    await until('the reboot', async () => /reboot: |sysrq: |softdog: /.test(news()));
    await guest.logIn();
    assert.notEqual(await bootId(), former);
    await cluster.until(
      'the application',
      async () => (await guest.agent.module('app')).readiness === 'Ready',
    );
    return news();
  }

  test('a failed check leads to an orderly reboot, whose cause is shown afterwards', async () => {
    const [guest] = cluster.guests;
    assert.match(
      await rebootBy(guest, `${serviceThatStopsIn('0')}; ${breakApplication}`),
      /stop ends.*Restarting system/s,
    );
    const { alerts } = await guest.agent.status();
    assert.match(JSON.stringify(alerts), /restarted by Holdfast.*script\.app/);
  });

  test('the reboot is forced if a service never stops', async () => {
    const shown = await rebootBy(
      cluster.guests[1],
      `${serviceThatStopsIn('infinity')}; ${breakApplication}`,
    );
    assert.match(shown, /stop begins.*Restarting system/s);
    assert.doesNotMatch(shown, /stop ends|sysrq/);
  });

  test('the kernel resets the server if systemctl has no effect', async () => {
    const script = `mount --bind /usr/bin/true /usr/bin/systemctl; ${breakApplication}`;
    assert.match(await rebootBy(cluster.guests[0], script), /sysrq: Resetting/);
  });

  test('softdog restarts a server on which no program can start', async () => {
    const [, guest] = cluster.guests;
    await guest.agent.command('app', 'stop');
    await guest.agent.applyConfig('app', config.replace(/<script .*/, ''));
    await guest.agent.command('app', 'start');
    await until(
      'the watchdog',
      async () => (await guest.sh('cat /sys/class/watchdog/*/state')) === 'active',
    );
    assert.match(
      await rebootBy(guest, 'echo 1 >/proc/sys/kernel/threads-max'),
      /softdog: Initiating system reboot/,
    );
  });
});
