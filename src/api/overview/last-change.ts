/** Completes the last change of roles that this server knows with what the other server involved knows. */
import { mirrorChange, type RoleChange } from '../../core/history/role-change.ts';
import type { RouteContext } from '../route.ts';

/** `holdfast why` is asked when things go wrong, so it must not wait long for another server. */
const patienceMs = 2000;

type Sources = Pick<RouteContext, 'agent' | 'cluster' | 'past'>;

/** Returns null if no journal shows a change any more. Throws HF-MODULE-002. */
export async function lastChange(sources: Sources, module: string): Promise<RoleChange | null> {
  const own = sources.past.lastChange(module);
  const status = sources.agent.status().modules.find(({ name }) => name === module);
  const partner = status?.pair?.peer.node ?? status?.replica?.peer;
  if (partner !== undefined) return mirrorChange(own, await changeOn(sources, partner, module));
  if (own?.kind !== 'leave') return own;
  // Only the server that has left a farm knows why.
  const theirs = await changeOn(sources, own.node, module);
  return theirs?.kind === 'stop' ? theirs : own;
}

/** Returns null if the server is away, or has an older version that does not know the question. */
async function changeOn(
  { agent, cluster }: Sources,
  node: string,
  module: string,
): Promise<RoleChange | null> {
  const peer = agent.status().peers.find((one) => one.node === node);
  if (peer === undefined || peer.reach === 'silent' || node === agent.node) return null;
  const path = `/modules/${encodeURIComponent(module)}/last-change?from=own`;
  try {
    return await cluster.client(node).ask({ method: 'GET', path, timeoutMs: patienceMs });
  } catch {
    return null;
  }
}
