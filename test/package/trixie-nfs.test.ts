/** The preset for NFS with the daemons of Debian 13. test/vm has the test with the kernel's server. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { Lab } from '../../src/lab/lab.ts';
import { packageRoot } from '../../src/system/version.ts';
import { sh } from '../support/lab/spoiled/world.ts';
import { eventually, skip } from '../support/lab/support.ts';
import { TrixieHost } from './trixie-host.ts';

const fileOfPreset = (name: string): string =>
  readFileSync(join(packageRoot, 'presets/nfs', name), 'utf8');

/** Answers as the rpcbind and the statd of a client, and notes the sender and state of each SM_NOTIFY. */
const client = `const socket = require('dgram').createSocket('udp4').bind(111, '127.0.0.9');
socket.on('message', (call, { address, port }) => {
  const isNotice = call.readUInt32BE(12) === 100024;
  if (isNotice) require('fs').appendFileSync('/run/notices', address + ' ' + call.at(-1) + '\\n');
  const reply = Buffer.alloc(28);
  call.copy(reply, 0, 0, 4);
  reply.writeUInt32BE(1, 4);
  reply.writeUInt32BE(111, 24);
  socket.send(reply, port, address);
});`;

describe('NFS on Debian 13', { skip, timeout: 120_000 }, () => {
  let lab: Lab;
  let host: TrixieHost;
  before(async () => {
    lab = await Lab.up({ hosts: 1, clients: 0 });
    host = await TrixieHost.boot(lab.host('s1'));
  });
  after(async () => {
    await host?.stop();
    await lab?.down();
  });

  test('fsidd keeps a replicated file open, and so moves with the server', async () => {
    const { companions } = JSON.parse(fileOfPreset('preset.json')) as { companions: string[] };
    const holders = () => sh(host, `find /proc/[0-9]*/fd -lname '/var/lib/nfs/*'`, false);
    await sh(host, 'systemctl start fsidd');
    await eventually('its database', async () => (await holders()) || null);
    await sh(host, `systemctl stop ${companions.join(' ')}`);
    assert.equal(await holders(), '');
  });

  test('the health check notices a mountd that is frozen, or only silent', async () => {
    const ready = () => sh(host, `${packageRoot}/presets/nfs/ready || echo "exit $?"`);
    // These files stand for the kernel's server.
    await sh(
      host,
      `mount -t tmpfs none /proc/fs; mkdir /proc/fs/nfsd; cd /proc/fs/nfsd; echo 0 >threads; : >portlist
      systemctl start rpcbind; systemd-run --unit mountd rpc.mountd -F -p 20048
      until rpcinfo -T tcp localhost mountd 3; do systemctl is-active mountd; done`,
    );
    assert.equal(await ready(), 'nfsd has no threads\nexit 1');
    await sh(host, 'echo 8 >/proc/fs/nfsd/threads');
    assert.equal(await ready(), '');
    await sh(host, 'systemctl kill -s STOP mountd');
    assert.match(await ready(), /rpc.mountd .*\nexit 1/);
    await sh(host, 'systemctl kill -s CONT mountd; systemctl freeze mountd');
    assert.equal(await ready(), 'rpc.mountd does not answer\nexit 1');
    await sh(host, 'echo tcp 20048 >/proc/fs/nfsd/portlist');
    assert.match(await ready(), /^holdfast-alive: .*busy$/);
    await sh(host, 'systemctl thaw mountd; systemctl stop mountd rpcbind.socket rpcbind');
  });

  test('the inspection finds the exports, and demands their fsid', async () => {
    const inspect = `SAFEUSERBIN=${packageRoot} HOLDFAST_STATE=PRIM ${packageRoot}/presets/nfs/inspect`;
    await sh(host, `mkdir '/srv/our 1'; echo '"/srv/our 1" *(rw,fsid=1)' >/etc/exports`);
    assert.match(await sh(host, inspect), /^risk The running server exports nothing/);
    host.writeFile('/var/lib/nfs/etab', '/srv/our\\0401\t*(rw,fsid=1)\n');
    assert.match(await sh(host, inspect), /^ok .*\ndata \/srv\/our 1$/);
    host.writeFile('/var/lib/nfs/etab', '/srv\t*(rw)\n');
    assert.match(await sh(host, inspect), /^risk An export has no fsid/m);
  });

  test('each virtual IP tells a client of the same restart', async () => {
    const vips = [lab.vip(1), lab.vip(2), lab.vip(3)];
    const folder = '/etc/systemd/system/rpc-statd-notify.service.d';
    await sh(
      host,
      `mkdir ${folder}; : >/run/notices
      for vip in ${vips.join(' ')}; do ip addr add $vip/32 dev eth0; done
      echo 0100007f 000186b5 00000003 00000010 ${'0'.repeat(32)} 127.0.0.9 s1 >/var/lib/nfs/sm/127.0.0.9`,
    );
    // The condition asks for the kernel's server.
    const settings = fileOfPreset('notify.conf').replace(/^ExecCondition=.*/m, '');
    host.writeFile(`${folder}/holdfast-vip.conf`, settings.replace('%VIPS%', vips.join(' ')));
    host.writeFile(`${folder}/holdfast-notify.sh`, fileOfPreset('notify.sh'));
    await host.spawn([process.execPath, '-e', client]);
    await sh(host, 'systemctl daemon-reload; systemctl start rpc-statd-notify');
    const notices = await eventually('three notices', async () => {
      const all = (await sh(host, 'sort -u /run/notices')).split('\n');
      return all.length >= vips.length ? all : null;
    });
    assert.deepEqual(
      notices,
      vips.map((vip) => `${vip} 3`),
    );
  });
});
