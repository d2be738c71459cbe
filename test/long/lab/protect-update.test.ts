/** Updates modules that the code of a released `protect` has written, while they serve. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { parseClusterConfig } from '../../../src/config/index.ts';
import { clientAddresses, preparation, type Row } from '../../support/lab/contract/row.ts';
import { presetRows } from '../../support/lab/contract/rows.ts';
import { sh, World } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';
import { release, releasedModule } from '../../support/versions/released-protect.ts';
import { lacksCommit } from '../../support/versions/released-source.ts';

const applications = [
  { name: 'nginx', unit: 'nginx.service', port: 80, dirs: [], vip: '10.50.1.1' },
  {
    name: 'redis',
    unit: 'redis-server.service',
    port: 6379,
    dirs: ['/var/lib/redis'],
    vip: '10.50.1.2',
  },
] as const;

const skip = lacksForSystemd('nginx', 'redis-server') || lacksCommit(release);

describe(`a module of protect of ${release}`, { skip }, () => {
  const world = new World();
  before(async () => {
    await world.up({ front: true });
    await sh(world.witness, `for one in ${clientAddresses}; do ip addr add $one/16 dev eth0; done`);
  });
  after(() => world.down());

  for (const application of applications) {
    const { name, unit, dirs, vip } = application;
    test(`${name} gets the better checks without a stop`, async () => {
      const { primary, standby, witness } = world;
      const row: Row = presetRows[name];
      await world.onBoth(`${preparation(row)}; systemctl disable ${unit}`);
      const { config } = parseClusterConfig(await sh(primary, 'holdfast cluster config'));
      const archive = await releasedModule(application, config);
      for (const host of [primary, standby])
        await world.cluster.client(host).installModule(name, archive, false);
      await sh(primary, `holdfast start ${name} -H s1,s2`, false);
      if (dirs.length > 0) await sh(primary, `holdfast prim ${name}`, false);
      await world.untilProtected(name);

      const start = () => sh(primary, `systemctl show -p InvocationID ${unit}`);
      const isOffered = async () =>
        (await world.cluster.client(standby).module(name)).updateAvailable;
      const formerStart = await start();
      assert.equal(await isOffered(), true);
      assert.match(await sh(standby, 'holdfast status'), /has old scripts/);
      assert.match(await sh(standby, 'holdfast doctor', false), /HF-DOCTOR-008/);
      assert.doesNotMatch(await sh(standby, `holdfast module update ${name} -H '*'`), /kept/);
      await world.untilProtected(name);
      assert.equal(await start(), formerStart);
      assert.equal(await isOffered(), false);
      assert.doesNotMatch(await sh(standby, 'holdfast status'), /has old scripts/);

      if (name === 'redis') {
        await sh(primary, 'REDISCLI_AUTH=secret redis-cli config set appendfsync no');
        assert.match(await world.inspected(name), /confirms writes before/);
      }
      assert.ok(primary.kill(row.processes, 'SIGSTOP') > 0);
      await world.until(async () => assert.notEqual(await start(), formerStart), 150_000);
      await world.until(() => sh(witness, `HOST=${vip}; N=1; ${row.request}`));
    });
  }
});
