/**
 * Moves buckets from one serving member to another without losing a SYN. That takes three views:
 *
 *  1. The next owner is told to accept the SYNs that the present owner relays.
 *  2. The present owner stops accepting SYNs, and relays them instead. It keeps its claim, so nobody else can get
 *     the bucket.
 *  3. The next owner gets the bucket. The former one goes on relaying for a moment, because it cannot know which of
 *     the two filters has this view first.
 *
 * Each step waits until both have confirmed the one before. From the second step on, new orders wait for the end of
 * the move. After a failure, it begins again, or passes through `nobody` like any other (next-view.ts).
 */
import { type Bitmaps, emptyMaps, isEmpty, nodesOf, ownedBy, ownsAny, sameBytes } from './bits.ts';
import { freshStatus, groupsOf, hasInstalled, type Work } from './state.ts';
import {
  bucketCount,
  type CompiledTable,
  type Moves,
  nobody,
  tableFlag,
  type View,
} from './types.ts';

/** How long a former owner goes on relaying. It is well within `holdMinMs`. */
const relayAfterMs = 500;

/** How long a node that is being stopped has to hand over its buckets. It then closes by itself. */
export const leaveMs = 500;

/** The next view's owners of one group, if every move passed through `nobody`. */
export interface Plan {
  readonly previous: Uint8Array;
  readonly target: Uint8Array;
  readonly owners: Uint8Array;
  /** The buckets that more than one node may own. */
  readonly contested: Uint8Array;
}

const has = (map: Uint8Array | undefined, bucket: number): boolean =>
  (((map?.[bucket >> 3] ?? 0) >> (bucket & 7)) & 1) === 1;

/** Returns true if all members have a version that can relay. */
export function canRelay(work: Work, members: bigint): boolean {
  return nodesOf(members).every(
    (node) => node === work.config.me || freshStatus(work, node)?.relays === true,
  );
}

/** Returns true if the node is a member that accepts new clients in the buckets that it has. */
export function mayGive(work: Work, node: number): boolean {
  if (node === work.config.me) return work.ready && work.settled && work.excludedBy === null;
  return work.lead?.followers[node] !== undefined && freshStatus(work, node)?.ready === true;
}

/**
 * Returns a group's target without the planned changes that must wait until the last move is complete in every
 * filter. Otherwise, one node could still relay SYNs that the other no longer accepts.
 */
export function afterLastMove(
  work: Work,
  base: View,
  { group, target }: { readonly group: number; readonly target: Uint8Array },
  givers: ReadonlyMap<number, Bitmaps>,
): Uint8Array {
  const waits = base.moves?.relayed ?? [...givers.keys()].some((node) => !hasInstalled(work, node));
  if (!waits) return target;
  return target.map((wanted, b) => {
    const owner = base.owners[group]?.[b] ?? nobody;
    if (!has(givers.get(owner)?.[group], b)) return wanted;
    const next = base.moves?.to[group]?.[b] ?? nobody;
    return givers.has(next) ? next : owner;
  });
}

/**
 * Returns the owners and moves of the view after `base`, which this node has issued. `givers` has the claims of
 * each member that may give.
 */
export function handOver(
  work: Work,
  base: View,
  plans: readonly Plan[],
  givers: ReadonlyMap<number, Bitmaps>,
): Pick<View, 'owners' | 'moves'> {
  const involved = new Set<number>();
  const to = plans.map(({ previous, target, owners, contested }, g) => {
    const next = new Uint8Array(bucketCount).fill(nobody);
    for (let b = owners.indexOf(nobody); b >= 0; b = owners.indexOf(nobody, b + 1)) {
      const [from, wanted] = [previous[b] as number, target[b] as number];
      if (wanted === nobody || wanted === from) continue;
      if (!has(givers.get(from)?.[g], b) || has(contested, b)) continue;
      next[b] = wanted;
      involved.add(from).add(wanted);
    }
    return next;
  });
  if (involved.size === 0) return { owners: plans.map(({ owners }) => owners) };
  const before = base.moves?.to.every((map, g) => sameBytes(map, to[g])) ? base.moves : undefined;
  const isConfirmed = [...involved].every((node) => hasInstalled(work, node));
  const advances = before !== undefined && work.out.rules.mayHandOver(isConfirmed);
  const ends = advances && before.relayed;
  const owners = plans.map((plan, g) =>
    plan.owners.map((owner, b) => {
      const next = to[g]?.[b] ?? nobody;
      if (next === nobody) return owner;
      return ends ? next : (plan.previous[b] as number);
    }),
  );
  if (ends) return { owners };
  return { owners, moves: { to, relayed: advances || before?.relayed === true } };
}

export function sameMoves(a: Moves | undefined, b: Moves | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a.relayed === b.relayed && a.to.every((map, g) => sameBytes(map, b.to[g]));
}

/** Returns the buckets in which a node may get connections by relay. */
export function relayedTo(work: Work, moves: Moves | undefined, node: number): Bitmaps {
  return moves?.relayed === true ? ownedBy(moves.to, node) : emptyMaps(groupsOf(work));
}

/** Notes that `before` has been replaced, if this node took part in one of its moves. */
export function noteHandover(work: Work, before: View | null): void {
  if (before?.moves === undefined) return;
  const { me } = work.config;
  const { to } = before.moves;
  const gives = before.owners.some((owner, g) =>
    owner.some((node, b) => node === me && to[g]?.[b] !== nobody),
  );
  if (gives || ownsAny(to, me)) {
    work.handover = { view: before, untilMs: work.nowMs + relayAfterMs };
  }
}

/** Marks the buckets whose SYNs this node relays, and those in which it accepts relayed ones. */
export function withHandover(work: Work, view: View, tables: CompiledTable[]): CompiledTable[] {
  const { me } = work.config;
  const { moves } = view;
  const last = work.handover?.view.moves?.relayed === true ? work.handover.view : null;
  if (moves === undefined && last === null) return tables;
  const { hold, quiet, relay } = tableFlag;
  const holds = view.stays === undefined ? hold : hold | tableFlag.sessions;
  return tables.map((table, g) => {
    const flags = table.flags.slice();
    const owner = table.owner.slice();
    for (let b = 0; b < bucketCount; b++) {
      const next = moves?.to[g]?.[b] ?? nobody;
      const gave = last?.owners[g]?.[b] === me && last.moves?.to[g]?.[b] === owner[b];
      if (next === me) {
        flags[b] = holds | quiet;
      } else if (next !== nobody && owner[b] === me && moves?.relayed === true) {
        flags[b] = holds | relay;
        owner[b] = next;
      } else if (gave && owner[b] !== nobody && flags[b] === holds) {
        flags[b] = holds | relay;
      }
    }
    return { ...table, flags, owner };
  });
}

/** Handles the health gate. Before a planned stop, the node stays ready for a moment, but asks for no buckets. */
export function onReady(
  work: Work,
  gate: { readonly on: boolean; readonly planned?: boolean },
): void {
  const serves = work.ready && !isEmpty(work.owned) && work.config.float === undefined;
  const leaves = !gate.on && gate.planned === true && serves;
  work.leavesMs = leaves ? (work.leavesMs ?? work.nowMs + leaveMs) : null;
  work.ready = gate.on || leaves;
}

export function finishLeaving(work: Work): void {
  if (work.leavesMs !== null && work.nowMs >= work.leavesMs) onReady(work, { on: false });
}
