/** Tests how the scripts of modules start and stop services, and the units that depend on them, with a real systemd. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { packageRoot } from '../../../src/system/version.ts';
import { lacksForSystemd, SystemdHost } from '../../support/lab/systemd-host.ts';

const common = join(packageRoot, 'modules/light/bin/common.sh');

describe('the services of a module', { skip: lacksForSystemd(), timeout: 120_000 }, () => {
  let server: SystemdHost;
  const unit = (name: string, head: string, service = 'ExecStart=/bin/sleep infinity'): void =>
    server.writeFile(
      `/etc/systemd/system/${name}.service`,
      `[Unit]\n${head}\n[Service]\n${service}\n[Install]\nWantedBy=multi-user.target\n`,
    );
  /** Runs functions of the module's scripts, and returns their exit code. */
  const run = async (services: string, lines: string): Promise<number | null> => {
    const script = `SAFEUSERVAR=/run; SERVICES="${services}"; . ${common}; ${lines}`;
    return (await server.exec(['sh', '-c', script], { check: false })).code;
  };
  const restart = 'end_services no; end_services yes; start_services';
  const systemctl = (...args: string[]) => server.exec(['systemctl', ...args], { check: false });
  const isActive = (name: string) => server.untilProperty(name, 'ActiveState', 'active');

  before(async () => {
    server = await SystemdHost.alone();
    const standIn = 'Type=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true';
    unit('store', '');
    unit('needs', 'Requires=store.service\nAfter=store.service');
    unit('needs-that', 'Requires=needs.service');
    unit('bound', 'BindsTo=store.service\nAfter=store.service');
    unit('part', 'PartOf=store.service');
    unit('idle', 'Requires=store.service');
    unit('broken', 'PartOf=store.service', 'ExecStart=/bin/false');
    unit('databases', 'Wants=old.service new.service', standIn);
    unit(
      'old',
      'PartOf=databases.service\nBefore=databases.service',
      'Type=oneshot\nExecStart=/bin/false',
    );
    unit('new', 'PartOf=databases.service\nBefore=databases.service');
    await systemctl('daemon-reload');
    await systemctl('enable', 'bound');
  });
  after(() => server?.down());

  const dependents = ['needs', 'needs-that', 'bound', 'part'];

  test('what a restart stops as well is started again, and nothing else', async () => {
    await systemctl('start', 'store', ...dependents);
    assert.equal(await run('store.service', restart), 0);
    for (const name of dependents) await isActive(name);
    assert.equal(await server.property('idle', 'ActiveState'), 'inactive');
  });

  test('an enabled unit that a crash has stopped is started again', async () => {
    await systemctl('kill', '--signal=KILL', 'store');
    await server.untilProperty('bound', 'ActiveState', 'inactive');
    assert.equal(await run('store.service', restart), 0);
    for (const name of dependents) await isActive(name);
  });

  test('an old failure of another unit is not one of the service, which is left alone', async () => {
    await systemctl('start', 'broken');
    await server.untilProperty('broken', 'ActiveState', 'failed');
    const pid = await server.property('store', 'MainPID');
    assert.equal(await run('store.service', 'start_services'), 0);
    assert.equal(await server.property('store', 'MainPID'), pid);
  });

  test("an administrator's opposite order neither fails a start nor ends a stop", async () => {
    const slow = 'sh -c "until rm /run/go; do sleep 0.05; done"';
    unit('slow', '', `ExecStartPre=${slow}\nExecStart=sleep infinity\nExecStop=${slow}`);
    const starting = run('slow', 'start_services');
    await server.untilProperty('slow', 'ActiveState', 'activating');
    await systemctl('stop', 'slow');
    assert.equal(await starting, 0);
    await run('slow', 'touch /run/go; start_services');
    const stopping = run('slow', 'end_services no');
    await server.untilProperty('slow', 'ActiveState', 'deactivating');
    assert.match((await systemctl('start', 'slow')).stderr, /canceled/);
    server.writeFile('/run/go', '');
    assert.equal(await stopping, 0);
    assert.equal(await server.property('slow', 'ActiveState'), 'inactive');
  });

  test('one of several databases may be broken, but not all', async () => {
    assert.equal(await run('databases.service', restart), 0);
    assert.equal(await server.property('old', 'ActiveState'), 'failed');
    await isActive('new');
    unit(
      'new',
      'PartOf=databases.service\nBefore=databases.service',
      'Type=oneshot\nExecStart=/bin/false',
    );
    await systemctl('daemon-reload');
    assert.equal(await run('databases.service', restart), 1);
  });
});
