/** Finds in the heartbeats which servers a farm's tunnel must reach. */
import type { ClusterConfig } from '../../config/model.ts';
import { moduleFlag } from '../../native/beat.ts';
import { moduleKey } from '../network/fabric.ts';
import type { PeerTable } from '../peers/peers.ts';

/** @see TunnelWatchPorts.members */
export function readyMembers({ nodes }: ClusterConfig, peers: PeerTable, module: string) {
  if (!peers.complete) return null;
  const key = moduleKey(module);
  return nodes.flatMap(({ id }) => {
    const isReady = ((peers.modulesOf(id).get(key)?.flags ?? 0) & moduleFlag.ready) !== 0;
    return isReady && (peers.get(id)?.reach ?? 'silent') !== 'silent' ? id : [];
  });
}
