/** How the tables and the conclusions of a trace group flows, and what they call them. */
import type { TracedFlow } from '../contract/trace.ts';

export function serviceText({ proto, port }: TracedFlow): string {
  if (proto === 'icmp') return 'ping';
  return proto === 'tcp' || proto === 'udp' ? `${proto}/${port}` : `protocol ${proto}`;
}

/** Names the first few different items, and counts the others. */
export function shortList(items: readonly string[], shown = 1): string {
  const all = [...new Set(items)];
  const named = all.slice(0, shown).join(', ');
  return all.length > shown ? `${named} and ${all.length - shown} more` : named;
}

const decisions: Readonly<Record<string, string>> = {
  accepted_own: 'accepted',
  accepted_hold: 'accepted (earlier connection)',
  answered_arp: 'ARP answered',
  answered_nd: 'solicitations answered',
  dropped_foreign: 'left to another server',
  dropped_neighbour: 'ARP or ND left to another server',
  dropped_lease: 'dropped (lease expired)',
  dropped_not_mine: 'dropped (for another MAC)',
  dropped_no_mac: "dropped (owner's MAC unknown)",
  forwarded_owner: 'forwarded',
  forwarded_holder: 'forwarded (earlier connection)',
};

/** Reasons without words of their own, also those of later versions, become `dropped (no rule)`. */
export const decisionText = (reason: string): string =>
  decisions[reason] ?? reason.replace(/_(.*)/, ' ($1)').replaceAll('_', ' ');

export function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): [T, ...T[]][] {
  const groups = new Map<string, [T, ...T[]]>();
  for (const item of items) {
    const key = keyOf(item);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [item]);
    else group.push(item);
  }
  return [...groups.values()];
}
