/**
 * Keeps servers with different load-balancing rules from serving together. A view gives each bucket one owner, but
 * the rules decide which bucket a packet belongs to. If two servers calculate that differently, both answer some
 * clients, and neither answers others.
 */
import { isEmpty } from './bits.ts';
import { powerOf } from './deaf.ts';
import { type FarmState, isBoth, mayServe, peerOf } from './state.ts';
import { summaryFlag } from './types.ts';

/** A `<rule>` of the configuration. */
export interface BalancingRule {
  /** The position of its group. */
  readonly group: number;
  /** A virtual IP, or null for all of the module. */
  readonly virtualAddr: string | null;
  readonly proto: string;
  readonly portLow: number;
  readonly portHigh: number;
  readonly filter: string;
}

/**
 * Returns true if some packet has a rule in both lists, but in different groups or with different filters. A rule
 * that only one list has does no harm, because the other server drops those packets.
 */
export function isConflict(a: readonly BalancingRule[], b: readonly BalancingRule[]): boolean {
  const all = [...a, ...b];
  const addrs = new Set([null, ...all.map(({ virtualAddr }) => virtualAddr)]);
  // The rule of a port can differ from that of the port before it only where some range begins or has just ended.
  return all.some(({ proto, portLow, portHigh }) =>
    [portLow, portHigh + 1].some((port) =>
      [...addrs].some((addr) => {
        const matches = (rule: BalancingRule): boolean =>
          rule.proto === proto &&
          (rule.virtualAddr === null || rule.virtualAddr === addr) &&
          rule.portLow <= port &&
          port <= rule.portHigh;
        const [one, other] = [a.find(matches), b.find(matches)];
        if (one === undefined || other === undefined) return false;
        return one.group !== other.group || one.filter !== other.filter;
      }),
    ),
  );
}

/**
 * Returns the node to which this one must leave the farm, or null if there is none. `conflicting` are the nodes with
 * other rules. A node that serves has priority over one that does not, and among equals, the lower one has.
 */
export function balancingRival(state: FarmState, conflicting: readonly number[]): number | null {
  const isOpen = !isEmpty(state.owned);
  const hasPriority = (node: number): boolean => {
    const isLower = node < state.config.me;
    if (mayServe(peerOf(state, node), state.nowMs)) return isLower || !isOpen;
    return isLower && !isOpen && isAboutToServe(state, node);
  };
  return conflicting.find(hasPriority) ?? null;
}

/** Returns true if these nodes are ready to serve every group that this node serves. */
export function canStandIn(state: FarmState, nodes: readonly number[]): boolean {
  const { me, groups } = state.config;
  const ready = nodes.filter((node) => isAboutToServe(state, node));
  const isCovered = (g: number): boolean => ready.some((node) => powerOf(state, node, g) > 0);
  return (
    ready.length > 0 && groups.every((_group, g) => powerOf(state, me, g) === 0 || isCovered(g))
  );
}

function isAboutToServe(state: FarmState, node: number): boolean {
  const peer = peerOf(state, node);
  const { ready, draining } = summaryFlag;
  if (!isBoth(peer) || (peer.flags & (ready | draining)) !== ready) return false;
  return state.config.groups.some((_group, g) => powerOf(state, node, g) > 0);
}
