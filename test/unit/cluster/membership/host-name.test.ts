/** Tests how a server that is alone in its cluster follows its host name. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { followHostName } from '../../../../src/cluster/membership/host-name.ts';
import { clusterInit } from '../../../../src/cluster/membership/join.ts';
import { keyFiles, loadKeys } from '../../../../src/cluster/certificates/pki.ts';
import { loadCluster } from '../../../../src/agent/state/cluster-file.ts';
import { handMade, temporaryPaths } from '../../../support/module/helpers.ts';

async function server(t: TestContext, node = 'old') {
  const paths = temporaryPaths(t);
  mkdirSync(paths.state, { recursive: true });
  await clusterInit({ node, lans: [{ name: 'net1', addr: '10.0.0.1' }], paths });
  assert.equal(await followHostName(paths, 'old'), null);
  await loadCluster(paths);
  const names = async () => {
    const { nodes } = (await loadCluster(paths)).config;
    return [loadKeys(paths).node, ...nodes.map(({ id, name }) => `${id} ${name}`)];
  };
  return { paths, names };
}

test('a single server follows its host name, and keeps its id and its private key', async (t) => {
  const { paths, names } = await server(t);
  const { key } = loadKeys(paths);
  assert.equal(await followHostName(paths, 'new'), 'old');
  assert.deepEqual(await names(), ['new', '0 new']);
  assert.equal(loadKeys(paths).key, key);
  assert.equal(await followHostName(paths, 'new'), null);
});

test('a change that was interrupted is completed at the next start', async (t) => {
  const { paths, names } = await server(t);
  const [xml, known] = [paths.clusterXml, join(paths.state, 'host.json')].map((file) => ({
    file,
    text: readFileSync(file),
  }));
  await followHostName(paths, 'new');
  // The certificate was already written, but nothing after it.
  for (const before of [xml, known]) writeFileSync(before?.file ?? '', before?.text ?? '');
  writeFileSync(paths.formerClusterXml, xml?.text ?? '');
  assert.equal(await followHostName(paths, 'new'), 'old');
  assert.deepEqual(await names(), ['new', '0 new']);
});

test('a name that was chosen, or on which something depends, stays', async (t) => {
  const chosen = await server(t, 'shop');
  assert.equal(await followHostName(chosen.paths, 'new'), null);
  assert.deepEqual(await chosen.names(), ['shop', '0 shop']);

  const used = await server(t);
  handMade(used.paths, 'web', {});
  const file = join(used.paths.modules, 'web/conf/userconfig.xml');
  writeFileSync(
    file,
    '<safe><service mode="light"><user><var name="A" value="old"/></user></service></safe>',
  );
  assert.equal(await followHostName(used.paths, 'new'), null);
  assert.deepEqual(await used.names(), ['old', '0 old']);

  const joined = await server(t);
  const { clusterXml } = joined.paths;
  const second = readFileSync(clusterXml, 'utf8').replace(
    '</lan>',
    '<node name="b" addr="10.0.0.2"/></lan>',
  );
  writeFileSync(clusterXml, second);
  assert.equal(await followHostName(joined.paths, 'new'), null);
  assert.deepEqual(await joined.names(), ['old', '0 old', '1 b']);
  assert.ok(readFileSync(keyFiles(joined.paths).cert, 'utf8').includes('CERTIFICATE'));
});
