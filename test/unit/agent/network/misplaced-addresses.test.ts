/** Tests the alert about virtual IPs that clients cannot find. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseClusterConfig } from '../../../../src/config/cluster.ts';
import type { ModuleConfig } from '../../../../src/config/model.ts';
import { parseModuleConfig } from '../../../../src/config/module.ts';
import type { OwnAddress } from '../../../../src/config/reach.ts';
import { Alerts } from '../../../../src/agent/alerts/active-alerts.ts';
import { Strays } from '../../../../src/agent/upkeep/misplaced-addresses.ts';
import { config } from '../../../support/config/fixtures.ts';

const cluster = config(
  parseClusterConfig(`<cluster><lans><lan name="net">
    <node name="a" addr="10.0.0.1"/><node name="b" addr="10.0.0.2"/><node name="c" addr="10.0.0.3"/>
  </lan></lans><arbiter type="witness" name="w" addr="10.0.0.9"/></cluster>`),
);
const farm = (addr: string): ModuleConfig =>
  config(
    parseModuleConfig(
      `<safe><service mode="farm"><vip><interface_list><interface>
        <virtual_interface type="vmac_invisible"><virtual_addr addr="${addr}"/></virtual_interface>
        </interface></interface_list></vip></service></safe>`,
      { name: 'web', cluster },
    ),
  );
const mirror = config(
  parseModuleConfig(
    `<safe><service mode="mirror"><heart servers="a b"><heartbeat name="net"/></heart>
      <rfs><replicated dir="/srv/db"/></rfs><vip><interface_list><interface>
      <real_interface><virtual_addr addr="172.16.0.9"/></real_interface>
      </interface></interface_list></vip></service></safe>`,
    { name: 'web', cluster },
  ),
);
const own: readonly OwnAddress[] = [{ device: 'eth0', addr: '10.0.0.1', prefix: 24 }];

function setup(first: ModuleConfig, me = 0) {
  const module = { config: first, stopped: false };
  const world = { addresses: own };
  const alerts = new Alerts(
    () => 0,
    () => undefined,
  );
  const strays = new Strays({
    me,
    modules: () => [['web', module]],
    cluster: () => cluster,
    addresses: () => world.addresses,
    alerts,
  });
  const look = (times: number): readonly string[] => {
    for (let i = 0; i < times; i++) strays.look();
    return alerts.list().map(({ id, message }) => `${id} ${message}`);
  };
  return { module, world, look };
}

const alert =
  'module.web.reach web: virtual IP 172.16.0.9 is not in any network of this server, so clients would not find it [HF-CONFIG-141]';

test('a virtual IP in no network of the server, while the module runs', () => {
  const { module, world, look } = setup(farm('172.16.0.9'));
  assert.deepEqual(look(9), []);
  assert.deepEqual(look(1), [alert]);
  module.stopped = true;
  assert.deepEqual(look(1), []);
  module.stopped = false;
  assert.deepEqual(look(10), [alert]);
  // The server now has an address in that network.
  world.addresses = [{ device: 'eth0', addr: '172.16.0.1', prefix: 16 }, ...own];
  assert.deepEqual(look(1), []);
});

test('addresses that come one after the other are no news', () => {
  const { world, look } = setup(farm('10.0.0.100'));
  world.addresses = [{ device: 'eth0', addr: '10.0.0.1', prefix: 32 }];
  assert.deepEqual(look(9), []);
  world.addresses = own;
  assert.deepEqual(look(20), []);
});

test('of a mirror on its two servers only: a distant copy may be in another network', () => {
  assert.deepEqual(setup(mirror).look(10), [alert]);
  assert.deepEqual(setup(mirror, 2).look(10), []);
});
