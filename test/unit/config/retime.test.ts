import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseClusterConfig } from '../../../src/config/cluster.ts';
import { withLostCount } from '../../../src/config/retime.ts';
import { clusterXml } from '../../support/config/fixtures.ts';

test('another slost_count: all else stays, but for the lease that follows from it', () => {
  const before = `<!-- <lans slost_count="9"> --> ${clusterXml.replace(/^<\?xml[^>]*>\s*/, '')}`;
  const after = withLostCount(before, 7) ?? '';
  const { config, errors } = parseClusterConfig(after);
  assert.deepEqual(errors, []);
  assert.equal(config?.lostCount, 7);
  assert.equal(config?.leaseMs, Math.floor((config.heartbeatMs * 7 * 3) / 4));
  assert.ok(after.includes('<!-- <lans slost_count="9"> -->'));
  const same = (xml: string) => xml.replace(/\s+(slost_count|lease)="[^"]*"/g, '');
  assert.equal(same(after), same(before));
  assert.equal(withLostCount('<cluster/>', 3), null);
});
