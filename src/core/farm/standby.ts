/**
 * Prepares a farm for the loss of any one member, so that the heartbeat threads can hand over its buckets before the
 * agents have agreed on the next view. See "Standby" in docs/internals/heartbeat.md.
 */
import { nodesOf } from './bits.ts';
import { peerOf, sameName, type Work } from './state.ts';
import { bucketCount, type CompiledTable, nobody, tableFlag, type View } from './types.ts';

/** Each member and group costs the leader one more table for a view. Larger farms do without heirs. */
const heirTablesMax = 128;

/** A table that names no node. */
const none = new Uint8Array(bucketCount).fill(nobody);

/** Returns true if all members expect heirs. The next agent of any other might not keep the promise of a vote. */
export function allStandBy(work: Work, members: bigint): boolean {
  const { me, timing } = work.config;
  return nodesOf(members).every(
    (node) => (node === me ? timing : peerOf(work, node).status)?.standby === true,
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
    for (let b = 0; b < flags.length; b++) {
      const bits = flags[b] as number;
      if (bits === 0 && heirs[b] === me) flags[b] = heir;
      if ((bits & (own | relay)) === 0) continue;
      flags[b] = bits | bound | (rules.isKept(owned[b] === me || inherited[b] === me) ? kept : 0);
    }
    return { ...table, flags, pledged: pledged === null ? 0 : rules.tagOf(pledged) };
  });
}
