/** Pins what programs can import. Names may be added to these lists, but never removed. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { test } from 'node:test';
import { read, root } from '../../support/house/source.ts';

const surface = {
  holdfast: {
    values: 'HoldfastError connectAgent eventOf parseClusterConfig parseModuleConfig reasonsOf',
    types: `AgentClient Alert ClusterConfig ClusterStatus ErrorCode ErrorRecord EventRecord HoldfastEvent
      ModuleConfig ModuleState ModuleStatus ModuleVerb NodeStatus Parsed PeerStatus Readiness Reason`,
  },
  'holdfast/lab': {
    values: 'Lab LabCluster addWitness missingPrivileges toolPath',
    types: 'Host HostProcess LabOptions LoadOptions LoadStats',
  },
  'holdfast/filter': {
    values: 'bucketCount bucketFlag openFilter',
    types: 'Filter FilterConfig FilterRule FilterTable FilterVip',
  },
  'holdfast/link': { values: 'openLink', types: 'Link LinkAddress LinkDevice LinkEvent' },
  'holdfast/replica': { values: 'ReplicaClient startReplica', types: 'ReplicaRole ReplicaStatus' },
};

const require = createRequire(import.meta.url);
const namesIn = (text: string): string[] => text.split(/\s+/).sort();

for (const [entry, { values, types }] of Object.entries(surface)) {
  test(`${entry} exports, declares and documents exactly the promised names`, async () => {
    assert.deepEqual(Object.keys((await import(entry)) as object), namesIn(values));
    const declarations = read(require.resolve(entry).replace(root, '').replace(/js$/, 'd.ts'));
    const declared = declarations.match(/(?<=^export [^}]*)\w+(?=,| })/gm) ?? [];
    assert.deepEqual(declared.toSorted(), namesIn(`${values} ${types}`));
    const page = read('docs/reference/library.md');
    for (const name of declared) assert.ok(new RegExp(`\`${name}\\b`).test(page), name);
  });
}

test('no import loads an addon, and the parsers work without one', () => {
  const program = `
    for (const entry of ${JSON.stringify(Object.keys(surface))}) await import(entry);
    const { parseClusterConfig, HoldfastError } = await import('holdfast');
    console.log(parseClusterConfig('<cluster/>').errors[0] instanceof HoldfastError);`;
  const words = ['--no-addons', '--input-type=module', '--eval', program];
  assert.equal(execFileSync(process.execPath, words, { cwd: root, encoding: 'utf8' }), 'true\n');
});

test('files can still be reached by their paths, with or without the extension', async () => {
  for (const file of ['package.json', 'bin/holdfast']) {
    for (const path of [file, file.replace(/\.\w+$/, '')]) {
      assert.equal(require.resolve(`holdfast/${path}`), join(root, file));
    }
  }
  const client = (await import(join(root, 'dist/src/api/client.js'))) as object;
  for (const path of ['dist/src/api/client.js', 'dist/src/api/client'])
    assert.deepEqual({ ...(await import(require.resolve(`holdfast/${path}`))) }, { ...client });
});
