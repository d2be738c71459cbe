/** Gives the verdict access to the mirrors and the heartbeats of a node. */
import { whyMisplaced } from '../../arbiter/place.ts';
import { moduleFlag } from '../../native/beat.ts';
import { drillOf } from '../drill/settings.ts';
import { AutomaticMirror } from '../mirror/automatic/runner.ts';
import { moduleKey } from '../network/fabric.ts';
import type { NodeContext } from '../node-parts.ts';
import type { ProtectionPorts } from './service.ts';
import { leaderOf } from '../../config/dependencies.ts';
import { isLeaderHold } from '../../core/checks/dependency-holds.ts';
import { refusesOrder } from '../../core/mirror/claim.ts';
import { isInSync } from '../../core/mirror/status.ts';
import type { Why } from '../../messages/reason.ts';

export function protectionPorts(context: NodeContext): Omit<ProtectionPorts, 'status' | 'inspect'> {
  const { table, peerTable, cluster } = context;
  const mirror = (module: string): AutomaticMirror | null => {
    const hosted = context.module(module);
    return hosted instanceof AutomaticMirror && !hosted.stopped ? hosted : null;
  };
  /** A follower would take over if its leader would. */
  const refusalOf = (module: string): Why | null => {
    const own = mirror(module);
    if (own === null) return null;
    const { state, config } = own;
    const leader = isLeaderHold(state.hold) ? mirror(leaderOf(config) ?? '') : null;
    const isComing =
      leader?.state.phase === 'second' && isInSync(leader.state) && refusalOf(leader.name) === null;
    // A lack of data is left out, because the risk that causes it is already shown.
    return refusesOrder(isComing ? { ...state, hold: null } : state);
  };
  /** Otherwise, a failed rehearsal could never be repeated, and would count for ever. */
  const isRehearsable = (module: string): boolean => {
    const hosted = context.module(module);
    return hosted !== null && drillOf(hosted.config) !== undefined;
  };
  return {
    ...context,
    names: () => [...table.keys()],
    pairOf: (module) => context.module(module)?.config.servers ?? null,
    lastDrills: (module) =>
      (table.get(module)?.lastDrills ?? []).filter(
        ({ kind }) => kind === 'live' || isRehearsable(module),
      ),
    refusalOf,
    setLacksData: (module, why) => mirror(module)?.setLacksData(why),
    probeArbiter: async (module) => {
      const own = mirror(module);
      // With fencing, the register is the other server, and a mere probe must never lead to switching it off.
      if (cluster().arbiter?.type === 'fence') return own && own.inspectArbiter();
      return own && ((await own.probeArbiter()) ?? whyMisplaced(cluster()));
    },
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
