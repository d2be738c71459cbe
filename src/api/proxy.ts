/**
 * `/api/v1/nodes/NODE/…`: lets another node carry out the same request. The request goes over mutual TLS to the
 * API port of that node, without the prefix. A forwarded request is never forwarded again.
 */
import { pipeline, type Readable } from 'node:stream';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { HoldfastError } from '../errors.ts';
import type { Agent } from '../contract/agent.ts';
import { ordererHeaders, roleHeader } from '../contract/caller-headers.ts';
import { dialNode, otherNodes } from '../cluster/transport/dial.ts';
import { keptOpen, send } from '../client/transport.ts';
import type { NodeKeys } from '../cluster/certificates/pki.ts';
import type { Caller } from './route.ts';

export const forwardedHeader = 'holdfast-forwarded';
const nodesPrefix = '/api/v1/nodes/';
/** The request headers that are forwarded. None of them concerns hosts, connections or rights. */
const passedHeaders = [
  'accept',
  'content-type',
  'content-length',
  'last-event-id',
  'prefer',
] as const;
const passedBack = ['content-type', 'content-length', 'location', 'preference-applied'] as const;

/**
 * Converts `/api/v1/nodes/<me>/x` to `/api/v1/x`, because a node answers requests for itself
 * directly.
 */
export function localUrl(url: string, me: string): string {
  const own = `${nodesPrefix}${encodeURIComponent(me)}/`;
  return url.startsWith(own) ? `/api/v1/${url.slice(own.length)}` : url;
}

/** Returns the path below /api/v1 that the other node will receive, with its query. */
export function innerPath(url: string | undefined): string {
  return url?.slice(nodesPrefix.length).replace(/^[^/]*\//, '') ?? '';
}

export interface Forwarding {
  readonly agent: Agent;
  readonly keys: NodeKeys;
  readonly port: number;
  readonly caller: Caller;
  /** The result of `innerPath`. */
  readonly path: string;
  /** The body, if it has already been read. */
  readonly json?: unknown;
}

/** Forwards a request. Rejects with HF-API-006, -007 or HF-PEER-001. */
export async function forward(
  request: FastifyRequest,
  reply: FastifyReply,
  { agent, keys, port, caller, path, json }: Forwarding,
): Promise<void> {
  const { node: name } = request.params as { node: string };
  if (request.headers[forwardedHeader] !== undefined || path.startsWith('nodes/')) {
    throw new HoldfastError('HF-API-006');
  }
  const node = otherNodes(agent.cluster().config, agent.node).find((other) => other.name === name);
  if (node === undefined) throw new HoldfastError('HF-API-007', { node: name.slice(0, 64) });
  const socket = await dialNode(node, port, keys);
  const headers: Record<string, string> = {
    ...keptOpen,
    [forwardedHeader]: agent.node,
    [roleHeader]: caller.role ?? '',
    ...ordererHeaders(caller),
  };
  for (const header of passedHeaders) {
    const value = request.headers[header];
    if (typeof value === 'string') headers[header] = value;
  }
  // Nobody else listens to the connection after the answer, and an error must not end the agent.
  socket.on('error', () => null);
  // If the caller gives up, the forwarded request is cancelled too.
  reply.raw.once('close', () => socket.destroy());
  if (reply.raw.destroyed) {
    socket.destroy();
    throw new HoldfastError('HF-PEER-001', { node: name, reason: 'the caller has gone', port });
  }
  const body = request.body as Readable | undefined;
  const outgoing = { method: request.method, path: `/api/v1/${path}`, headers, json, body };
  const incoming = await send(socket, outgoing).catch((cause: Error) => {
    throw new HoldfastError('HF-PEER-001', { node: name, reason: cause.message, port });
  });
  reply.hijack();
  const passed = { ...reply.getHeaders() } as Record<string, string>;
  for (const header of passedBack) {
    const value = incoming.headers[header];
    if (typeof value === 'string') passed[header] = value;
  }
  reply.raw.writeHead(incoming.statusCode ?? 502, passed);
  pipeline(incoming, reply.raw, () => socket.destroy());
}
