/** Tests virtual IPs against the networks of the server on which they are checked. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { parseClusterConfig, parseModuleConfig } from '../../../src/config/index.ts';
import { checkReach, isNear, type OwnAddress } from '../../../src/config/reach.ts';
import { config, edited, places } from '../../support/config/fixtures.ts';
import { mirrorClusterXml, mirrorXml } from '../../support/config/mirror-cases.ts';

const cluster = config(
  parseClusterConfig(
    edited(mirrorClusterXml, [
      '</lans>',
      '</lans><arbiter type="witness" name="w" addr="10.0.0.9"/>',
    ]),
  ),
);
const own = cluster.lans[0]?.nodes[0]?.laddr ?? '';
const here: readonly OwnAddress[] = [
  { device: 'lo', addr: '127.0.0.1', prefix: 8 },
  { device: 'eth0', addr: own, prefix: 24 },
  { device: 'eth0', addr: 'fd00::1', prefix: 64 },
  { device: 'eth1', addr: '192.168.7.20', prefix: 28 },
  // The virtual IP of this module itself, while it runs.
  { device: 'eth1', addr: '192.168.7.21', prefix: 32 },
];

function parse(addr: string, name = '') {
  const vip = `<vip><interface_list><interface ${name}><real_interface><virtual_addr addr="${addr}"/></real_interface></interface></interface_list></vip>`;
  return parseModuleConfig(edited(mirrorXml, ['<user/>', `${vip}<user/>`]), {
    name: 'db',
    cluster,
  });
}

/** Returns the codes of the errors and warnings for an address. */
function said(addr: string, name = '', all = here): readonly string[] {
  const { errors, warnings } = checkReach(config(parse(addr, name)), cluster, all, 'a.xml');
  return [...errors, ...warnings].map(({ code, place }) => `${code} ${place?.file}:${place?.line}`);
}

describe('a virtual IP that clients would not find', () => {
  const near = own.replace(/\d+$/, '');
  for (const [what, addr, name, codes] of [
    ['in a network of this server', `${near}200`, '', []],
    ['IPv6', 'fd00::200', '', []],
    ['on the device that is named', '192.168.7.22', 'name="eth1"', []],
    ['that is open here now', '192.168.7.21', '', []],
    ['in no network', '172.16.9.9', '', ['HF-CONFIG-141 a.xml:18']],
    ['not on the device that is named', `${near}200`, 'name="eth1"', ['HF-CONFIG-141 a.xml:18']],
    ['of this server itself', '192.168.7.20', '', ['HF-CONFIG-140 a.xml:18']],
    ['the address of the network', '192.168.7.16', '', ['HF-CONFIG-083 a.xml:18']],
    ['the broadcast address', '192.168.7.31', '', ['HF-CONFIG-083 a.xml:18']],
  ] as const) {
    it(what, () => assert.deepEqual(said(addr, name), codes));
  }

  it('a farm is on the device of a network that it names, whatever others the server has', () => {
    const farm = (addr: string, lan: string) => {
      const xml = `<safe><service mode="farm"><farm>${lan}</farm><vip><interface_list><interface>
        <virtual_interface type="vmac_invisible"><virtual_addr addr="${addr}"/></virtual_interface>
        </interface></interface_list></vip></service></safe>`;
      const parsed = config(parseModuleConfig(xml, { name: 'web', cluster }));
      return checkReach(parsed, cluster, here, 'a').warnings.map(({ code }) => code);
    };
    assert.deepEqual(farm(`${near}200`, '<lan name="office"/>'), []);
    assert.deepEqual(farm('192.168.7.22', '<lan name="office"/>'), ['HF-CONFIG-141']);
    assert.deepEqual(farm('172.16.9.9', ''), ['HF-CONFIG-141']);
  });

  it('nothing is said on a machine that is no server of the cluster', () => {
    assert.deepEqual(said('172.16.9.9', '', here.slice(0, 1)), []);
  });

  it('what can be no address of a host is refused wherever it is read', () => {
    for (const addr of ['224.0.0.1', 'ff02::1', '0.0.0.0', '255.255.255.255']) {
      assert.deepEqual(places(parse(addr).errors), ['031:18'], addr);
    }
    // Earlier versions accepted such an address, and it does no harm.
    for (const addr of ['127.0.0.1', '::1']) {
      assert.deepEqual(places(parse(addr).errors), [], addr);
      assert.ok(places(parse(addr).warnings).includes('031:18'), addr);
    }
    assert.deepEqual(places(parse(own).errors), ['081:18']);
  });

  it('networks of any length', () => {
    const at = (addr: string, prefix: number): OwnAddress => ({ device: 'eth0', addr, prefix });
    assert.equal(isNear(at('10.1.2.3', 15), '10.0.200.1'), true);
    assert.equal(isNear(at('10.1.2.3', 16), '10.0.200.1'), false);
    assert.equal(isNear(at('10.1.2.3', 32), '10.1.2.3'), false);
    assert.equal(isNear(at('fd00:0:0:8::1', 61), 'fd00:0:0:f::9'), true);
    assert.equal(isNear(at('fd00:0:0:8::1', 61), 'fd00:0:0:7::9'), false);
    assert.equal(isNear(at('10.1.2.3', 8), 'fd00::1'), false);
  });
});
