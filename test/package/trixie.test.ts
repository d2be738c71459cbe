/** Installs the packages that were built on Debian 12 on Debian 13, and serves a farm and a mirror there. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { eventually } from '../support/lab/support.ts';
import { assertServed, farmWithClients } from './agent-support.ts';
import { editCluster } from './install-support.ts';
import {
  DebianLab,
  type DebianServer,
  deb,
  formCluster,
  installModule,
  pinnedNode,
  skip,
  thisVersion,
  token,
} from './servers.ts';
import { becomes } from './update-world.ts';

describe('the packages on Debian 13', { skip }, () => {
  let world: DebianLab;
  let one: DebianServer;
  let other: DebianServer;
  let third: DebianServer;

  before(async () => {
    const server = { trixie: true };
    world = await DebianLab.up([server, server, server], { clientAddresses: 10 });
    [one, other, third] = [world.server(0), world.server(1), world.server(2)];
  });
  after(() => world?.down());

  test('they install, and form a cluster with a witness', async () => {
    assert.match(one.readFile('/etc/debian_version'), /^13\./);
    await Promise.all([
      one.install(),
      other.install(),
      third.install(thisVersion, 'holdfast-witness'),
    ]);
    assert.equal(
      await one.sh('holdfast version 2>&1'),
      `holdfast ${thisVersion}, Node ${pinnedNode}`,
    );
    await formCluster(one, other);
    await third.sh(`holdfast-witness join ${one.address()} --token ${await token(one)} --name w1`);
    const arbiter = `<arbiter type="witness" name="w1" addr="${third.address()}"/>`;
    await editCluster(one, (xml) => xml.replace('</lans>', `$&${arbiter}`));
  });

  test('a farm serves', async () => {
    const clients = await farmWithClients([one, other]);
    await assertServed(clients);
    await clients.stop();
    await one.holdfast('stop', 'web', '-H', '*');
  });

  test('a mirror serves what was written before a swap', async () => {
    const vip = world.lab.vip(2);
    for (const server of [one, other]) {
      await server.sh('mkdir /srv/data');
      server.writeFile(
        '/etc/nginx/sites-available/default',
        'server { listen 8080; root /srv/data; }',
      );
    }
    // The timeouts of the farm are too long for the template of a mirror.
    await editCluster(one, (xml) => xml.replace(/<lans\b[^>]*>/, '<lans>'));
    await installModule(one, 'mirror', 'site', { VIP: vip, SERVICES: 'nginx' });
    // A server of a busy machine that is merely slow must not count as lost.
    await one.sh(`cd /etc/holdfast/modules/site/conf; sed -i 's/timing="default"/timing="wan"/' userconfig.xml
      holdfast config site -f userconfig.xml -H '*'; holdfast start site -H '*'; holdfast prim site`);
    await becomes(one, 'site', 'PRIM');
    await becomes(other, 'site', 'SECOND');
    await one.sh('printf kept >/srv/data/page; holdfast swap site');
    await becomes(other, 'site', 'PRIM');
    const page = async () =>
      (await third.attempt(`curl -s -m 5 http://${vip}:8080/page`)).said || null;
    assert.equal(await eventually('an answer of the mirror', page), 'kept');
  });

  test('holdfast also installs without /proc, as in the chroot of an image', async () => {
    const install = `dpkg -i ${deb()} >&2; holdfast --version`;
    const hide = 'mount -t tmpfs none /proc; mount -t tmpfs none /run';
    assert.equal(await third.sh(`unshare --mount sh -ec '${hide}; ${install}'`), thisVersion);
  });
});
