/** Tests the settings of addresses that do not arrive by ARP. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { allClientAddrsOf } from '../../../src/config/arrival.ts';
import { virtualAddrsOf } from '../../../src/config/conflicts.ts';
import { parseClusterConfig, parseModuleConfig } from '../../../src/config/index.ts';
import { checkReach } from '../../../src/config/reach.ts';

const nodes = '<node name="s1" addr="10.50.0.1"/><node name="s2" addr="10.50.0.2"/>';
const cluster = parseClusterConfig(
  `<cluster><lans><lan name="net1">${nodes}</lan></lans></cluster>`,
).config;
const own = [{ device: 'eth0', addr: '10.50.0.1', prefix: 32 }];
const [vip, proxy] = ['192.168.1.100', '<balancer port="9010"/>'];

function read(template: string, attributes: string, more = '') {
  assert.ok(cluster);
  const xml = readFileSync(`modules/${template}/conf/userconfig.xml`, 'utf8')
    .replace(/<interface( [^>]*)?>/, `<interface ${attributes}>`)
    .replace('</service>', `${more}$&`);
  const { config, errors, warnings } = parseModuleConfig(xml, { name: 'm', cluster });
  const reach = config === null ? [] : checkReach(config, cluster, own, '').warnings;
  return { config, codes: [...errors, ...warnings, ...reach].map(({ code }) => code.slice(-3)) };
}

test('only ARP needs a network, and each misfit gets its message', () => {
  const monitor = `<check><tcp ident="t" when="both"><to addr="${vip}" port="80"/></tcp></check>`;
  for (const [template, attributes, more, codes] of [
    ['float', '', '', ['141']],
    ['float', 'arrival="route"', '', []],
    ['float', 'arrival="provider"', '', []],
    ['float', 'arrival="balancer"', proxy, []],
    ['float', 'arrival="balancer"', '', ['510']],
    ['float', 'arrival="route" arpreroute="on"', '', ['049']],
    ['float', 'arrival="balancer"', `${proxy}<ready kind="tcp" port="80"/>${monitor}`, ['514']],
    ['nginx_farm', 'arrival="balancer"', proxy, ['511', '513']],
  ] as const)
    assert.deepEqual(read(template, attributes, more).codes, codes, attributes + more);
  assert.ok(read('farm', 'arrival="route" name="a b"').codes.includes('512'));
});

test('the servers have the address of a pass-through balancer, but not that of a proxy', () => {
  const addrs = ['proxy', 'passthrough'].map((mode) => {
    const { config } = read(
      'float',
      'arrival="balancer"',
      `<balancer port="9010" mode="${mode}"/>`,
    );
    return config && { held: virtualAddrsOf(config), shown: allClientAddrsOf(config) };
  });
  assert.deepEqual(addrs, [
    { held: [], shown: [vip] },
    { held: [vip], shown: [vip] },
  ]);
});

test('only a routed address gets a warning for being in a subnet of the server', () => {
  const all = [...own, { device: 'eth0', addr: '192.168.1.7', prefix: 24 }];
  const codes = ['route', 'provider', 'arp'].map((way) => {
    const { config } = read('float', `arrival="${way}"`);
    assert.ok(config && cluster);
    return checkReach(config, cluster, all, '').warnings.map(({ code }) => code);
  });
  assert.deepEqual(codes, [['HF-ROUTE-012'], [], []]);
});
