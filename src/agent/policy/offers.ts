/**
 * Decides whether this server should get new clients of a module. The health port, the routes and
 * ready.txt all follow it. holdfastd adds the lease and the life of the agent.
 */
import { arrivalOf, arrivesBy } from '../../config/arrival.ts';
import type { ModuleConfig } from '../../config/model.ts';
import type { FarmStatus } from '../../contract/agent.ts';
import { isSilent } from '../../core/manual/recovery.ts';
import type { ManualFacts, ManualState } from '../../core/manual/types.ts';
import type { MirrorState } from '../../core/mirror/machine.ts';

export interface Intake {
  /** Null while it is not known. What was offered then stays as it is. */
  readonly takesClients: boolean | null;
  /** True if the routes must stay all the same, because connections have no other way here. */
  readonly keepsRoutes?: boolean;
  /** Null if the module has no lease. */
  readonly leaseSlot: number | null;
}

/**
 * A member whose application answers follows its buckets, and so its power. Without load-balancing
 * groups, it needs neither a view nor a lease, both of which it gives up when the leader changes.
 */
export function memberTakesClients({ serving, draining, groups }: FarmStatus): boolean {
  const hasShare = groups.length === 0 || (serving && groups.some(({ buckets }) => buckets > 0));
  return hasShare && !draining;
}

/**
 * `address` is null without `<vip>`. A primary whose writes wait for the arbiter keeps its clients,
 * because the loss of a secondary must not withdraw anything. Its lease limits that.
 */
export function primaryTakesClients(
  { phase }: Pick<MirrorState, 'phase'>,
  address: { readonly open: boolean } | null,
): boolean {
  return phase === 'prim' && (address?.open ?? true);
}

/**
 * A manual primary has no lease. Once it has lost its secondary, an operator may promote that one,
 * so it takes no clients until the secondary is back or it is ordered to run alone.
 */
export function manualTakesClients(
  { phase, role, goal, recovery }: ManualState,
  { failed, connected, ready, peerConnected, settings }: ManualFacts,
): boolean | null {
  if (phase !== 'serving' || role !== 'prim' || goal !== 'up') return false;
  if (failed || isSilent(recovery)) return false;
  if (!connected) return null;
  if (!ready && !peerConnected) return false;
  return settings.hasHealth && recovery.gate === 'untried' ? null : true;
}

/** Returns the addresses that must be on a server before it asks the network for their clients. */
export function neededAddrsOf({ vip }: ModuleConfig): readonly string[] {
  return (vip?.interfaces ?? [])
    .filter((iface) => arrivalOf(iface) !== 'arp')
    .flatMap((iface) => iface.virtualInterface?.addrs.map(({ addr }) => addr) ?? []);
}

/** Returns whether clients depend on the health port. Otherwise, it may only serve a monitor. */
export function needsHealthPort(config: ModuleConfig): boolean {
  return config.balancer !== undefined && (config.vip === null || arrivesBy(config, 'balancer'));
}
