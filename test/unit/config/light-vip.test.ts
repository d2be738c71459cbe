/** Tests the virtual IPs of light modules, which can name several network cards. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { conflictsBetween } from '../../../src/config/conflicts.ts';
import { parseModuleConfig } from '../../../src/config/index.ts';
import { checkReach, networkOf } from '../../../src/config/reach.ts';
import { cluster, config, places } from '../../support/config/fixtures.ts';

function parse(name: string, addr = 'addr="10.0.0.100"', module = 'web', attributes = '') {
  const vip = `<vip${attributes}><interface_list><interface name="${name}"><real_interface>
    <virtual_addr ${addr}/></real_interface></interface></interface_list></vip>`;
  const xml = `<safe><service mode="light">${vip}<user/></service></safe>`;
  return parseModuleConfig(xml, { name: module, cluster });
}

describe('the virtual IP of a light module', () => {
  it('is not watched for clients, and a warning says so if the file asks for it', () => {
    assert.equal(config(parse('eth0')).vip?.idleMs, 'off');
    const asked = parse('eth0', 'addr="10.0.0.100"', 'web', ' idle="1h"');
    assert.deepEqual(places(asked.warnings), ['231:1']);
  });

  it('has no packet filter, and a warning says so if the file names a hook', () => {
    assert.deepEqual(
      places(parse('eth0" hook="tc').warnings).map((place) => place.slice(0, 3)),
      ['239'],
    );
  });

  const spellings = [
    'eth0 eth1',
    'eth0,eth1',
    ' eth0 ,  eth1 ',
    'eth0;eth1',
    'eth0&#9;eth1,',
    'eth0\neth1',
  ];
  for (const text of spellings) {
    it(`can move between the cards ${JSON.stringify(text)}`, () => {
      const [iface] = config(parse(text)).vip?.interfaces ?? [];
      assert.deepEqual(iface?.cards, ['eth0', 'eth1']);
      assert.equal(iface?.virtualInterface?.addrs[0]?.addr, '10.0.0.100');
    });
  }

  it('is refused on the same card twice, or on more than eight', () => {
    assert.deepEqual(places(parse('eth0 eth0').errors), ['103:1']);
    const nine = Array.from({ length: 9 }, (_, n) => `enp${n}s0f0np0`).join(' ');
    assert.deepEqual(places(parse(nine).errors), ['016:1']);
  });

  it('accepts both values of `where`', () => {
    for (const where of ['alias', 'one_side_alias'])
      assert.deepEqual(parse('eth0', `addr="10.0.0.100" where="${where}"`).errors, []);
  });

  it('conflicts with the same address of another module', () => {
    const two = [config(parse('eth0')), config(parse('eth1', 'addr="10.0.0.100"', 'db'))];
    assert.deepEqual(
      conflictsBetween(two).map(({ code }) => code),
      ['HF-CONFIG-078'],
    );
  });

  it('belongs to a network of any of its cards, or to one that it names', () => {
    const own = cluster.lans[0]?.nodes[0]?.laddr ?? '';
    const all = [{ device: 'eth1', addr: own, prefix: 24 }];
    const said = (addr: string) =>
      checkReach(config(parse('eth0 eth1', addr)), cluster, all, 'a').warnings.map(
        ({ code }) => code,
      );
    assert.deepEqual(said(`addr="${own.replace(/\d+$/, '200')}"`), []);
    assert.deepEqual(said('addr="172.16.9.9"'), ['HF-CONFIG-141']);
    assert.deepEqual(said('addr="172.16.9.9" netmask="24"'), []);
  });

  it('has a network', () => {
    assert.equal(networkOf('10.1.2.200', 26), '10.1.2.192');
    assert.equal(networkOf('fd00:1:2:3:4::5', 64), 'fd00:1:2:3::');
    assert.equal(networkOf('10.1.2.3', 0), '0.0.0.0');
  });
});
