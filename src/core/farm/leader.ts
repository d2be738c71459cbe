/**
 * The leader's part of the farm: which nodes follow, which buckets each of them may still own, and when a view may
 * be issued. next-view.ts makes the content of the next view.
 */
import {
  type Bitmaps,
  bitOf,
  commonMaps,
  emptyMaps,
  exceptMaps,
  isEmpty,
  maskHas,
  nodesOf,
  ownedBy,
  sameMaps,
  unionMaps,
} from './bits.ts';
import { letsGo } from './deaf.ts';
import { refreshChallenger } from './float.ts';
import { farmRules } from './rules.ts';
import { channelMs, openWitnessed, speakerOf, takeView } from './member.ts';
import { inputsOf, membersNow, nextView, sameContent, weightsOf, withHeirs } from './next-view.ts';
import {
  announcedName,
  answerDueMs,
  type FarmState,
  type Follower,
  freshStatus,
  groupsOf,
  isAlive,
  isBetter,
  isBoth,
  isMember,
  type Lead,
  mayOpen,
  nameOf,
  nodeKeys,
  nobody,
  ownHearing,
  patienceBeats,
  type Peer,
  peerOf,
  record,
  retryMs,
  sameName,
  setLead,
  slowdownOf,
  withKey,
  withoutKey,
  type Work,
} from './state.ts';
import { type StatusMessage, summaryFlag, type View } from './types.ts';

/** Admits the nodes that asked to follow, drops those that went away, and notes which view each has installed. */
export function refreshFollowers(work: Work): void {
  if (work.lead === null) return;
  for (const node of work.others) {
    const peer = peerOf(work, node);
    const status = isAlive(peer, work.nowMs) && !peer.hung ? freshStatus(work, node) : null;
    const known = work.lead.followers[node];
    // A node that was left out may be unable to report that it has let go, so its heartbeats alone decide.
    const inTouch = isBoth(peer) || isMember(work.view, node);
    const says = status?.running === true && status.follows === work.config.me;
    const wants = inTouch && says && !letsGo(peer) && !wentElsewhere(work, peer, status);
    const { follow } = peer;
    if (
      wants &&
      follow !== null &&
      follow.status.startedMs === status.startedMs &&
      follow.status.followMark === status.followMark
    ) {
      const same = known?.startedMs === status.startedMs && known.followMark === status.followMark;
      if (!same) admit(work, node);
      learnInstalled(work, node);
    } else if (known !== undefined) {
      setLead(work, { followers: withoutKey(work.lead.followers, node) });
      work.peers = withKey(work.peers, node, { ...peer, follow: null });
    }
  }
  dropDeadClaims(work);
}

/**
 * Returns true if the peer's heartbeats name the view of another leader, and that view is newer than the one in its
 * last status. The status is then out of date. (After a pause of this node, the statuses of its peers are as old as
 * the pause.)
 */
function wentElsewhere(work: Work, peer: Peer, status: StatusMessage): boolean {
  const name = announcedName(peer);
  if (peer.viewMembers === 0n || status.installed === null) return false;
  return name.leader !== work.config.me && isBetter(name, status.installed);
}

function admit(work: Work, node: number): void {
  const { follow } = peerOf(work, node);
  const known = work.lead;
  if (follow === null || known === null) return;
  if (follow.view !== null && outdates(work, follow.view)) forgetAll(work, node);
  const isLater = follow.view !== null && isBetter(follow.view, nameOf(baseOf(work)));
  const lead = work.lead ?? known;
  const follower: Follower = {
    learned: null,
    learnedEpoch: 0,
    startedMs: follow.status.startedMs,
    followMark: follow.status.followMark,
    closeMark: follow.status.closeMark,
  };
  // Buckets that it was offered earlier, and has not refused, may still be on their way to it.
  const before = lead.claims[node];
  const claims = before === undefined ? follow.owned : unionMaps(follow.owned, before);
  const base =
    follow.view !== null && isBetter(follow.view, nameOf(lead.base)) ? follow.view : lead.base;
  setLead(work, {
    followers: withKey(lead.followers, node, follower),
    claims: withKey(lead.claims, node, claims),
    // A node that was out of reach may follow a moment before its heartbeats show that it hears this node again.
    cutMs: withoutKey(lead.cutMs, node),
    base,
  });
  work.epochMax = Math.max(work.epochMax, follow.status.epochMax, follow.view?.epoch ?? 0);
  hold(work, node, follow.sockets, follow.owned);
  // The next view is based on one that does not know which buckets this node has, and this node may be closing at
  // this very moment.
  if (isLater) hold(work, work.config.me, unionMaps(work.owned, work.held), []);
}

/**
 * Returns true if the view has another leader and is newer than this node's own. While this node led here, others
 * have led elsewhere, and may have taken over nodes that it still counts as followers.
 */
function outdates(work: Work, view: View): boolean {
  const led = work.view?.leader === work.config.me;
  return led && view.leader !== work.config.me && isBetter(view, nameOf(baseOf(work)));
}

/**
 * Makes all followers but one report again whom they follow and what they own. Those that still follow do so at
 * once.
 */
function forgetAll(work: Work, but: number): void {
  setLead(work, { followers: {}, claims: {} });
  const peers = { ...work.peers };
  for (const node of work.others) {
    const peer = peers[node];
    if (node !== but && peer !== undefined) peers[node] = { ...peer, follow: null };
  }
  work.peers = peers;
}

/** Notes the connections that a node has in buckets of others, so that it can finish them. */
export function hold(work: Work, node: number, sockets: Bitmaps, owned: Bitmaps): void {
  const { lead } = work;
  if (lead === null) return;
  const foreign = exceptMaps(sockets, owned);
  const known = lead.holding[node];
  const maps = known === undefined ? foreign : unionMaps(known.maps, foreign);
  if (known !== undefined && sameMaps(known.maps, maps)) return;
  if (known === undefined && isEmpty(maps)) return;
  const epoch = known?.epoch ?? baseOf(work)?.epoch ?? 0;
  setLead(work, { holding: withKey(lead.holding, node, { maps, epoch, sinceMs: work.nowMs }) });
}

function learnInstalled(work: Work, node: number): void {
  const { lead, view } = work;
  const status = freshStatus(work, node);
  const follower = lead?.followers[node];
  if (lead === null || follower === undefined || status === null) return;
  const learnedEpoch = view?.epoch ?? 0;
  if (status === follower.learned && learnedEpoch === follower.learnedEpoch) return;
  const { closeMark } = status;
  const none = emptyMaps(groupsOf(work));
  const next = { ...follower, learned: status, learnedEpoch, closeMark };
  const followers = withKey(lead.followers, node, next);
  // A higher closeMark means that the node owns nothing, and that no earlier view can change this.
  const closed = closeMark > follower.closeMark;
  // However, it still has connections there, and the view on which the next one is based may not know of them.
  if (closed) hold(work, node, lead.claims[node] ?? none, []);
  setLead(work, closed ? { followers, claims: withKey(lead.claims, node, none) } : { followers });
  if (view === null || view.leader !== work.config.me) return;
  if (!sameName(status.installed, nameOf(view))) return;
  const opened = (view.marks[node] ?? -1) >= status.closeMark;
  const exact = opened ? ownedBy(view.owners, node) : none;
  const { claims } = work.lead ?? lead;
  const known = claims[node];
  if (known !== undefined && sameMaps(known, exact)) return;
  setLead(work, { claims: withKey(claims, node, exact) });
}

/** Forgets the claims of nodes that do not follow and that nobody hears serving, because they own nothing. */
function dropDeadClaims(work: Work): void {
  const open = openWitnessed(work);
  for (const node of nodeKeys(work.lead?.claims ?? {})) {
    if (work.lead === null || work.lead.followers[node] !== undefined) continue;
    if (maskHas(open, node)) continue;
    setLead(work, { claims: withoutKey(work.lead.claims, node) });
  }
}

/** Returns the view on which the next one is based. */
export function baseOf(work: Work): View | null {
  const base = work.lead?.base ?? null;
  return base !== null && isBetter(base, nameOf(work.view)) ? base : work.view;
}

/**
 * Returns why no view may be issued at present, or null if one may. Every node within reach that may serve must
 * follow this one, or be held back by a follower. Otherwise, it could act on a view of its own at the same moment.
 */
function refusalToIssue(work: Work): string | null {
  for (const node of work.others) {
    if (work.lead?.followers[node] !== undefined) continue;
    const peer = peerOf(work, node);
    if (isBoth(peer) && mayOpen(peer, work.nowMs)) {
      const status = freshStatus(work, node);
      const follows = status?.follows ?? nobody;
      if (follows !== nobody && follows !== work.config.me) {
        return `node ${node} follows node ${follows}`;
      }
      // A node whose agent reports its status will choose a leader soon: the agent has restarted and is still
      // listening.
      const speaks = status !== null;
      if (speaks || work.nowMs < answerDueMs(work, peer)) {
        return `node ${node} has not yet answered`;
      }
      continue;
    }
    if (peer.hung || !maskHas(openWitnessed(work), node)) continue;
    // A follower may have lost this node as well, but not have noticed it yet.
    if (work.nowMs - peer.reachMs < farmRules.settleMs(work.config.timing)) {
      return `node ${node} was lost from sight only just now`;
    }
    const bit = bitOf(node);
    const heldBy = nodeKeys(work.lead?.followers ?? {}).some(
      (member) => ((freshStatus(work, member)?.both ?? 0n) & bit) !== 0n,
    );
    if (heldBy && !letsGo(peer)) continue;
    return peer.reach === 'silent'
      ? `node ${node} is out of reach, but others hear it`
      : `node ${node} is heard but does not hear this node`;
  }
  return null;
}

/** Returns the members that are known to enforce an older view than the current one. */
export function behind(work: FarmState): number[] {
  const { view, lead } = work;
  if (view === null || lead === null || view.leader !== work.config.me) return [];
  return nodeKeys(lead.followers).filter(
    (node) => isMember(view, node) && !sameName(peerOf(work, node).status?.installed ?? null, view),
  );
}

export function patienceMs(work: FarmState): number {
  return patienceBeats * work.config.timing.heartbeatMs * slowdownOf(work);
}

/** Returns until when the leader of a farm that is starting may wait for the other nodes. */
export function gatherEndMs(state: FarmState): number {
  if (state.view === null) return state.listenUntilMs + patienceMs(state);
  return (state.lead?.issuedMs ?? 0) + farmRules.settleMs(state.config.timing) + patienceMs(state);
}

/**
 * Returns true if the farm is starting, and another node is about to follow or to settle. One view then does for
 * all of them, and the first node that is ready does not get buckets that it would have to give away at once.
 */
function gathers(work: Work, base: View | null, members: bigint): boolean {
  if (work.nowMs >= gatherEndMs(work) || work.closeMark > 0) return false;
  if (base === null) {
    return openWitnessed(work) === 0n && (ownHearing(work).both & ~members) !== 0n;
  }
  if (base !== work.view || base.members !== members || speakerOf(base) !== nobody) return false;
  if (work.nowMs - work.startedMs >= channelMs) return false;
  return nodesOf(members).some((node) => {
    if (node === work.config.me) return work.ready && !work.settled;
    const { flags, status } = peerOf(work, node);
    return (flags & summaryFlag.ready) !== 0 && status?.ready !== true;
  });
}

/** Issues the next view if one is due and nothing prevents it. */
export function leadViews(work: Work): void {
  if (work.lead === null || work.nowMs < work.listenUntilMs || work.yieldsMs !== null) return;
  const base = baseOf(work);
  const { members, cutMs } = membersNow(work, base);
  setLead(work, { cutMs });
  if (work.config.float !== undefined) refreshChallenger(work, weightsOf(work, members, 0), base);
  if (gathers(work, base, members)) return;
  const current =
    base !== null && base.leader === work.config.me && base === work.view ? base : null;
  if (current?.members === members) {
    const inputs = inputsOf(work, members);
    if (inputs === work.lead.judged) return;
    // Buckets continue to move when all members have installed the last view, or when one takes too long.
    const slow = work.nowMs - work.lead.issuedMs >= patienceMs(work);
    if (!slow && behind(work).length > 0) return;
    const draft = nextView(work, base, members);
    if (sameContent(work, current, draft.view)) {
      setLead(work, { judged: inputs });
      refuse(work, null);
    } else if (allowedToIssue(work)) {
      issue(work, draft.view, draft.holding);
    }
    return;
  }
  if (!allowedToIssue(work)) return;
  const draft = nextView(work, base, members);
  issue(work, draft.view, draft.holding);
}

function allowedToIssue(work: Work): boolean {
  const refusal = refusalToIssue(work);
  refuse(work, refusal);
  return work.out.rules.mayIssue(refusal);
}

function refuse(work: Work, refusal: string | null): void {
  if (work.lead === null || work.lead.refusal === (refusal ?? '')) return;
  setLead(work, { refusal: refusal ?? '' });
  if (refusal !== null) {
    record(work, 'refusal', `not issuing a view because ${refusal}`, { epoch: work.epochMax });
  }
}

function issue(work: Work, view: View, holding: Lead['holding']): void {
  if (work.lead === null) return;
  const claims: Record<number, Bitmaps> = { ...work.lead.claims };
  for (const node of nodeKeys(work.lead.followers)) {
    if (!isMember(view, node)) continue;
    const given = ownedBy(view.owners, node);
    claims[node] = unionMaps(claims[node] ?? given, given);
  }
  const sentMs = 0;
  setLead(work, { claims, holding, base: null, issuedMs: work.nowMs, sentMs });
  takeView(work, withHeirs(work, view));
}

/** Sends the current view to the members that do not enforce it yet. */
export function tellView(work: Work): void {
  const { view, lead } = work;
  if (view === null || lead === null || view.leader !== work.config.me) return;
  if (work.nowMs - lead.sentMs < retryMs(work)) return;
  const late = behind(work);
  if (late.length === 0) return;
  setLead(work, { sentMs: work.nowMs });
  for (const to of late)
    work.out.effects.push({ kind: 'send', to, message: { kind: 'view', view } });
}

/** Handles the report of a holder about the buckets in which it still has connections. */
export function onReport(work: Work, node: number, epoch: number, sockets: Bitmaps): void {
  const { lead } = work;
  const holding = lead?.holding[node];
  if (lead === null || holding === undefined || sockets.length !== groupsOf(work)) return;
  if (!work.out.rules.reportCounts(epoch, holding.epoch)) return;
  const maps = commonMaps(holding.maps, sockets);
  if (sameMaps(maps, holding.maps)) return;
  const { [node]: _done, ...others } = lead.holding;
  setLead(work, { holding: isEmpty(maps) ? others : { ...others, [node]: { ...holding, maps } } });
}
