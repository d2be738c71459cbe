/** Makes the content of the next view (members, owners and holders) from everything that the leader knows. */
import {
  type Bitmaps,
  bitOf,
  bucketsByNode,
  emptyMaps,
  exceptMaps,
  isEmpty,
  isWithin,
  maskHas,
  maskOf,
  nodesOf,
  ownedBy,
  ownsAny,
  sameBytes,
  sameMaps,
  unionMaps,
} from './bits.ts';
import { floatTable, isPreempting } from './float.ts';
import {
  afterLastMove,
  canRelay,
  handOver,
  mayGive,
  type Plan,
  relayedTo,
  sameMoves,
} from './handover.ts';
import { openWitnessed } from './member.ts';
import { allStandBy, heirsOf, needsHeirs, tableForHeirs } from './standby.ts';
import {
  announcedName,
  freshStatus,
  groupsOf,
  hasInstalled,
  type Holding,
  isMember,
  nodeKeys,
  nobody,
  peerOf,
  type Work,
  isLeaving,
} from './state.ts';
import { bitmapBytes, bucketCount, type FarmConfig, summaryFlag, type View } from './types.ts';
import { homeTable, type Weight } from './bucket-table.ts';

/**
 * Returns the members: from the lowest id up, every follower that can reach this node and all members so far in
 * both directions. A living member that can no longer do so stays for `suspect`, so that a few lost heartbeats move
 * nothing.
 */
export function membersNow(
  work: Work,
  base: View | null,
): { members: bigint; cutMs: Record<number, number> } {
  const { me } = work.config;
  let reached = 0n;
  /** The nodes that all of `reached` can reach. */
  let common = ~0n;
  let kept = 0n;
  const cutMs: Record<number, number> = {};
  for (const node of work.others) {
    // A lower node either leads or is left out, because the leader is always the lowest member.
    if (node < me) continue;
    if (maskHas(common, node) && reachesAll(work, node, reached)) {
      reached |= bitOf(node);
      common &= freshStatus(work, node)?.both ?? 0n;
      continue;
    }
    if (!isMember(base, node) || !mayCome(work, node)) continue;
    const since = work.lead?.cutMs[node] ?? work.nowMs;
    cutMs[node] = since;
    // The others need not reach this member. Otherwise, they would all be left out along with it.
    if (work.nowMs - since < work.config.timing.suspectMs) kept |= bitOf(node);
  }
  return { members: bitOf(me) | reached | kept, cutMs };
}

function reachesAll(work: Work, node: number, others: bigint): boolean {
  const status = freshStatus(work, node);
  if (work.lead?.followers[node] === undefined || status === null) return false;
  if (!work.out.rules.mayInclude(peerOf(work, node))) return false;
  return (status.both & others) === others;
}

/**
 * Returns true if a member may return: some nodes cannot reach it, or its agent has just restarted, but it does not
 * follow another leader.
 */
function mayCome(work: Work, node: number): boolean {
  const peer = peerOf(work, node);
  const status = freshStatus(work, node);
  if (status === null || !status.running || peer.hung || work.nowMs < peer.lapseMs) return false;
  // It has left the farm to the others, and their leases wait for its echoes until it is no longer a member.
  const isOpen = (peer.flags & summaryFlag.open) !== 0;
  if (peer.reach === 'heard' && peer.viewMembers === 0n && !isOpen) return false;
  return status.follows === work.config.me || status.follows === nobody;
}

export function weightsOf(work: Work, members: bigint, group: number): Weight[] {
  const { me } = work.config;
  return nodesOf(members).map((node) => {
    const status = node === me ? null : freshStatus(work, node);
    const serves =
      node === me
        ? work.ready && work.settled && work.excludedBy === null && !isLeaving(work)
        : status !== null && status.ready && !status.draining;
    const set = node === me ? work.powers[group] : status?.powers[group];
    const power = set ?? work.config.groups[group]?.powers[node] ?? 0;
    return { node, power: serves ? power : 0 };
  });
}

/** The home tables of each configuration. They never change. */
const homes = new WeakMap<FarmConfig, readonly Uint8Array[]>();

export function homesOf(config: FarmConfig): readonly Uint8Array[] {
  const known = homes.get(config);
  if (known !== undefined) return known;
  const made = config.groups.map(({ powers }) =>
    homeTable(config.nodes.map((node) => ({ node, power: powers[node] ?? 0 }))),
  );
  homes.set(config, made);
  return made;
}

/** Returns the buckets that a node may own at present, as far as the leader knows. null means all buckets. */
function claimsOf(work: Work, node: number, open: bigint): Bitmaps | null {
  const { lead } = work;
  if (node === work.config.me) return work.owned;
  const known = lead?.claims[node];
  if (lead?.followers[node] !== undefined) return known ?? null;
  if (!maskHas(open, node)) return emptyMaps(groupsOf(work));
  // It may have gone its own way since it followed, and own whatever it was given there. If only others hear it,
  // this node cannot tell.
  const peer = peerOf(work, node);
  const isAway = peer.viewMembers !== 0n && announcedName(peer).leader !== work.config.me;
  return isAway || peer.reach === 'silent' ? null : (known ?? null);
}

/**
 * Returns the buckets that a node has in its filter, or gets with the view that is on its way. A node never accepts
 * a view that was made before it followed. In that case, its own report counts.
 */
function ownedSurely(work: Work, base: View | null, node: number): Bitmaps | undefined {
  if (node === work.config.me) return work.owned;
  const { follow } = peerOf(work, node);
  const mark = follow?.status.followMark ?? -1;
  const isTaken = base !== null && (base.marks[node] ?? -1) >= mark;
  return isTaken ? ownedBy(base.owners, node) : follow?.owned;
}

/** Returns the owners, corrected for buckets that only one node has in its filter: those belong to that node. */
function servedNow(
  owners: Uint8Array,
  nodes: readonly number[],
  owned: (node: number) => Uint8Array | undefined,
): Uint8Array {
  const maps = nodes.map((node) => ({ node, map: owned(node) ?? new Uint8Array(bitmapBytes) }));
  const result = owners.slice();
  for (const { node, map } of maps) {
    for (let i = 0; i < bitmapBytes; i++) {
      let alone = map[i] ?? 0;
      for (const other of maps) if (other.node !== node) alone &= ~(other.map[i] ?? 0);
      for (let b = i * 8; alone >> (b & 7) !== 0 && b < i * 8 + 8; b++) {
        if (((alone >> (b & 7)) & 1) === 1) result[b] = node;
      }
    }
  }
  return result;
}

/** Returns, for one group, the buckets that any node may own, and those that more than one may own. */
function unionOf(
  claims: ReadonlyMap<number, Bitmaps | null>,
  group: number,
): { any: Uint8Array; twice: Uint8Array } {
  const any = new Uint8Array(bitmapBytes);
  const twice = new Uint8Array(bitmapBytes);
  for (const maps of claims.values()) {
    const map = maps?.[group];
    for (let i = 0; i < bitmapBytes; i++) {
      const byte = map === undefined ? 255 : (map[i] ?? 0);
      twice[i] = (twice[i] ?? 0) | ((any[i] ?? 0) & byte);
      any[i] = (any[i] ?? 0) | byte;
    }
  }
  return { any, twice };
}

/** Returns everything on which `nextView` depends, as one string. If it is unchanged, so is the next view. */
export function inputsOf(work: Work, members: bigint): string {
  const parts: unknown[] = [work.view?.epoch, members, openWitnessed(work), work.lead?.version];
  parts.push(staysOf(work, null, members) !== undefined, allStandBy(work, members));
  parts.push(work.install, work.installDone, work.closeMark, work.epochMax, isPreempting(work));
  parts.push(canRelay(work, members));
  for (let g = 0; g < groupsOf(work); g++) {
    for (const { power } of weightsOf(work, members, g)) parts.push(power);
  }
  for (const node of nodesOf(members)) {
    const follower = work.lead?.followers[node];
    const holding = work.lead?.holding[node];
    parts.push(
      follower?.followMark,
      follower?.closeMark,
      hasInstalled(work, node),
      mayGive(work, node),
    );
    if (holding === undefined) continue;
    parts.push(work.nowMs - holding.sinceMs < work.config.timing.drainTimeoutMs);
  }
  return parts.join(' ');
}

interface Draft {
  readonly view: View;
  readonly holding: Readonly<Record<number, Holding>>;
}

/** Returns the view that should be in force. The leader compares it with the current one. */
export function nextView(work: Work, base: View | null, members: bigint): Draft {
  const { me } = work.config;
  const groups = groupsOf(work);
  const open = openWitnessed(work);
  const claims = new Map(work.config.nodes.map((node) => [node, claimsOf(work, node, open)]));
  const floats = work.config.float !== undefined;
  // A view that leaves a node out takes nothing from the others, so that each of them can announce it at once.
  const shrinks = base !== null && (base.members & ~members) !== 0n;
  const isPlanned = !floats && !shrinks && base === work.view && base?.leader === me;
  const relays = isPlanned && canRelay(work, members);
  const givers = giversOf(work, members, claims);
  const powers: Record<number, number>[] = [];
  const plans: Plan[] = [];
  for (let g = 0; g < groups; g++) {
    const weights = weightsOf(work, members, g);
    powers.push(Object.fromEntries(weights.map(({ node, power }) => [node, power])));
    const owned = (node: number): Uint8Array | undefined => ownedSurely(work, base, node)?.[g];
    const told = base?.owners[g] ?? new Uint8Array(bucketCount).fill(nobody);
    // When two leaders meet, the better view may be that of a node that has given up everything in the meantime.
    const previous = base === work.view ? told : servedNow(told, nodesOf(members), owned);
    const home = floats ? undefined : homesOf(work.config)[g];
    const wanted = floats
      ? floatTable(work, weights, previous)
      : (tableForHeirs(work, g, { weights, previous, homes: home }) ??
        work.out.rules.table(weights, previous, home));
    const target = relays
      ? afterLastMove(work, base, { group: g, target: wanted }, givers)
      : wanted;
    const keeps = shrinks ? serving(weights) : 0n;
    plans.push(allowed(work, { previous, target, claims, owned, group: g, keeps }));
  }
  const placed: Pick<View, 'owners' | 'moves'> = relays
    ? handOver(work, base, plans, givers)
    : { owners: plans.map((plan) => plan.owners) };
  const { owners } = placed;
  // A follower that is left out for a moment may return unchanged, and then still holds what it held.
  const followers = maskOf(nodeKeys(work.lead?.followers ?? {}));
  const holding = floats ? {} : holdingNow(work, base, members | followers, { ...placed, claims });
  const holders: Record<number, readonly Uint8Array[]> = {};
  for (const node of nodeKeys(holding)) {
    if (!maskHas(members, node)) continue;
    const maps = exceptMaps(holding[node]?.maps ?? [], ownedBy(owners, node));
    if (!isEmpty(maps)) holders[node] = maps;
  }
  const marks: Record<number, number> = {};
  for (const node of nodesOf(members))
    marks[node] = node === me ? ownMark(work) : markOf(work, node);
  const stays = staysOf(work, base, members);
  const skipped = floats && shrinks ? work.out.rules.skippedEpochs(base, owners) : 0;
  const epoch = work.epochMax + 1 + skipped;
  const view = { epoch, leader: me, members, ...placed, holders, marks, powers };
  return { view: stays === undefined ? view : { ...view, stays }, holding };
}

/** Returns the claims of the members that can hand buckets over. */
function giversOf(
  work: Work,
  members: bigint,
  claims: ReadonlyMap<number, Bitmaps | null>,
): ReadonlyMap<number, Bitmaps> {
  const givers = new Map<number, Bitmaps>();
  for (const [node, maps] of claims) {
    if (maps !== null && maskHas(members, node) && mayGive(work, node)) givers.set(node, maps);
  }
  return givers;
}

/** Completes a view that is about to be issued. Heirs cost too much to be calculated for every draft. */
export function withHeirs(work: Work, view: View): View {
  return needsHeirs(work, view)
    ? { ...view, heirs: heirsOf(work, view, homesOf(work.config)) }
    : view;
}

/** Returns `View.stays` for the next view. */
function staysOf(work: Work, base: View | null, members: bigint): View['stays'] {
  const stays: Record<number, number> = {};
  for (const node of nodesOf(members)) {
    const { me, sessions } = work.config;
    const remembers = (node === me ? sessions : peerOf(work, node).status?.sessions) === true;
    if (!remembers) return undefined;
    stays[node] = base?.stays?.[node] ?? work.epochMax + 1;
  }
  return stays;
}

function ownMark(work: Work): number {
  return Math.max(work.followMark, work.closeMark);
}

function markOf(work: Work, node: number): number {
  const follower = work.lead?.followers[node];
  return follower === undefined ? -1 : Math.max(follower.followMark, follower.closeMark);
}

function serving(weights: readonly Weight[]): bigint {
  return maskOf(weights.filter(({ power }) => power > 0).map(({ node }) => node));
}

interface Change {
  readonly previous: Uint8Array;
  readonly target: Uint8Array;
  readonly claims: ReadonlyMap<number, Bitmaps | null>;
  /** Buckets that a node really has in its filter, not only those that it may have. */
  readonly owned: (node: number) => Uint8Array | undefined;
  readonly group: number;
  /** Nodes that give up nothing in this view. */
  readonly keeps: bigint;
}

/** Returns a plan whose owners are the target, but `nobody` for each bucket that its new owner must not have yet. */
function allowed(work: Work, change: Change): Plan {
  const owners = kept(change);
  if ([...change.claims.values()].every((maps) => maps !== null && isEmpty(maps)))
    return {
      previous: change.previous,
      target: owners,
      owners,
      contested: new Uint8Array(bitmapBytes),
    };
  const { any, twice } = unionOf(change.claims, change.group);
  let result = owners;
  for (const [to, given] of bucketsByNode(owners)) {
    const own = change.claims.get(to);
    let owned: Uint8Array | undefined;
    for (let i = 0; i < bitmapBytes; i++) {
      const byte = own === null ? 255 : (own?.[change.group]?.[i] ?? 0);
      // Buckets that another node claims: at least two nodes do, or one that is not the new owner.
      const others = (given[i] ?? 0) & ((twice[i] ?? 0) | ((any[i] ?? 0) & ~byte));
      for (let b = i * 8; others >> (b - i * 8) !== 0; b++) {
        if (((others >> (b & 7)) & 1) === 0) continue;
        // This node may have closed since, and another one opened. The bucket is then no longer its own. If both
        // are open, it keeps the bucket, because this view is what makes the other one give way.
        owned ??= change.owned(to);
        const isOwned = (((owned?.[i] ?? 0) & byte) >> (b & 7)) & 1;
        const stays = change.previous[b] === to && isOwned === 1;
        if (stays || work.out.rules.mayTake(true)) continue;
        if (result === owners) result = owners.slice();
        result[b] = nobody;
      }
    }
  }
  return { previous: change.previous, target: owners, owners: result, contested: twice };
}

/** Returns the target, except that the nodes in `keeps` retain what they already have. */
function kept({ previous, target, keeps }: Change): Uint8Array {
  if (target === previous || !nodesOf(keeps).some((node) => previous.includes(node))) return target;
  const owners = target.slice();
  for (let b = 0; b < bucketCount; b++) {
    const from = previous[b] ?? nobody;
    if (from !== target[b] && from !== nobody && maskHas(keeps, from)) owners[b] = from;
  }
  return owners;
}

/** Returns what a node may still hold. A new leader also uses the holders in the last view of another leader. */
function knownHolding(work: Work, base: View | null, node: number): Holding | null {
  const known = work.lead?.holding[node] ?? null;
  const told = base?.holders[node];
  if (told === undefined || base === null || base.leader === work.config.me) return known;
  const maps = known === null ? told : unionMaps(known.maps, told);
  return { maps, epoch: base.epoch, sinceMs: known?.sinceMs ?? work.nowMs };
}

/**
 * Returns which nodes may hold connections in which buckets, including those that this view takes from their
 * owners.
 */
function holdingNow(
  work: Work,
  base: View | null,
  nodes: bigint,
  next: Pick<View, 'owners' | 'moves'> & {
    readonly claims: ReadonlyMap<number, Bitmaps | null>;
  },
): Record<number, Holding> {
  const result: Record<number, Holding> = {};
  const none = emptyMaps(groupsOf(work));
  const { owners, claims } = next;
  for (const node of nodesOf(nodes)) {
    const known = knownHolding(work, base, node);
    const fresh = known !== null && work.nowMs - known.sinceMs < work.config.timing.drainTimeoutMs;
    const live = fresh ? known : null;
    const had = unionMaps(ownedBy(base?.owners ?? owners, node), claims.get(node) ?? none);
    const relayed = unionMaps(
      relayedTo(work, base?.moves, node),
      relayedTo(work, next.moves, node),
    );
    const lost = exceptMaps(unionMaps(had, relayed), ownedBy(owners, node));
    // The node may have held the bucket before it owned it. A report from that time does not cover the connections
    // that it has there now.
    const accepted = unionMaps(ownedBy(base?.owners ?? owners, node), relayed);
    const gives = !isWithin(accepted, ownedBy(owners, node));
    const gained = gives || !isWithin(lost, live?.maps ?? none);
    if (gained) {
      const maps = unionMaps(live?.maps ?? none, lost);
      result[node] = { maps, epoch: work.epochMax + 1, sinceMs: work.nowMs };
    } else if (live !== null) {
      result[node] = live;
    }
  }
  return result;
}

/** Returns true if the new view would change nothing for any node. */
export function sameContent(work: Work, current: View, next: View): boolean {
  if (current.members !== next.members || !sameMoves(current.moves, next.moves)) return false;
  if ((current.stays === undefined) !== (next.stays === undefined)) return false;
  if ((current.heirs !== undefined) !== needsHeirs(work, next)) return false;
  if (current.owners.some((owner, g) => !sameBytes(owner, next.owners[g]))) return false;
  const holders = new Set([...nodeKeys(current.holders), ...nodeKeys(next.holders)]);
  for (const node of holders) {
    const none = emptyMaps(groupsOf(work));
    if (!sameMaps(current.holders[node] ?? none, next.holders[node] ?? none)) return false;
  }
  return nodesOf(next.members).every((node) => !isVoid(work, current, next, node));
}

/** Returns true if a member needs a new view only because the current one no longer gives it any buckets. */
function isVoid(work: Work, current: View, next: View, node: number): boolean {
  const mark = current.marks[node] ?? -1;
  const follower = work.lead?.followers[node];
  const closeMark = node === work.config.me ? work.closeMark : (follower?.closeMark ?? -1);
  if (closeMark > mark && ownsAny(next.owners, node)) return true;
  if (follower === undefined || follower.followMark <= mark) return false;
  return !hasInstalled(work, node);
}
