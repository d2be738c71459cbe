/** Tests a farm whose servers have their cards in bridges, as hypervisors do. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LabCluster, setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import { patientTiming, skip } from '../../support/lab/support.ts';

const guests = Array.from({ length: 24 }, (_, n) => `10.50.21.${n + 1}`);

const bridgeOf = (host: Host): string => `
  ip link add br0 address $(cat /sys/class/net/eth0/address) type bridge
  ip address flush eth0; ip link set eth0 master br0; ip link set br0 up
  ip address add ${host.address()}/16 dev br0; ip address add ${host.address(0, 6)}/64 dev br0 nodad`;

const guest = `
  ip netns add guest; ip link add tap0 type veth peer name eth0 netns guest
  ip link set tap0 master br0 up; ip -n guest link set eth0 up
  for addr in ${guests.join(' ')}; do ip -n guest address add $addr/16 dev eth0; done`;

test('a farm on bridges serves their guests, and is protected', {
  skip,
  timeout: 120_000,
}, async (t) => {
  const lab = await Lab.up({ hosts: 2, clients: 0, xdpPass: false });
  t.after(() => lab.down());
  const s1 = lab.host('s1');
  for (const host of lab.hosts) await host.exec(['sh', '-ec', bridgeOf(host)]);
  await s1.exec(['sh', '-ec', guest]);
  const cluster = await LabCluster.start(lab, patientTiming);
  const [VIP4, VIP6] = [lab.vip(), lab.vip(1, 6)];
  const macros = { VIP4, VIP6, TYPE: 'vmac_invisible', PORTS: '1', TOOL: toolPath() };
  await cluster.install('web', 'test/fixtures/modules/lab_farm', (xml) =>
    setMacros(xml, macros).replaceAll(/<host name="s3".*/g, ''),
  );
  await cluster.startModule('web');
  await cluster.settled('web', cluster.hosts);

  const get = ['ip', 'netns', 'exec', 'guest', 'curl', '-sm5', '--noproxy', '*', `${VIP4}:180`];
  const servers = new Set<string | undefined>();
  for (const addr of guests)
    servers.add(/s\d/.exec((await s1.exec([...get, '--interface', addr])).stdout)?.[0]);
  assert.deepEqual(servers, new Set(['s1', 's2']));
  await cluster.until('the verdict "protected"', (all) =>
    all.every(({ modules }) => modules[0]?.protection?.verdict === 'protected'),
  );

  await cluster.cli(s1, ['stop', '-m', 'web']);
  assert.doesNotMatch((await s1.exec(['ip', 'link', 'show', 'br0'])).stdout, /PROMISC/);
});
