import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { parseArrival, withArrival } from '../../../src/config/arrival-option.ts';
import { allClientAddrsOf, arrivesBy } from '../../../src/config/arrival.ts';
import { fillMacros } from '../../../src/config/form.ts';
import { parseClusterConfig, parseModuleConfig } from '../../../src/config/index.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { config, edited } from '../../support/config/fixtures.ts';
import { mirrorClusterXml } from '../../support/config/mirror-cases.ts';

const witness = '</lans><arbiter type="witness" name="w" addr="10.0.0.9"/>';
const cluster = config(parseClusterConfig(edited(mirrorClusterXml, ['</lans>', witness])));
const values = {
  VIP: '192.0.2.1',
  LAN: cluster.lans.find(({ nodes }) => nodes.length === 2)?.name ?? '',
};
const template = (name: string): string =>
  fillMacros(readFileSync(`${packageRoot}/modules/${name}/conf/userconfig.xml`, 'utf8'), values)
    .xml;
const parse = (name: string, option: string) =>
  parseModuleConfig(withArrival(template(name), option), { name, cluster });

test('the ready-made modules are valid with each way, and a repetition changes nothing', () => {
  const common = ['arp', 'route', 'balancer', 'balancer:9011,mode=passthrough'];
  for (const name of ['postgresql', 'mirror', 'float', 'farm', 'nginx_farm']) {
    const providers = name.endsWith('farm') ? [] : ['aws:eu-central-1', 'hetzner', 'provider'];
    for (const option of [...common, ...providers]) {
      const module = config(parse(name, option));
      assert.ok(arrivesBy(module, parseArrival(option).arrival), `${name} with ${option}`);
      assert.deepEqual(allClientAddrsOf(module), [values.VIP]);
      const xml = withArrival(template(name), option);
      assert.equal(withArrival(xml, option), xml);
    }
    assert.equal(withArrival(template(name), 'arp'), template(name));
  }
});

test('the option can be written in several ways', () => {
  for (const option of [
    'balancer:9011,mode=passthrough',
    '\ufeff Balancer : 9011 ; MODE = Passthrough\r\n',
    'balancer port="9011" mode="passthrough"',
    'balancer=9011\u00a0mode=passthrough,',
  ]) {
    const { balancer } = config(parse('float', option));
    assert.deepEqual([balancer?.port, balancer?.mode], [9011, 'passthrough'], option);
  }
  assert.deepEqual(parseArrival('aws:eu-west-1,tables=a,b,endpoint=http://h:1/?a=b').settings, {
    region: 'eu-west-1',
    tables: 'a b',
    endpoint: 'http://h:1/?a=b',
  });
});

test('a wrong option is refused with its cause, and its text stays text', () => {
  for (const [option, cause] of [
    ['', /the ways are arp, balancer/],
    ['constructor', /the ways are/],
    ['route:bird', /route has no settings/],
    ['hetzner:fsn1', /fsn1 does not have the form/],
    ['balancer:1,port=2', /two values for port/],
  ] as const)
    assert.throws(() => parseArrival(option), cause);
  assert.match(parse('float', 'balancer,prot=1').errors[0]?.message ?? '', /prot/);
  assert.match(parse('float', 'balancer:<%PORT%&').errors[0]?.message ?? '', /<%PORT%&/);
});

test('behind a proxy, nginx does not listen on the address of the balancer', () => {
  const [proxied, passed] = ['balancer', 'balancer,mode=passthrough'].map((option) =>
    config(parse('nginx_farm', option)),
  );
  assert.deepEqual([proxied?.ready?.addr, proxied?.user?.vars['VIP']], ['127.0.0.1', '']);
  assert.deepEqual([passed?.ready?.addr, passed?.user?.vars['VIP']], [values.VIP, values.VIP]);
});
