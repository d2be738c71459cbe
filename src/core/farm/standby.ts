/**
 * Prepares a farm for the loss of any one member, so that the heartbeat threads can hand over its buckets before the
 * agents have agreed on the next view. See "Standby" in docs/internals/heartbeat.md.
 */
import { bucketsByNode, nodesOf } from './bits.ts';
import { movedBuckets, type Weight } from './bucket-table.ts';
import { peerOf, sameName, type Work } from './state.ts';
import { bucketCount, type CompiledTable, nobody, tableFlag, type View } from './types.ts';

/** Each member and group costs the leader one more table for a view. Larger farms do without heirs. */
const heirTablesMax = 128;

/** A table that names no node. */
const none = new Uint8Array(bucketCount).fill(nobody);

/** Returns true if all members expect heirs. The next agent of any other might not keep the promise of a vote. */
export function allStandBy(work: Work, members: bigint): boolean {
  const { me, timing } = work.config;
  return nodesOf(members).every((node) =>
    work.out.rules.expectsHeirs((node === me ? timing : peerOf(work, node).status)?.standby),
  );
}

/** Returns true if the view should name heirs. A view that moves buckets is replaced too soon for that. */
export function needsHeirs(work: Work, { members, owners, moves }: View): boolean {
  if (moves !== undefined) return false;
  // An heir would need floating addresses on its device in advance.
  if (work.config.float !== undefined || !allStandBy(work, members)) return false;
  const count = nodesOf(members).length;
  if (count < 2 || count * owners.length > heirTablesMax) return false;
  return owners.some((owner) => !owner.includes(nobody));
}

/**
 * Returns the heir of each bucket: the member that the next view will choose if the owner is lost. A bucket with a
 * holder has none, because its new owner would have to be quiet.
 */
export function heirsOf(work: Work, view: View, homes: readonly Uint8Array[]): Uint8Array[] {
  const members = nodesOf(view.members);
  return view.owners.map((owner, g) => {
    const heirs = none.slice();
    const weights = members.map((node) => ({ node, power: view.powers[g]?.[node] ?? 0 }));
    for (const lost of members) {
      if (!owner.includes(lost)) continue;
      const others = weights.filter(({ node }) => node !== lost);
      const next = work.out.rules.table(others, owner, homes[g]);
      for (let b = 0; b < owner.length; b++) if (owner[b] === lost) heirs[b] = next[b] as number;
    }
    for (const maps of Object.values(view.holders)) {
      maps[g]?.forEach((byte, i) => {
        for (let bit = 0; byte >> bit !== 0; bit++) {
          if (((byte >> bit) & 1) === 1) heirs[i * 8 + bit] = nobody;
        }
      });
    }
    return heirs;
  });
}

/**
 * Returns the next table of a group if it can give the buckets of servers that no longer serve to their heirs, or else
 * null. Any other new owner might have to wait for the end of its promise.
 */
export function tableForHeirs(
  work: Work,
  group: number,
  {
    weights,
    previous,
    homes,
  }: { weights: readonly Weight[]; previous: Uint8Array; homes: Uint8Array | undefined },
): Uint8Array | null {
  const owned = work.pledged?.owners[group];
  const heirs = work.pledged?.heirs?.[group];
  if (owned === undefined || heirs === undefined) return null;
  const serves = new Uint8Array(nobody + 1);
  for (const { node, power } of weights) serves[node] = Number(power > 0);
  if ([...bucketsByNode(owned).keys()].every((node) => serves[node] === 1)) return null;
  const inherited = previous.slice();
  let left = 0;
  for (let b = 0; b < bucketCount; b++) {
    if (serves[previous[b] as number] === 1) continue;
    const heir = heirs[b] as number;
    if (serves[owned[b] as number] === 0 && serves[heir] === 1) inherited[b] = heir;
    else left++;
  }
  const table = work.out.rules.table(weights, inherited, homes);
  // After a change of powers, an heir may exceed its share, and would have to give up other clients for these.
  return table === inherited || movedBuckets(inherited, table) === left ? table : null;
}

/**
 * Decides when the heartbeat thread may vote under the present view. Waiting is not needed for safety. It lets a
 * promise under the previous view end first, because a table is prepared for the promises of only one earlier view.
 */
export function refreshStandby(work: Work): void {
  const { view, stands } = work;
  if (
    view?.heirs === undefined ||
    stands?.epoch !== view.epoch ||
    stands.members !== view.members
  ) {
    work.standby = null;
    return;
  }
  if (work.standby === null || !sameName(work.standby.view, view)) {
    work.standby = { view, fromMs: work.nowMs + work.out.rules.settleMs(work.config.timing) };
  }
  if (standsBy(work)) work.pledged = view;
}

/** Returns true if the heartbeat thread may vote under the view that this node announces. */
export function standsBy(work: Work): boolean {
  return work.standby !== null && work.nowMs >= work.standby.fromMs;
}

/**
 * Marks, by node, the heirs of the pledged view that cannot answer beside this node. An heir needs the same table and
 * lease for its inherited buckets as for its own, so it is harmless once this node has been given one of those. That it
 * is no longer a member would prove nothing, because it may be alive and not know it yet.
 */
function harmlessHeirs(work: Work, view: View, group: number): Uint8Array {
  const { me } = work.config;
  const harmless = new Uint8Array(nobody + 1);
  const before = bucketsByNode(work.pledged?.owners[group] ?? none);
  const mine = bucketsByNode(view.owners[group] ?? none).get(me);
  for (const [node, map] of before) {
    const hasGiven = mine?.some((byte, i) => (byte & (map[i] as number)) !== 0) === true;
    harmless[node] = Number(hasGiven);
  }
  harmless[me] = 1;
  // A new agent may not know the heirs of the view that it has adopted.
  harmless[nobody] = Number(work.pledged?.heirs !== undefined);
  return harmless;
}

/** Marks the buckets that this node inherits, and those that it must not answer while a promise lasts. */
export function withStandby(work: Work, view: View, tables: CompiledTable[]): CompiledTable[] {
  const { pledged } = work;
  if (view.heirs === undefined && pledged === null) return tables;
  const { me } = work.config;
  const { rules } = work.out;
  const { own, relay, heir, bound, kept } = tableFlag;
  return tables.map((table, g) => {
    const flags = table.flags.slice();
    const heirs = view.heirs?.[g] ?? none;
    const owned = pledged?.owners[g] ?? none;
    const inherited = pledged?.heirs?.[g] ?? none;
    const harmless = harmlessHeirs(work, view, g);
    for (let b = 0; b < flags.length; b++) {
      const bits = flags[b] as number;
      if (bits === 0 && heirs[b] === me) flags[b] = heir;
      if ((bits & (own | relay)) === 0) continue;
      const isFree = owned[b] === me || harmless[inherited[b] as number] === 1;
      flags[b] = bits | bound | (rules.isKept(isFree) ? kept : 0);
    }
    return { ...table, flags, pledged: pledged === null ? 0 : rules.tagOf(pledged) };
  });
}
