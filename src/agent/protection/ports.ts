/** Gives the verdict access to the mirrors and the heartbeats of a node. */
import { moduleFlag } from '../../native/beat.ts';
import { AutomaticMirror } from '../mirror/automatic/runner.ts';
import { moduleKey } from '../network/fabric.ts';
import type { NodeContext } from '../node-parts.ts';
import type { ProtectionPorts } from './service.ts';

export function protectionPorts(context: NodeContext): Omit<ProtectionPorts, 'status' | 'inspect'> {
  const { table, peerTable, cluster } = context;
  const mirror = (module: string): AutomaticMirror | null => {
    const hosted = context.module(module);
    return hosted instanceof AutomaticMirror && !hosted.stopped ? hosted : null;
  };
  return {
    ...context,
    names: () => [...table.keys()],
    pairOf: (module) => context.module(module)?.config.servers ?? null,
    // Without <drill>, a failed rehearsal could never be repeated, and would count for ever.
    lastDrills: (module) =>
      (table.get(module)?.lastDrills ?? []).filter(
        ({ kind }) => kind === 'live' || context.module(module)?.config.drill !== undefined,
      ),
    refusalOf: (module) => mirror(module)?.refusal() ?? null,
    // With fencing, the register is the other server, and a mere probe must never lead to switching it off.
    probeArbiter: async (module) =>
      cluster().arbiter?.type === 'fence' ? null : ((await mirror(module)?.probeArbiter()) ?? null),
    peer: (node, module) => {
      const peer = peerTable.get(node);
      const isHeard = peer !== undefined && peer.reach !== 'silent';
      const flags = isHeard ? (peer.modules.get(moduleKey(module))?.flags ?? 0) : 0;
      return {
        isLost: peer?.reach !== 'both' || peer.hung,
        runs: (flags & moduleFlag.running) !== 0,
        serves: (flags & moduleFlag.ready) !== 0,
      };
    },
  };
}
