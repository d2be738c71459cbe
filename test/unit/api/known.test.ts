/**
 * Tests how agents treat a caller that is not in cluster.xml, or that has another address there.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { NodeAddress } from '../../../src/cluster/transport/dial.ts';
import { openPeers } from '../../../src/cluster/transport/peer-links.ts';
import type { NodeKeys } from '../../../src/cluster/certificates/pki.ts';
import { freePort } from '../../support/api/fixture.ts';
import { address, connection, makeKeys } from '../../support/api/peer-fixture.ts';

test('a server that cluster.xml does not have is told so, and by whom', async (t) => {
  const [a, b] = (await makeKeys(['a', 'b'])) as [NodeKeys, NodeKeys];
  const port = await freePort();
  const open = (keys: NodeKeys, listenAddr: string, peers: NodeAddress[], admits: boolean) =>
    openPeers({ keys, port, listenAddr, peers, admits, signature: () => 'one' });
  const writer = await open(a, '127.0.0.1', [], true);
  const out = await open(b, '127.0.0.2', [address(0, 'a', '127.0.0.1')], false);
  t.after(() => Promise.all([writer.close(), out.close()]));
  const refusal = await new Promise((resolve) => {
    out.onRefusal((node, admits) => resolve([node, admits]));
  });
  assert.deepEqual(refusal, [0, true]);
  assert.equal(out.connected(0), false);
  // Once it is in the file again, the server is accepted, without any action on its side.
  writer.setPeers([address(1, 'b', '127.0.0.2')]);
  await connection(out, 0, true);
});

test('a peer that calls from another address than cluster.xml has is called there', async (t) => {
  const [a, b] = (await makeKeys(['a', 'b'])) as [NodeKeys, NodeKeys];
  const port = await freePort();
  const open = (keys: NodeKeys, listenAddr: string, peers: NodeAddress[]) =>
    openPeers({ keys, port, listenAddr, peers, signature: () => 'one' });
  // The server's address was 127.0.0.9. Connections between loopback addresses come from 127.0.0.1.
  const still = await open(a, '127.0.0.2', [address(1, 'b', '127.0.0.9')]);
  still.setPath(1, '127.0.0.9', false);
  const moved = await open(b, '127.0.0.1', [address(0, 'a', '127.0.0.2')]);
  t.after(() => Promise.all([still.close(), moved.close()]));
  await connection(still, 1, true);
  assert.equal(still.callsFrom(1), '127.0.0.1');
});
