import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkEditedBucket } from '../../../src/arbiter/bucket-setup.ts';
import { arbiterNode } from '../../../src/arbiter/place.ts';
import { parseClusterConfig, renderClusterXml } from '../../../src/config/cluster.ts';

const nodes = '<node name="a" addr="10.0.0.1"/><node name="b" addr="10.0.0.2"/>';
const parse = (url: string) =>
  parseClusterConfig(
    `<cluster><lans><lan name="n">${nodes}</lan></lans><arbiter type="bucket" url="${url}"/></cluster>`,
  );

test('the URL of a bucket gets one form, and may name the region', () => {
  for (const [typed = '', region, url = typed] of [
    [' HTTPS://Store.Example:443//b/Site/ ', 'us-east-1', 'https://store.example/b/Site'],
    ['https://b.s3.eu-central-1.amazonaws.com', 'eu-central-1'],
    ['https://b.s3.eusc-de-east-1.amazonaws.eu', 'eusc-de-east-1'],
    ['https://s3.dualstack.ap-south-1.amazonaws.com/b', 'ap-south-1'],
    ['https://s3-my-bucket.s3.amazonaws.com', 'us-east-1'],
    ['https://s3.my-company.example/b', 'us-east-1'],
    ['http://[fd00::9]:9000/b', 'us-east-1'],
  ]) {
    const { config } = parse(typed);
    assert.ok(config !== null, typed);
    assert.deepEqual(config.arbiter, {
      type: 'bucket',
      url,
      region,
      secret: 'bucket',
      caFile: null,
    });
    assert.equal(parseClusterConfig(renderClusterXml(config)).config?.signature, config.signature);
  }
});

test('a starting agent accepts a bucket that it cannot test, unless it is misplaced', async () => {
  const tester = { node: 'a', clusterId: 'c', secretOf: () => null };
  const start = (url: string) => {
    const { config } = parse(url);
    assert.ok(config !== null);
    return checkEditedBucket({ ...config, arbiter: null }, config, tester);
  };
  await start('https://store.test/b');
  await assert.rejects(start('http://localhost/b'));
});

test('a bucket on a node is recognised', () => {
  const { config, warnings } = parse('http://10.0.0.2:9000/b');
  assert.ok(warnings.some(({ code }) => code === 'HF-CONFIG-551'));
  assert.equal(config && arbiterNode(config), 1);
});
