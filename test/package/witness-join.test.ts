/** A witness of this version joins a server of the first one, commit 7f0991c. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { clusterKeys } from '../../src/cluster/certificates/pki.ts';
import { witnessJoin } from '../../src/cluster/membership/witness-join.ts';
import { packageRoot } from '../../src/system/version.ts';
import type * as Fixture from '../support/api/fixture.ts';

const load = (path: string): Promise<unknown> => import(pathToFileURL(path).href);
const builder = (await load(join(packageRoot, 'tools/lib/released-versions.mjs'))) as {
  firstVersion(): string;
  whyNoFirstVersion(): string | undefined;
};
const skip = builder.whyNoFirstVersion() ?? false;

test('holdfast-witness joins a server of the first version', { skip }, async (t) => {
  const file = join(builder.firstVersion(), 'dist/test/api/fixture.js');
  const cluster = await ((await load(file)) as typeof Fixture).TestCluster.make(['a']);
  t.after(() => cluster.close());
  const { cluster: service, keys } = cluster.node(0);
  const { token } = service.issueToken();
  const state = cluster.root().witness;
  const order = { addr: `127.0.0.1:${cluster.port}`, token, name: 'w1', state };
  assert.equal(await witnessJoin(order), clusterKeys(keys.secret).clusterId);
  await assert.rejects(witnessJoin({ ...order, name: 'w2' }), { code: 'HF-CLUSTER-004' });
});
