/**
 * TLS connections between nodes. Both sides present a certificate of the cluster CA. The name in it identifies
 * the node, and the member list must have its key.
 */
import { isIPv6 } from 'node:net';
import {
  connect,
  createSecureContext,
  type PeerCertificate,
  type SecureContext,
  type Server,
  type TLSSocket,
} from 'node:tls';
import type { ClusterConfig } from '../../config/model.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { orderer } from '../../agent/journal/order-context.ts';
import { type AgentClient, connectAgent } from '../../client/client.ts';
import { certifiedKey, UnlistedKey } from '../../system/member-list.ts';
import type { NodeKeys, Standing } from '../certificates/pki.ts';

export const apiPort = 9453;
export const peerPort = 9454;
/** Time limit for TLS handshakes on both ports, for any caller. */
export const handshakeMs = 5000;

/**
 * How other nodes reach a node. The addresses are in the order in which they are tried, beginning
 * with the command network.
 */
export interface NodeAddress {
  readonly id: number;
  readonly name: string;
  readonly addrs: readonly string[];
}

/**
 * Returns the nodes of a cluster except `me`, with their addresses. If `isDialled` is false, the
 * addresses are left out, so that the nodes are known when they connect but are not contacted.
 */
export function otherNodes(config: ClusterConfig, me: string, isDialled = true): NodeAddress[] {
  const lans = !isDialled
    ? []
    : config.lans.toSorted((a, b) => Number(b.command) - Number(a.command));
  return config.nodes
    .filter((node) => node.name !== me)
    .map(({ id, name }) => ({
      id,
      name,
      addrs: lans.flatMap((lan) => lan.nodes.filter((at) => at.node === id).map((at) => at.addr)),
    }));
}

/**
 * Returns the TLS options of a node, as server and as client. The CA certificate is included for
 * joining servers.
 */
export function tlsIdentity(keys: NodeKeys) {
  return {
    ca: keys.caCert,
    cert: keys.cert + keys.caCert,
    key: keys.key,
    minVersion: 'TLSv1.3',
    maxVersion: 'TLSv1.3',
  } as const;
}

const contexts = new WeakMap<NodeKeys, { cert: string; context: SecureContext }>();

/** Parsing the keys again would take a good part of the time of each connection. */
export function contextOf(keys: NodeKeys): SecureContext {
  const known = contexts.get(keys);
  if (known?.cert === keys.cert) return known.context;
  const context = createSecureContext(tlsIdentity(keys));
  contexts.set(keys, { cert: keys.cert, context });
  return context;
}

/** Makes a server present the new certificate after each renewal. */
export function followKeys(server: Server, keys: NodeKeys): void {
  let shown = keys.cert;
  const forget = keys.live?.onChange(() => {
    if (shown !== keys.cert) server.setSecureContext(tlsIdentity(keys));
    shown = keys.cert;
  });
  server.once('close', () => forget?.());
}

/** Returns what the key in a node's verified certificate is to that node. */
export function standingOf(
  cert: Partial<PeerCertificate> | null,
  node: string,
  keys: NodeKeys | undefined,
): Standing {
  if (keys?.live === undefined) return 'listed';
  return cert?.raw === undefined ? 'unknown' : keys.live.standing(node, certifiedKey(cert.raw));
}

/** Returns the node that a verified certificate names, or null if it names none. */
export function certificateNode(cert: Partial<PeerCertificate> | null | undefined): string | null {
  const name: unknown = cert?.subject?.CN;
  return typeof name === 'string' && name !== '' ? name : null;
}

/** Returns whether a verified certificate is that of a node. While a server is being renamed, it has two names. */
function isCertificateOf(cert: Partial<PeerCertificate> | null | undefined, node: string): boolean {
  const others = cert?.subjectaltname?.split(', ') ?? [];
  return certificateNode(cert) === node || others.includes(`URI:holdfast:former:${node}`);
}

/** Returns the node to which a verified certificate belongs. Its present name comes before a former one. */
export function nodeWith<Node extends { readonly name: string }>(
  cert: Partial<PeerCertificate> | null,
  nodes: readonly Node[],
): Node | undefined {
  const named = nodes.find(({ name }) => name === certificateNode(cert));
  return named ?? nodes.find(({ name }) => isCertificateOf(cert, name));
}

/**
 * Returns a function for checkServerIdentity. The certificate must be that of `node`, whatever the
 * address.
 */
export function identityOf(
  node: string,
  keys?: NodeKeys,
): (host: string, cert: PeerCertificate) => Error | undefined {
  return (_host, cert) => {
    if (!isCertificateOf(cert, node)) {
      return new Error(`${certificateNode(cert) ?? 'a nameless node'} answered there`);
    }
    if (standingOf(cert, node, keys) === 'listed') return undefined;
    return new UnlistedKey(certifiedKey(cert.raw));
  };
}

/** Returns `addr:port`, with brackets around an IPv6 address. */
export function hostPort(addr: string, port: number): string {
  return isIPv6(addr) ? `[${addr}]:${port}` : `${addr}:${port}`;
}

/**
 * Time limit for one address. A server on a LAN answers in under 1 ms, a busy one in about 100 ms.
 */
const attemptMs = 1500;
/**
 * An answer may take hours, but a server that has lost its power will never send it. After this much silence, the kernel
 * probes the other one once a second, and ends the connection if ten probes have no answer.
 */
const idleMs = 5000;

/**
 * Opens a TLS connection to a node, trying its addresses in turn. Rejects with HF-PEER-001, which
 * contains the last error.
 */
export async function dialNode(
  node: NodeAddress,
  port: number,
  keys: NodeKeys,
): Promise<TLSSocket> {
  let cause: unknown = new Error('it has no address');
  for (const host of node.addrs) {
    try {
      return await dialOnce(host, port, node.name, keys);
    } catch (error) {
      if (!(cause instanceof UnlistedKey)) cause = error;
    }
  }
  throw new HoldfastError(
    'HF-PEER-001',
    { node: node.name, reason: messageOf(cause), port },
    null,
    cause,
  );
}

/**
 * Returns a client for the API of another node, with full rights. It tries the node's addresses in
 * turn, and names the person whose order is being carried out.
 */
export function connectNode(
  node: NodeAddress,
  keys: NodeKeys,
  port: number = apiPort,
): AgentClient {
  return connectAgent({
    dial: () => dialNode(node, port, keys),
    where: node.name,
    by: orderer,
  });
}

/** Returns whether some server of this cluster, whatever its name, answers at an address. */
export async function isClusterAt(addr: string, keys: NodeKeys): Promise<boolean> {
  const socket = await dialOnce(addr, apiPort, null, keys).catch(() => null);
  socket?.destroy();
  return socket !== null;
}

/** `node` is null for any server of the cluster. */
function dialOnce(
  host: string,
  port: number,
  node: string | null,
  keys: NodeKeys,
): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const socket = connect({
      host,
      port,
      secureContext: contextOf(keys),
      checkServerIdentity: node === null ? () => undefined : identityOf(node, keys),
    });
    const timer = setTimeout(
      () => socket.destroy(new Error(`no answer from ${hostPort(host, port)}`)),
      attemptMs,
    );
    socket.once('error', (cause) => {
      clearTimeout(timer);
      reject(cause);
    });
    socket.once('secureConnect', () => {
      clearTimeout(timer);
      socket.removeAllListeners('error');
      socket.setNoDelay(true);
      socket.setKeepAlive(true, idleMs);
      resolve(socket);
    });
  });
}
