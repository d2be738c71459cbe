/** Tests `<provider>`, and the secrets that it names. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { conflictsBetween } from '../../../src/config/conflicts.ts';
import { checkProviderSecret, tokenIn } from '../../../src/provider/credentials.ts';
import { config, moduleXml, parseModule, places } from '../../support/config/fixtures.ts';
import { floatXml } from '../../support/provider/fixtures.ts';

const read = (element: string) => config(parseModule(floatXml(element))).provider;

test('the type and the region are enough, and lists take any separator', () => {
  const aws = read(
    '<provider type="aws" region=" EU-central-1" route_tables="rtb-a, rtb-b;rtb-a"/>',
  );
  assert.deepEqual(
    [aws?.secret, aws?.endpoint, aws?.routeTables],
    ['aws', 'https://ec2.eu-central-1.amazonaws.com', ['rtb-a', 'rtb-b']],
  );
  const sovereign = read('<provider type="aws" region="eusc-de-east-1"/>');
  assert.equal(sovereign?.endpoint, 'https://ec2.eusc-de-east-1.amazonaws.eu');
  assert.equal(read('<provider type="hetzner"/>')?.secret, 'hetzner');
  assert.deepEqual(read('<provider pause="2m"/>')?.pauses, { firstMs: 120_000, lastMs: 120_000 });
});

test('a script gets no verbs that it has not asked for', () => {
  const script = read('<provider type="script"/>');
  assert.deepEqual([read(''), script?.checks, script?.validates], [undefined, false, false]);
});

test('what cannot work is refused', () => {
  const hosts = '<host name="web1" id="1"/><host name="web2" id="1"/>';
  for (const [element, place] of [
    ['<provider type="aws"/>', '542:4'],
    ['<provider type="aws" region="eu-central-1a"/>', '543:4'],
    ['<provider type="hetzner"><host name="web1" id="web1"/></provider>', '543:4'],
    ['<provider type="hetzner" endpoint="http://me:password@localhost"/>', '544:4'],
    [`<provider type="hetzner">${hosts}</provider>`, '545:4'],
  ] as const) {
    assert.deepEqual(places(parseModule(floatXml(element)).errors), [place]);
  }
  const byArp = floatXml('<provider type="hetzner"/>').replace(' arrival="provider"', '');
  assert.deepEqual(places(parseModule(byArp).errors), ['541:4']);
  const farm = moduleXml.replace(/<interface\b/, '$& arrival="provider"');
  assert.match(places(parseModule(farm).errors).join(), /540/);
});

test('two modules cannot share a /64 at Hetzner Cloud', () => {
  const modules = ['2001:db8::1', '2001:db8:0:1::1', '2001:db8::2'].map((addr, at) => ({
    ...config(parseModule(floatXml('<provider type="hetzner"/>', [addr]))),
    name: `m${at}`,
  }));
  assert.match(conflictsBetween(modules).join('\n'), /^.*"m0" and "m2".*2001:db8::\/64.*$/);
});

test('a token is read as people paste it, and never shown', () => {
  for (const text of [
    '\ufeff abc123\r\n',
    'export HCLOUD_TOKEN="abc123"',
    "token = 'abc123'",
    'Bearer abc123',
  ]) {
    assert.equal(tokenIn(text), 'abc123');
  }
  for (const value of [null, 'abc123 def']) {
    const refusal = { code: 'HF-PROVIDER-001', message: /^(?!.*abc123)/ };
    assert.throws(() => checkProviderSecret('hetzner', 'hetzner', value), refusal);
  }
});
