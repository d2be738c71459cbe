/** Tests a userconfig.xml as a form: which fields it has, and that filling them in changes nothing else. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { fillMacros, macroFields, macroFinder } from '../../../src/config/form.ts';
import { parseClusterConfig, parseModuleConfig } from '../../../src/config/index.ts';

const cluster = parseClusterConfig(`<cluster><lans><lan name="net">
  <node name="a" addr="10.0.0.1"/><node name="b" addr="10.0.0.2"/></lan></lans></cluster>`).config;
assert.ok(cluster !== null);
const parse = (xml: string) => parseModuleConfig(xml, { name: 'db', cluster });

/** A farm whose variables contain two macros, so that the result of their expansion can be seen. */
const farm = (macros: string): string => `\ufeff<?xml version="1.0"?>\r
<!-- The file. -->\r
<safe>\r
${macros}\r
  <service mode="farm"><user><var name="ONE" value="%ONE%"/><var name="TWO" value="%TWO%"/></user></service>\r
</safe>\r
`;
const plain = farm(`  <!-- The first
       value. -->
  <macro name='ONE'   value='1' /><!-- stays --><macro value="2" name="TWO"/>`);

describe('the form of a configuration', () => {
  test('has a field for each macro, with the comment above it and what its value is', () => {
    const xml = `<safe>
  <!-- An address. -->
  <macro name="VIP" value="10.0.0.9"/>
  <macro name="LAN" value="net"/>

  <macro name="HTTP_PORT" value="80"/>
  <!-- Too far away. -->

  <macro name="WAY" value="on_addr"/>
  <service mode="farm"><farm><lan name="%LAN%"/></farm><vip><interface_list><interface>
    <virtual_interface type="vmac_invisible"><virtual_addr addr="%VIP%" where="alias"/></virtual_interface>
  </interface></interface_list><loadbalancing_list><group name="g">
    <rule port="%HTTP_PORT%" filter="%WAY%"/></group></loadbalancing_list></vip><user/></service>
</safe>`;
    const fields = macroFields(xml).map(({ name, kind, help, isAdvanced, allowed }) => [
      name,
      kind,
      help,
      isAdvanced,
      allowed.length,
    ]);
    assert.deepEqual(fields, [
      ['VIP', 'address', 'An address.', false, 0],
      ['LAN', 'network', 'An address.', false, 0],
      ['HTTP_PORT', 'port', '', true, 0],
      ['WAY', 'text', '', true, 3],
    ]);
  });

  test('is empty without macros, and for a file that is not well-formed', () => {
    assert.deepEqual(macroFields('<safe><service mode="farm"><user/></service></safe>'), []);
    assert.deepEqual(macroFields('<safe><macro name="A" value="1"/>'), []);
    assert.deepEqual(macroFields(''), []);
  });

  test('leaves everything but the values as it is', () => {
    const { xml } = fillMacros(plain, { TWO: 'zwei', NONE: 'x', __proto__: 'y' });
    assert.equal(xml, plain.replace('value="2"', 'value="zwei"'));
    const same = Object.fromEntries(macroFields(plain).map(({ name, value }) => [name, value]));
    assert.equal(fillMacros(plain, same).xml, plain);
  });

  const hostile: readonly string[] = [
    `"/><service mode="mirror"/><macro name="X" value="`,
    `' onload='x`,
    ']]>',
    '<!-- & -->',
    '&amp; &#10; &lt;',
    '<![CDATA[x]]>',
    '100%',
    '%%',
    '%PATH%',
    '%%x%%',
    '$(reboot) `id` \\ $&',
    ' padded  twice ',
    'Grüße 漢字 😀',
    '\t',
  ];
  for (const value of hostile) {
    test(`passes on exactly ${JSON.stringify(value)}`, () => {
      for (const name of ['ONE', 'TWO']) {
        const { xml, refused } = fillMacros(plain, { [name]: value });
        assert.deepEqual(refused, []);
        const { config, errors } = parse(xml);
        assert.deepEqual(errors, []);
        assert.equal(config?.user?.vars[name], value);
        assert.equal(macroFields(xml).find((field) => field.name === name)?.value, value);
        assert.equal(config?.service.mode, 'farm');
      }
    });
  }

  test('refuses characters that XML does not know, and reports values of several lines', () => {
    for (const value of ['a\0b', '\u001b[31m', '\ud800', '\uffff']) {
      assert.deepEqual(fillMacros(plain, { ONE: value }), { xml: plain, refused: ['ONE'] });
    }
    const { xml } = fillMacros(plain, { TWO: 'a\nb\r\nc' });
    const [error] = parse(xml).errors;
    assert.equal(error?.code, 'HF-CONFIG-025');
    assert.deepEqual(macroFinder(xml)(error.place ?? {}), ['ONE', 'TWO']);
  });

  test('a macro may name another one, but not itself', () => {
    const nested = fillMacros(plain, { TWO: 'http://%%ONE%%/100%' }).xml;
    assert.equal(parse(nested).config?.user?.vars['TWO'], 'http://%1%/100%');
    const [error] = parse(fillMacros(plain, { ONE: '%TWO%', TWO: '%ONE%' }).xml).errors;
    assert.equal(error?.code, 'HF-CONFIG-023');
  });
});

describe('the form of each ready-made module', () => {
  for (const module of readdirSync('modules')) {
    test(module, () => {
      const original = readFileSync(`modules/${module}/conf/userconfig.xml`, 'utf8');
      const fields = macroFields(original);
      assert.ok(fields.length > 0);
      for (const { name, help } of fields) assert.notEqual(help, '', `${name} has no comment`);
      const good: Readonly<Record<string, string>> = {
        address: '10.0.0.9',
        network: 'net',
        directory: '/srv/a & b',
        port: '8123',
      };
      const values = Object.fromEntries(
        fields.flatMap(({ name, kind }) => (kind in good ? [[name, good[kind] ?? '']] : [])),
      );
      const { xml } = fillMacros(original, values);
      assert.deepEqual(parse(xml).errors, []);
      assert.equal(xml.split('\n').length, original.split('\n').length);

      // Every wrong value leads back to its field.
      for (const [name, kind] of fields.map((field) => [field.name, field.kind] as const)) {
        if (!['address', 'network'].includes(kind)) continue;
        const wrong = fillMacros(xml, { [name]: 'no such thing' }).xml;
        const { errors } = parse(wrong);
        const named = errors.flatMap(({ place }) => macroFinder(wrong)(place ?? {}));
        assert.ok(named.includes(name), `${name}: ${errors.map((error) => error.line()).join()}`);
      }
    });
  }
});
