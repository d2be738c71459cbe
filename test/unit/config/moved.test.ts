/** Tests how the cluster.xml of a single server follows its address and its name. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseClusterConfig } from '../../../src/config/cluster.ts';
import {
  type Candidate,
  movedAddresses,
  withAddresses,
  withName,
} from '../../../src/config/moved.ts';
import { config } from '../../support/config/fixtures.ts';

const xml = `<cluster>
  <!-- <node name="s1" addr="10.0.0.1"/> was the first address -->
  <lans>
    <lan name="net1"><node name='s1' addr = "10.0.0.1"/></lan>
    <lan name="net2"><node addr="203.0.113.9" laddr="10.1.0.1" name="s1"/></lan>
  </lans>
</cluster>`;
const single = config(parseClusterConfig(xml));
const at = (addr: string, isRouted = false, prefix = 24): Candidate => ({ addr, prefix, isRouted });
const moved = (...there: readonly Candidate[]) => Object.fromEntries(movedAddresses(single, there));

test('a lost address is followed by the one in its network, or the routed one, or the only one', () => {
  assert.deepEqual(moved(at('10.0.0.1'), at('10.1.0.1'), at('10.0.0.9')), {});
  assert.deepEqual(moved(at('10.1.0.1'), at('192.168.7.1', true), at('10.0.0.9')), {
    '10.0.0.1': '10.0.0.9',
  });
  const routed = moved(at('10.1.0.1'), at('172.17.0.1'), at('192.168.7.1', true));
  assert.deepEqual(routed, { '10.0.0.1': '192.168.7.1' });
  assert.deepEqual(moved(at('10.1.0.1'), at('172.17.0.1')), { '10.0.0.1': '172.17.0.1' });
  // Nothing says which of these is meant, and an address of the other family is no successor.
  assert.deepEqual(moved(at('10.1.0.1'), at('172.17.0.1'), at('172.18.0.1')), {});
  assert.deepEqual(moved(at('10.1.0.1'), at('fd00::1')), {});
  // Each address is used once.
  assert.deepEqual(moved(at('192.168.7.1', true)), { '10.0.0.1': '192.168.7.1' });
});

test('a server with others in its cluster keeps its addresses, because they must find it', () => {
  const pair = `<cluster><lans><lan name="a"><node name="s1" addr="10.0.0.1"/>
    <node name="s2" addr="10.0.0.2"/></lan></lans></cluster>`;
  const both = config(parseClusterConfig(pair));
  assert.equal(movedAddresses(both, [at('10.0.0.9')]).size, 0);
});

test('only the address and the name change in the file', () => {
  const next = new Map([
    ['10.0.0.1', '192.168.7.1'],
    ['10.1.0.1', '192.168.8.1'],
  ]);
  const followed = withName(withAddresses(xml, next), 's1', 'shop');
  const own = `<lan name="net1"><node name='shop' addr = "192.168.7.1"/></lan>`;
  const nat = `<node addr="203.0.113.9" laddr="192.168.8.1" name="shop"/>`;
  assert.ok(followed.includes(own) && followed.includes(nat), followed);
  assert.ok(followed.includes('<!-- <node name="s1" addr="10.0.0.1"/> was the first address -->'));
  assert.deepEqual(config(parseClusterConfig(followed)).nodes, [{ id: 0, name: 'shop' }]);
});
