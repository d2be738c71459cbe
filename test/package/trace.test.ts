/** Tests `holdfast trace` under the package's unit and Node.js, without libpcap and with it. */
import assert from 'node:assert/strict';
import { realpathSync } from 'node:fs';
import { test } from 'node:test';
import { DebianLab, formCluster, skip } from './servers.ts';

const library = '/usr/lib/x86_64-linux-gnu/libpcap.so.0.8';

test('a trace asks for libpcap, and works as soon as it is there', { skip }, async (t) => {
  const options = { mounts: { '/opt/libpcap': realpathSync(library) } };
  const world = await DebianLab.up([options, options], { clientAddresses: 1 });
  t.after(() => world.down());
  const { lab, servers } = world;
  const first = world.server(0);
  await Promise.all(servers.map((server) => server.install()));
  assert.match(await first.sh('dpkg -s holdfast'), /^Recommends:.*libpcap0\.8/m);
  assert.ok(first.exists('/usr/share/doc/holdfast/licenses/cap.txt'));
  await formCluster(first, world.server(1));
  await first.holdfast('float', lab.vip());

  const line = `holdfast trace ${lab.vip()} --seconds 2`;
  const { code, said } = await first.attempt(line);
  assert.match(said, /HF-TRACE-002[^]*apt install libpcap0\.8/);
  assert.equal(code, 1);

  await Promise.all(servers.map((server) => server.sh(`cp /opt/libpcap ${library}`)));
  await lab.host('clients').spawn(['ping', '-qi0.2', lab.vip()]);
  assert.match(await first.sh(line), /accepted[^]*ok: s. answers .* on ping/);
});
