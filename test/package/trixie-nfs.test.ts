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
