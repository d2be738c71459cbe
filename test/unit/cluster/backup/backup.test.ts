import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { connect } from 'node:tls';
import { ClusterAge } from '../../../../src/cluster/membership/config-age.ts';
import { tlsIdentity } from '../../../../src/cluster/transport/dial.ts';
import { ConsoleStore } from '../../../../src/cluster/users/store.ts';
import { clusterKeys, loadCa, loadKeys } from '../../../../src/cluster/certificates/pki.ts';
import { openBackup } from '../../../../src/cluster/backup/format.ts';
import { recordOf } from '../../../../src/cluster/membership/rename-files.ts';
import { restoreServer } from '../../../../src/cluster/backup/restore.ts';
import { StoppedByOrder } from '../../../../src/agent/installed/stopped-modules.ts';
import { AlertSettings } from '../../../../src/agent/alerts/settings.ts';
import { readZip, writeZip, type ZipEntry } from '../../../../src/module/zip.ts';
import type { Paths } from '../../../../src/system/paths.ts';
import { cli, FakeNode } from '../../../support/cli/fake.ts';
import {
  coded,
  freePort,
  makeRoot,
  TestCluster,
  type TestNode,
} from '../../../support/api/fixture.ts';

/** Version 0.2.0 wrote it, for a cluster that exists nowhere. Never write it again. */
const sample = 'test/fixtures/backup/format-1.backup';

const rootOf = (paths: Paths): string => join(paths.etc, '../..');
const on = (node: TestNode, ...words: string[]) =>
  cli(node.local, ['cluster', ...words], { root: rootOf(node.paths) });

/** Options with which no other server is found. */
const nobody = async () => ({ port: await freePort(), calls: { port: 0, limitMs: 0 } });

function fresh(t: TestContext): Paths {
  const { paths, remove } = makeRoot();
  t.after(remove);
  return paths;
}

/** Returns a cluster of three servers, and a backup of the first one. */
async function backedUp(t: TestContext) {
  const cluster = await TestCluster.make(['a', 'b', 'c']);
  t.after(() => cluster.close());
  const [a, b, c] = [cluster.node(0), cluster.node(1), cluster.node(2)];
  const file = join(rootOf(a.paths), 'a.backup');
  // The files still have the first server alone, because the agents of this cluster do not write them.
  await on(a, 'backup', `${file}.early`);
  writeFileSync(a.paths.formerClusterXml, a.agent.xml);
  const { code, out, err } = await on(a, 'backup', file);
  assert.deepEqual([code, err], [0, '']);
  const backup = openBackup(file, readFileSync(file));
  const restore = (paths: Paths, force = false) =>
    restoreServer(backup, { paths, force, port: cluster.port });
  return { cluster, a, b, c, file, out, restore };
}

describe('the file', () => {
  test('format 1 is restored completely, and nothing in it starts or claims data', async (t) => {
    const paths = fresh(t);
    const backup = openBackup(sample, readFileSync(sample));
    const result = await restoreServer(backup, { paths, force: true, ...(await nobody()) });
    assert.deepEqual([result.node, result.authority, result.silent], ['one', 'one', ['two']]);
    assert.deepEqual(result.withoutData, ['db']);
    assert.notEqual(loadCa(paths), null);
    const { number, wanted, xml } = (await recordOf(paths, 'db')).value;
    assert.deepEqual([number, wanted], [3, false]);
    assert.match(xml ?? '', /mode="mirror"/);
    assert.ok(new StoppedByOrder({ paths }).has('db'));
    assert.ok(
      readdirSync(join(paths.state, 'modules/db')).every((name) => name.startsWith('active')),
    );
    assert.equal(statSync(join(paths.modules, 'db/bin/start_prim')).mode & 0o100, 0o100);
    assert.equal(statSync(join(paths.etc, 'fence/two.conf')).mode & 0o777, 0o600);
    assert.equal((await AlertSettings.open(paths.state, () => undefined)).secret('mail'), 'sample');
    const people = await ConsoleStore.open(
      paths.state,
      clusterKeys(loadKeys(paths).secret).clusterId,
    );
    assert.deepEqual(
      people.state.readers.map(({ name }) => name),
      ['prometheus'],
    );
    assert.equal((await ClusterAge.open(paths)).setMs, 1_000_000);
  });

  test('keys that it lacks are never replaced, but an interrupted restore is repeated', async (t) => {
    const paths = fresh(t);
    const backup = openBackup(sample, readFileSync(sample));
    const options = { paths, force: true, ...(await nobody()) };
    await restoreServer(backup, options);
    rmSync(paths.clusterXml);
    for (const name of ['ca.key', 'ca.key.leaving', 'node.key']) {
      const file = join(paths.pki, name);
      writeFileSync(file, 'the key of another cluster');
      await assert.rejects(restoreServer(backup, options), coded('HF-CLUSTER-077'));
      assert.equal(readFileSync(file, 'utf8'), 'the key of another cluster');
      rmSync(file);
    }
    await restoreServer(backup, options);
    assert.notEqual(loadCa(paths), null);
  });

  test('a damaged, changed or newer one is refused before anything changes', async (t) => {
    const paths = fresh(t);
    const whole = readFileSync(sample);
    const entries = readZip(whole, { entries: 100, bytes: 1e6 });
    const edited = (name: string, from: string, to: string): Uint8Array =>
      writeZip(
        entries.map((one): ZipEntry => {
          const data = Buffer.from(Buffer.from(one.data).toString().replace(from, to));
          return one.name === name ? { ...one, data } : one;
        }),
      );
    const middle = whole.length >> 1;
    for (const [bytes, reason] of [
      [Buffer.alloc(0), /not a zip archive/],
      [whole.subarray(0, middle), /incomplete/],
      [Buffer.from(whole).fill(0, middle, middle + 200), /./],
      [writeZip(entries.filter(({ name }) => name !== 'etc/pki/ca.key')), /lacks etc\/pki\/ca.key/],
      [writeZip(entries.filter(({ name }) => name !== 'backup.json')), /lacks backup.json/],
      [edited('etc/cluster.xml', '127.0.0.2', '127.0.0.3'), /has been changed/],
      [edited('backup.json', '"version": 1', '"version": 2'), /newer version/],
    ] as const) {
      const file = join(rootOf(paths), 'bad');
      writeFileSync(file, bytes);
      const { err } = await cli(new FakeNode('one'), ['cluster', 'restore', file], {
        root: rootOf(paths),
      });
      assert.match(err, /^error\[HF-CLUSTER-071\]/);
      assert.match(err, reason);
      assert.deepEqual(readdirSync(rootOf(paths)), ['bad']);
    }
  });
});

test('a cluster with a backup', async (t) => {
  const { cluster, a, b, c, file, out, restore } = await backedUp(t);

  await t.test(
    'the backup is private, says what it lacks, and replaces nothing unasked',
    async () => {
      assert.equal(statSync(file).mode & 0o777, 0o600);
      assert.match(out, /with ca.key.*does not contain the applications, their data/s);
      assert.match((await on(b, 'backup', file)).err, /^error\[HF-CLUSTER-070\]/);
      assert.match((await on(b, 'backup', `${file}.d/x`)).err, /there is no directory/);
      const other = `${file}.b`;
      assert.match((await on(b, 'backup', other)).err, /^warning\[HF-CLUSTER-075\]/);
      assert.match((await on(b, 'restore', other)).err, /^error\[HF-CLUSTER-075\]/);
      assert.match((await on(a, 'restore', sample)).err, /^error\[HF-CLUSTER-072\]/);
    },
  );

  await t.test('only one server gets the key, and the newer cluster.xml applies', async () => {
    assert.match((await on(b, 'restore', file, '--force')).err, /^error\[HF-CLUSTER-073\] a /);
    await assert.rejects(restore(fresh(t), true), coded('HF-CLUSTER-076'));
    await a.api.close();
    assert.match((await on(b, 'restore', file)).out, /^b has the key/);
    assert.match((await on(c, 'restore', file, '--force')).err, /^error\[HF-CLUSTER-073\] b /);
    await b.local.applyClusterXml(b.agent.xml.replace(/pulse="\w+"/, 'pulse="70ms"'));
    const paths = fresh(t);
    assert.equal((await restore(paths)).authority, 'b');
    assert.equal(loadCa(paths), null);
    assert.equal(readFileSync(paths.clusterXml, 'utf8'), b.agent.xml);
  });

  await t.test(
    'a server restored with --force gives way to the newer key and cluster.xml',
    async () => {
      const paths = fresh(t);
      const backup = openBackup(file, readFileSync(file));
      const unreachable = { paths, ...(await nobody()) };
      await assert.rejects(
        restoreServer(backup, { ...unreachable, force: false }),
        coded('HF-CLUSTER-074'),
      );
      assert.ok(!existsSync(paths.etc));
      await restoreServer(backup, { ...unreachable, force: true });
      const first = await cluster.serve(paths, a.addr);
      const { signature } = b.agent.cluster().config;
      await b.servers.onSignature({ id: 0, name: 'a', addrs: [a.addr] }, signature);
      await first.servers.onSignature({ id: 1, name: 'b', addrs: [b.addr] }, signature);
      assert.throws(() => first.cluster.issueToken(), coded('HF-CLUSTER-010'));
      assert.deepEqual(
        [first, b].map((node) => loadCa(node.paths) !== null),
        [false, true],
      );
      for (const { agent } of [first, b]) assert.match(agent.xml, /70ms/);
      await first.api.close();
    },
  );

  await t.test('a backup from before the others joined finds them by their calls', async () => {
    const early = openBackup(file, readFileSync(`${file}.early`));
    const calls = { port: await freePort(), limitMs: 60_000 };
    const from = { host: a.addr, port: calls.port, localAddress: b.addr };
    const options = { ...from, ...tlsIdentity(b.keys), checkServerIdentity: () => undefined };
    const calling = setInterval(
      () =>
        connect(options)
          .on('error', () => undefined)
          .resume(),
      500,
    );
    const restored = restoreServer(early, {
      paths: fresh(t),
      force: false,
      port: cluster.port,
      calls,
    });
    const { clusterFrom, authority } = await restored.finally(() => clearInterval(calling));
    assert.deepEqual([clusterFrom, authority], ['b', 'b']);
  });

  await t.test('a server that was removed stays out', async () => {
    assert.equal((await on(c, 'remove', 'a', '--force')).code, 0);
    await assert.rejects(restore(fresh(t), true), /removed or renamed/);
  });
});
