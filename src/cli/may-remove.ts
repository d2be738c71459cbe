/** Decides whether Holdfast may be removed from a running server. */
import type { ModuleStatus } from '../contract/agent.ts';

/** Returns whether a mirror runs on a server, and no other server is known to have all of its data. */
export function hasOnlyCopy(node: string, { state, replica, pair }: ModuleStatus): boolean {
  if (state === 'STOP') return false;
  if (pair?.record?.inSync.join() === node) return true;
  // A distant copy is never promised to be whole.
  if (replica === null || replica.behind !== null) return false;
  const isApart = replica.peerState !== 'connected';
  return replica.role === 'prim' ? replica.alone || isApart : state === 'SECOND' && isApart;
}
