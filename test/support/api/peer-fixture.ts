/** Provides keys and connections for tests of the channel between agents. */
import type { NodeAddress } from '../../../src/cluster/transport/dial.ts';
import type { PeerLinks } from '../../../src/cluster/transport/peer-links.ts';
import {
  makeCa,
  makeRequest,
  type NodeKeys,
  signRequest,
} from '../../../src/cluster/certificates/pki.ts';

const secret = new Uint8Array(32);

/** Creates a new CA and keys for the given nodes. */
export async function makeKeys(names: readonly string[]): Promise<NodeKeys[]> {
  const ca = await makeCa('test');
  return await Promise.all(
    names.map(async (node) => {
      const { key, request } = await makeRequest(node);
      const cert = await signRequest(ca, request, node, ['127.0.0.1']);
      return { node, caCert: ca.cert, cert, key, secret };
    }),
  );
}

export function address(id: number, name: string, ...addrs: string[]): NodeAddress {
  return { id, name, addrs };
}

/** Resolves when the connection to `node` is up or down, as `want` says. */
export function connection(links: PeerLinks, node: number, want: boolean): Promise<void> {
  return new Promise((resolve) => {
    if (links.connected(node) === want) resolve();
    links.onConnection((at, isConnected) => {
      if (at === node && isConnected === want) resolve();
    });
  });
}
