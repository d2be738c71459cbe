/** Tests a request that is forwarded to a server which then loses its power. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { finished } from 'node:stream/promises';
import { test } from 'node:test';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { skip } from '../../support/lab/support.ts';

test('the caller does not wait for ever', { skip, timeout: 120_000 }, async (t) => {
  const lab = await Lab.up({ hosts: 2 });
  t.after(() => lab.down());
  await LabCluster.start(lab);
  const path = '/api/v1/nodes/s2/events/stream';
  const request = get({ socketPath: lab.host('s1').agentSocket, path });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  assert.equal(response.statusCode, 200);
  await Promise.all([assert.rejects(finished(response.resume())), lab.host('s2').power()]);
});
