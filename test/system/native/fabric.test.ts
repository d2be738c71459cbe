/**
 * Tests when a module may use a network device: not while the link is restarting because a filter
 * was attached.
 */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { parseClusterConfig, parseModuleConfig } from '../../../src/config/index.ts';
import { Alerts } from '../../../src/agent/alerts/active-alerts.ts';
import { Fabric, type FabricOptions } from '../../../src/agent/network/fabric.ts';
import { PeerTable } from '../../../src/agent/peers/peers.ts';
import { MacFile } from '../../../src/agent/state/runtime.ts';
import type { Beat } from '../../../src/native/beat.ts';
import { loadFilterAddon, openFilter } from '../../../src/native/filter.ts';
import { type Link, openLink } from '../../../src/native/link.ts';
import { config } from '../../support/config/fixtures.ts';
import { temporaryPaths } from '../../support/module/helpers.ts';
import { pinDir, shell } from '../../support/native/filter-pair.ts';
import { lacks } from '../../support/privileges.ts';

const skip = lacks('namespaces', 'BPF');

const cluster = config(
  parseClusterConfig(`<cluster><lans><lan name="net">
    <node name="a" addr="10.9.0.1"/><node name="b" addr="10.9.0.2"/></lan></lans></cluster>`),
);
const farmWith = (attributes: string) =>
  config(
    parseModuleConfig(
      `<safe><service mode="farm"><vip><interface_list><interface ${attributes}>
      <virtual_interface type="vmac_invisible"><virtual_addr addr="10.9.0.100"/></virtual_interface>
      </interface></interface_list></vip></service></safe>`,
      { name: 'web', cluster },
    ),
  );
const farm = farmWith('');

/** Creates the fabric of server a, whose device d0 has the address from cluster.xml. */
function fabricOf(t: TestContext, link: Link, options: Partial<FabricOptions> = {}): Fabric {
  const beat: Pick<Beat, 'configure' | 'announce' | 'nowMs'> = {
    configure: () => undefined,
    announce: () => undefined,
    nowMs: () => 1_000_000,
  };
  const alerts = new Alerts(
    () => 0,
    () => undefined,
  );
  return new Fabric(cluster, {
    me: 0,
    beat: beat as Beat,
    link,
    peers: new PeerTable(cluster, 0, alerts, new MacFile(temporaryPaths(t).run)),
    openFilter,
    pinDir,
    clusterId: '',
    beatKey: new Uint8Array(32),
    hashKey: new Uint8Array(16),
    ...options,
  });
}

describe('a network card that begins anew when a program is attached to it', { skip }, () => {
  if (skip !== false) return;
  loadFilterAddon().sandbox();

  test('a module waits for its link, and until the others behind it can have been heard', (t) => {
    shell(`ip link add d0 type veth peer name d1; ip link set d1 up; ip link set d0 up
      ip addr add 10.9.0.1/24 dev d0`);
    const card = { up: true, nowMs: 1_000_000 };
    const link: Link = openLink();
    const devices = link.devices.bind(link);
    link.devices = () => devices().map((one) => (one.name === 'd0' ? { ...one, ...card } : one));
    const beat: Pick<Beat, 'configure' | 'announce' | 'nowMs'> = {
      configure: () => undefined,
      announce: () => undefined,
      nowMs: () => card.nowMs,
    };
    const fabric = fabricOf(t, link, {
      beat: beat as Beat,
      openFilter: (options) => {
        const filter = openFilter(options);
        filter.choose = () => {
          card.up = false;
        };
        return filter;
      },
    });
    fabric.release();
    const open = () => fabric.devicesFor(farm, 'a');
    assert.throws(open, { code: 'HF-AGENT-021' });
    card.nowMs += 4000;
    card.up = true;
    // If the device were ready now, all other servers would seem to be dead.
    assert.throws(open, { code: 'HF-AGENT-021' });
    card.nowMs += 1000;
    assert.deepEqual(
      open().map(({ name }) => name),
      ['d0'],
    );
    fabric.closeDevices(fabric.devices());
    link.close();
    shell('ip link del d0');
  });
});

describe('a device on which native XDP is harmless', { skip }, () => {
  if (skip !== false) return;

  test('has the filter at tc for a mirror, at XDP for a farm, and where `hook` says', (t) => {
    shell(`ip link add d0 type veth peer name d1; ip link set d1 up; ip link set d0 up
      ip addr add 10.9.0.1/24 dev d0`);
    const pass = loadFilterAddon().attachPass('d1');
    const link = openLink();
    const fabric = fabricOf(t, link);
    fabric.release();
    const mirror = { ...farm, name: 'db', service: { ...farm.service, mode: 'mirror' } } as const;
    const hooks = [mirror, farm, farmWith('hook="tc"')].map(
      (module) => fabric.devicesFor(module, 'a')[0]?.info().hook,
    );
    assert.deepEqual(hooks, ['tc', 'xdp-native', 'tc']);
    fabric.closeDevices(fabric.devices());
    pass.close();
    link.close();
    shell('ip link del d0');
  });
});

describe('a server without its address of cluster.xml', { skip }, () => {
  if (skip !== false) return;
  loadFilterAddon().sandbox();

  // Without the MAC address, the other servers could not forward packets to this one, and clients
  // would get no answer or two answers.
  test('goes on naming its MAC address on that network', (t) => {
    shell(`ip link add d0 type veth peer name d1; ip link set d1 up; ip link set d0 up
      ip addr add 10.9.0.1/24 dev d0`);
    const link = openLink();
    const mac = link.devices().find(({ name }) => name === 'd0')?.mac;
    assert.ok(mac !== undefined);
    const fabric = fabricOf(t, link);
    assert.deepEqual(fabric.ownMacs(), { net: mac });
    shell('ip addr flush dev d0 scope global; ip addr add 10.9.0.77/24 dev d0');
    assert.deepEqual(fabric.ownMacs(), { net: mac });
    link.close();
    shell('ip link del d0');
  });
});
