/** Tests a floating address that follows a unit, on two servers with a real systemd. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { prepareCluster } from '../../../src/lab/prepared.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { sh, World } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd, SystemdHost } from '../../support/lab/systemd-host.ts';

describe('a floating address that follows a unit', {
  skip: lacksForSystemd(),
  timeout: 600_000,
}, () => {
  const world = new World();
  const answer = () =>
    sh(world.lab.host('clients'), `curl -fs --noproxy '*' -m 2 http://10.50.1.1/name`);
  const heldBy = (name: string) => world.until(async () => assert.equal(await answer(), name));

  before(async () => {
    const lab = (world.lab = await Lab.up({ hosts: 2, lans: 2, clientAddresses: 10 }));
    world.primary = await SystemdHost.boot(lab.host('s1'));
    world.standby = await SystemdHost.boot(lab.host('s2'));
    world.cluster = LabCluster.of(lab, [world.primary, world.standby]);
    await prepareCluster(world.cluster.hosts, { heartbeatMs: 100, lostCount: 8, leaseMs: 600 });
    const unit = readFileSync('packaging/holdfast.service', 'utf8')
      .replaceAll('/opt/holdfast', packageRoot)
      .replaceAll('/usr/bin/node', process.execPath);
    for (const host of world.cluster.hosts) {
      host.writeFile('/etc/systemd/system/holdfast.service', unit);
      await sh(
        host,
        `echo ${host.name} >/srv/name
        printf '%s\\n' [Service] 'ExecStart=/usr/bin/python3 -m http.server -b :: -d /srv 80' >/etc/systemd/system/shop.service
        systemctl start shop holdfast`,
      );
    }
    await world.cluster.connected();
    await world.cluster.install('ip', 'test/fixtures/modules/lab_float', (xml) =>
      xml.replace(/exec="[^"]*"/, 'unit="shop"'),
    );
    await sh(world.primary, 'holdfast start ip -H s1,s2');
    await heldBy('s1');
  });
  after(() => world.down());

  test('leaves a server whose unit has stopped, and does not start that', async () => {
    await sh(world.primary, 'systemctl stop shop');
    await heldBy('s2');
    assert.equal(await world.primary.property('shop', 'ActiveState'), 'inactive');
    await assert.rejects(sh(world.standby, 'holdfast evacuate'), /HF-EVACUATE-001/);
    await sh(world.primary, 'systemctl start shop');
    await world.untilProtected('ip');
  });

  test('moves away from a server that is upgraded, whose unit keeps running', async () => {
    const pid = await world.standby.property('shop', 'MainPID');
    await sh(world.standby, 'holdfast upgrade --always');
    await world.untilProtected('ip');
    assert.equal(await answer(), 's1');
    assert.match(await sh(world.standby, 'cat /run/notified'), /MASTER\nBACKUP\nSTOP\nBACKUP$/);
    assert.equal(await world.standby.property('shop', 'MainPID'), pid);
  });
});
