/** Tests the virtual IPs of a mirror on the server of its distant copy. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseClusterConfig, parseModuleConfig } from '../../../../../src/config/index.ts';
import { DistantVip, type DistantVipPorts } from '../../../../../src/agent/mirror/vip/distant.ts';
import type { MirrorPhase } from '../../../../../src/agent/mirror/state.ts';
import type { MirrorAddress } from '../../../../../src/agent/mirror/automatic/ports.ts';
import { config } from '../../../../support/config/fixtures.ts';

const cluster = config(
  parseClusterConfig(`<cluster><lans>
 <lan name="wan"><node name="db1" addr="10.1.0.1"/><node name="db2" addr="10.1.0.2"/>
  <node name="dr1" addr="10.1.0.3"/></lan>
 <lan name="net"><node name="db1" addr="10.0.0.1"/><node name="db2" addr="10.0.0.2"/></lan>
</lans></cluster>`),
);
const module = config(
  parseModuleConfig(
    `<safe><service mode="mirror"><heart><heartbeat name="net"/></heart>
 <rfs><replicated dir="/srv/data"/><distant node="dr1" lan="wan"/></rfs>
 <vip><interface_list><interface name="eth0"><real_interface>
  <virtual_addr addr="10.1.0.100" where="one_side_alias"/>
 </real_interface></interface></interface_list></vip><user/></service></safe>`,
    { name: 'db', cluster },
  ),
);

/** Records what is done with the addresses, in order. */
function make(over: Partial<DistantVipPorts> = {}) {
  const done: string[] = [];
  const alerts = new Map<string, string>();
  const say = (what: string) => () => void done.push(what);
  const address: MirrorAddress = {
    devices: [],
    perform: async (order) => void done.push(order),
    reannounce: say('reannounce'),
    guard: say('guard'),
    adopt: (isOpen) => void done.push(`adopt ${isOpen}`),
    status: () => ({ addrs: [], open: done.at(-1) === 'open', device: null, hook: null }),
    abandon: say('abandon'),
    remove: say('remove'),
  };
  const vip = new DistantVip('db', {
    isDistant: () => true,
    isAutomatic: () => true,
    formerSlot: () => undefined,
    takeSlot: (wanted) => wanted ?? 3,
    addresses: () => [{ device: 'eth0', addr: '10.1.0.3', prefix: 24 }],
    open: () => address,
    clear: say('clear'),
    lease: (slot, ms) => void done.push(`lease ${slot} ${ms === null ? 'ends' : 'runs'}`),
    alert: (id, on, _severity, text) => (on ? alerts.set(id, text) : alerts.delete(id)),
    ...over,
  });
  const follow = async (...phases: readonly MirrorPhase[]): Promise<void> => {
    for (const phase of phases) await vip.follow(module, phase, 'prim');
  };
  return { vip, done, alerts, follow };
}

test('it is there before the application, open while that runs, and gone before the directories', async () => {
  const { done, follow } = make();
  await follow('prestart', 'opening', 'waiting', 'starting', 'serving');
  assert.deepEqual(done.splice(0).slice(0, 2), ['lease 3 runs', 'on']);
  await follow('stopping', 'forcing', 'unmounting', 'poststop');
  assert.deepEqual(done, ['shut', 'shut', 'off', 'remove', 'lease 3 ends']);
});

test('it is left to the operator where no arbiter decides, unless it is here already', async () => {
  const byHand = make({ isAutomatic: () => false });
  await byHand.follow('starting', 'serving', 'unmounting');
  assert.deepEqual(byHand.done, []);
  const back = make({ isAutomatic: () => false, formerSlot: () => 5 });
  back.vip.adopt(module, 'serving', 'prim');
  assert.deepEqual(back.done, ['lease 5 runs', 'adopt true']);
});

test('an address that belongs to no network of the server is reported, and nothing waits for it', async () => {
  const { done, alerts, follow } = make({
    addresses: () => [{ device: 'eth0', addr: '10.9.0.3', prefix: 24 }],
  });
  await follow('starting', 'serving');
  assert.deepEqual(done, []);
  assert.match(alerts.get('module.db.vip') ?? '', /10\.1\.0\.100 does not belong to any network/);
  await follow('unmounting');
  assert.equal(alerts.size, 0);
});

test('a routed address is missing until it is open, unless it is left to the operator', async () => {
  const section = module.vip ?? assert.fail();
  const iface = { ...(section.interfaces[0] ?? assert.fail()), arrival: 'route' } as const;
  const routed = { ...module, vip: { ...section, interfaces: [iface] } };
  const failing = make({ open: () => assert.fail('there is no eth0') }).vip;
  failing.adopt(routed, 'serving', 'prim');
  assert.deepEqual([failing.isMissing(routed), failing.isMissing(module)], [true, false]);
  failing.abandon();
  for (const isAutomatic of [true, false]) {
    const { vip } = make({ isAutomatic: () => isAutomatic });
    await vip.follow(routed, 'starting', 'prim');
    assert.equal(vip.isMissing(routed), isAutomatic);
    await vip.follow(routed, 'serving', 'prim');
    assert.equal(vip.isMissing(routed), false);
  }
});
