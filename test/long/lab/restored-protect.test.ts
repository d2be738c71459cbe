/** Loses both servers of a farm that `protect` has made, and restores fresh ones from `cluster backup`. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { sharing } from '../../support/backup/sharing-host.ts';
import { ProtectWorld, said, stateOf } from '../../support/lab/protect.ts';
import { sh } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

test('a restored farm has its configuration, and `protect` knows it', {
  skip: lacksForSystemd('nginx'),
}, async (t) => {
  const share = mkdtempSync(join(tmpdir(), 'hf-share-'));
  const [system, world] = [sharing(share), new ProtectWorld()];
  t.after(() => world.down().finally(() => rmSync(share, { recursive: true })));
  await world.up({ system, front: true });
  await world.onBoth(`cd /etc/nginx; rm sites-enabled/default; ln -s ../sites-available/shop sites-enabled
    echo 'server { listen 80 default_server; return 200 shop; }' >sites-available/shop; systemctl enable --now nginx`);
  assert.match(await world.protect('nginx -m web', 1), /web is protected/);
  await world.onBoth('holdfast cluster backup /mnt/backups/$(hostname)');
  await world.down();

  const lab = (world.lab = await Lab.up({ hosts: 3, lans: 2, clients: 0 }));
  const [s1, s2] = [await system.boot(lab.host('s1')), await system.boot(lab.host('s2'))];
  Object.assign(world, {
    primary: s1,
    standby: s2,
    witness: lab.host('s3'),
    cluster: LabCluster.of(lab, [s1, s2]),
  });
  for (const host of [s1, s2]) {
    await sh(
      host,
      'systemctl enable --now nginx; holdfast cluster restore /mnt/backups/$(hostname) --force',
    );
    assert.equal(await stateOf(host, 'nginx'), 'disabled inactive', 'only the module may start it');
  }
  await world.cluster.connected();
  await sh(s1, "holdfast start web -H '*'");
  await world.untilServed('10.50.1.1', 'shop');
  await world.untilProtected('web');
  assert.match(await said(s2, 'unprotect web'), /web is removed/);
  assert.equal(await stateOf(s1, 'nginx'), 'enabled active');
});
