/** Finds the other members that serve a farm, as their heartbeats tell. */
import { virtualAddrsOf } from '../../config/conflicts.ts';
import type { ModuleConfig } from '../../config/model.ts';
import { nearest } from '../../config/reach.ts';
import { moduleFlag } from '../../native/beat.ts';
import { moduleKey } from '../network/fabric.ts';
import type { NodeContext } from '../node-parts.ts';

type Ports = Pick<NodeContext, 'me' | 'cluster' | 'peerTable' | 'fabric'>;

/** Returns one address of each, if possible in the network of the clients, where its port is open. */
export function servingMembers(ports: Ports, config: ModuleConfig): string[] {
  const { me, cluster, peerTable, fabric } = ports;
  const { nodes, lans } = cluster();
  const [vip] = virtualAddrsOf(config);
  const own = fabric.link.addresses();
  const deviceOf = (addr = '') => nearest(own, addr)?.device;
  return nodes.flatMap(({ id }) => {
    const flags = peerTable.modulesOf(id).get(moduleKey(config.name))?.flags ?? 0;
    const isHeard = id !== me && peerTable.get(id)?.reach !== 'silent';
    if (!isHeard || (flags & moduleFlag.ready) === 0) return [];
    const addrs = lans.flatMap((lan) => lan.nodes.find(({ node }) => node === id)?.addr ?? []);
    return addrs.find((addr) => deviceOf(addr) === deviceOf(vip)) ?? addrs.slice(0, 1);
  });
}
