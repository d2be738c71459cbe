/** Tests that inspections find nothing wrong with healthy ready-made modules, and give way to a change of roles. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { dir, moduleFolder, sh, World } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const skip = lacksForSystemd('mariadb-server', 'redis-server', 'nginx');

describe('inspections', { skip, timeout: 900_000 }, () => {
  const world = new World();
  before(() => world.up());
  after(() => world.down());

  for (const [at, name] of ['mariadb', 'redis', 'nginx_sqlite'].entries()) {
    test(`${name} is protected with either server as its primary`, async () => {
      const macros = { VIP: world.lab.vip(at + 2), DIR: `/srv/${name}`, PASSWORD: 'hunter2' };
      await world.start(name, name, macros);
      await sh(world.primary, `holdfast swap ${name}`);
      await world.untilProtected(name);
      for (const host of [world.primary, world.standby]) await sh(host, `holdfast stop ${name}`);
    });
  }

  test('nginx_farm is protected', async () => {
    await world.start('web', 'nginx_farm', { VIP: '10.51.1.5' });
    await world.onBoth('holdfast stop web');
  });

  test('a link in a large directory is found in the background', async () => {
    await world.serve('mirror');
    // The level above the link uses up all that an inspection may read.
    const deep = `${dir}/many/1/deep`;
    await sh(
      world.primary,
      `mkdir -p ${deep}; ln -s /srv/far ${deep}; cd ${dir}/many; mkdir $(seq 2 600)`,
    );
    await world.untilApplied();
    await world.until(async () => assert.match(await world.inspected(), /leads to \/srv\/far/));
    await sh(world.primary, `rm ${deep}/far`);
    await world.untilProtected();
  });

  test('a missing unit refuses a swap', async () => {
    await sh(world.standby, 'rm /etc/systemd/system/shop.service; systemctl daemon-reload');
    const swap = world.cluster.client(world.primary).swap('db', true);
    await assert.rejects(swap, /cannot start shop.service/);
    await sh(world.standby, 'holdfast stop db');
  });

  test('an inspection that hangs in the directory does not keep it busy', async () => {
    const { primary } = world;
    const hang = `trap "" TERM; cd ${dir}; if mkdir /run/hangs; then sleep 600; fi`;
    await sh(primary, `echo '${hang}' >>${moduleFolder}/bin/prerequisites`);
    const inspected = world.inspected();
    await world.until(() => sh(primary, 'test -e /run/hangs'));
    await sh(primary, 'holdfast stop db');
    assert.doesNotMatch(await sh(primary, 'holdfast events'), /was in use|was busy/);
    assert.ok(!primary.processes().some(({ command }) => command.startsWith('sleep 600')));
    await inspected;
  });
});
