/** Tests how a starting server handles a cluster.xml that was edited by hand. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { loadCluster, storeCluster } from '../../../../src/agent/state/cluster-file.ts';
import { packageRoot } from '../../../../src/system/version.ts';
import { temporaryPaths } from '../../../support/module/helpers.ts';
import { lacks } from '../../../support/privileges.ts';

const xmlOf = (...names: readonly string[]): string =>
  `<cluster><lans><lan name="net">${names
    .map((name) => `<node name="${name}" addr="10.0.0.${name.slice(1)}"/>`)
    .join('')}</lan></lans></cluster>`;

test('an edit by hand neither keeps a server from starting nor changes who is who', async (t) => {
  const paths = temporaryPaths(t);
  mkdirSync(paths.etc, { recursive: true });
  const load = async (text: string | null) => {
    if (text !== null) writeFileSync(paths.clusterXml, text);
    const { config, refusal } = await loadCluster(paths);
    return {
      ids: Object.fromEntries(config.nodes.map(({ id, name }) => [name, id])),
      refusal: refusal?.code ?? null,
    };
  };
  const [ids, refusal] = [{ n1: 0, n2: 1 }, null];
  assert.deepEqual(await load(xmlOf('n1', 'n2')), { ids, refusal });
  // In a different order, the servers are still the same, and from now on the file contains their
  // ids.
  assert.deepEqual(await load(xmlOf('n2', 'n1')), { ids, refusal });
  assert.match(readFileSync(paths.clusterXml, 'utf8'), /name="n2" addr="10\.0\.0\.2" id="1"/);
  assert.deepEqual(await load(null), { ids, refusal });
  // If the file has an error, the previous one is used. The file itself is left as it is, so that
  // it can be corrected.
  const wrong = xmlOf('n1', 'n2').replace('addr=', 'adr=');
  assert.deepEqual(await load(wrong), { ids, refusal: 'HF-CONFIG-012' });
  assert.equal(readFileSync(paths.clusterXml, 'utf8'), wrong);
  await storeCluster(paths, xmlOf('n1', 'n2', 'n3'));
  assert.deepEqual(await load(null), { ids: { ...ids, n3: 2 }, refusal });
  // Without the file, a server does not belong to any cluster, whatever it did before.
  rmSync(paths.clusterXml);
  await assert.rejects(loadCluster(paths), { code: 'HF-AGENT-002' });
});

test('before `cluster init` the agent says what to do, and neither holdfastd nor systemd starts it again', {
  skip: lacks('namespaces'),
}, (t) => {
  const root = mkdtempSync(join(tmpdir(), 'hf-start-'));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  const agent = join(packageRoot, 'dist/programs/agent.js');
  const daemon = join(packageRoot, 'build/Release/holdfastd');
  const { status, stdout, stderr } = spawnSync(
    'unshare',
    ['-n', daemon, '--', process.execPath, agent],
    { encoding: 'utf8', env: { ...process.env, HOLDFAST_ROOT: root }, timeout: 60_000 },
  );
  const said = stdout + stderr;
  assert.match(said, /^error\[HF-AGENT-002\] .*\nhint: Run `holdfast cluster init`/m);
  assert.equal(said.match(/"msg":"agent started"/g)?.length, 1, said);
  assert.equal(status, 64);
  const unit = readFileSync(join(packageRoot, 'packaging/holdfast.service'), 'utf8');
  assert.match(unit, /^RestartPreventExitStatus=64$/m);
});
