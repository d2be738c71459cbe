/**
 * The membership of a farm: which servers are in it, and which bucket of clients each one answers.
 * There is one machine for each farm module and node. It is pure: (state, event) -> [state, effects].
 *
 *                start                  no lower node in reach
 *     stopped ----------> listening ----------------------------> leading
 *        ^                    |                                   ^     |
 *        | stop               | a lower node answers              |     |
 *        |                    v                                   |     |
 *     (any role)          following <-----------------------------+-----+
 *                             |    ^
 *   a rival view without this |    | the rival gives way, or this node's
 *   node is announced         v    | view is the better one again
 *                          excluded        (also from and to leading)
 *
 * How it works: a node follows the lowest node that it reaches in both directions, and reports to it what its
 * filter owns. The leader issues numbered views: the members, the owner of each bucket, and the holders. In a
 * planned move, the owner first stops accepting new clients, relays their SYNs to the next owner, and holds on to
 * its connections. When its filter is known to do so, another view gives the bucket to the next owner, which stays
 * quiet for connections that it does not know. The buckets of a dead node move with one view.
 *
 * Invariants (sim checks them after every event):
 *  1. Among nodes that hear of each other, at most one accepts new clients of a bucket.
 *  2. A filter never owns more than the claims that its leader knows of.
 *  3. A leader gives a bucket to a node only when no other node may own it: the previous owner has acknowledged a
 *     view without the bucket or one in which it relays to that node, has closed by itself (closeMark), is dead
 *     as far as any node hears, or its lease has expired.
 *  4. A leader issues no view while a node that may serve is within reach and follows another leader.
 *  5. The view of a node only gets better: a higher epoch, or the same one with a lower leader. No two views have
 *     the same name.
 *  6. A node that hears of a view without it owns nothing, until it has announced a new claim for `suspect`.
 *  7. A holder is forgotten only when it saw no connection after it let go, when it died, or when it timed out.
 *  8. An heir answers a bucket only while all remaining members have promised not to (standby.ts). The leader
 *     need not know of it.
 *
 * types.ts: types. state.ts: memory. rules.ts: guards. member.ts: whom to follow, and when to
 * own nothing. deaf.ts: what to do when this node alone hears nobody. leader.ts: claims, and issuing views.
 * next-view.ts: the next view. filter-table.ts: from a view to the filter. reports.ts: what to report to whom.
 * handover.ts: planned moves. standby.ts: what is prepared for the loss of a member. balancing.ts: servers with
 * different rules. warning.ts: news of a server that only others hear. float.ts, tracks.ts: one holder of all buckets.
 * src/agent/farm/runner.ts performs the effects and reports the status.
 * docs/internals/farm-core.md explains the reasons.
 */
import { hearingTimes, judgeHearing } from './deaf.ts';
import { preemptionMs } from './float.ts';
import { finishLeaving, onReady } from './handover.ts';
import {
  behind,
  gatherEndMs,
  hold,
  leadViews,
  onReport,
  patienceMs,
  refreshFollowers,
  tellView,
} from './leader.ts';
import {
  chooseLeader,
  finishClosing,
  forgetFollows,
  judgeStanding,
  leaveFarm,
  onView,
  refreshRole,
  reportable,
  setRole,
  snapshotOf,
  strays,
} from './member.ts';
import { farmRules, type FarmRules } from './rules.ts';
import { refreshStandby } from './standby.ts';
import {
  answerDueMs,
  type FarmState,
  groupsOf,
  isBoth,
  isRunning,
  nobody,
  nextMark,
  noMaps,
  nodeKeys,
  oneWayBeats,
  patienceBeats,
  type Peer,
  peerOf,
  record,
  retryMs,
  statusExpiryMs,
  wasPaused,
  withKey,
  type Work,
} from './state.ts';
import { onInstalled, refreshAnnouncement, refreshTable, standFor } from './filter-table.ts';
import { statusDueMs, tellAgain, tellFollow, tellStatus } from './reports.ts';
import {
  bitmapBytes,
  type FarmConfig,
  type FarmEffect,
  type FarmEvent,
  type Message,
  type Snapshot,
  type StatusMessage,
  summaryFlag,
} from './types.ts';

export type * from './types.ts';
export { bucketCount, nobody, summaryFlag, tableFlag } from './types.ts';
export type { FarmRole, FarmState } from './state.ts';

/** Returns the state of a farm module that does not run here. */
export function farmInit(config: FarmConfig): FarmState {
  const none = noMaps({ config });
  const nodes = [...config.nodes].sort((a, b) => a - b);
  return {
    out: null,
    config: { ...config, nodes },
    others: nodes.filter((node) => node !== config.me),
    nowMs: 0,
    role: 'stopped',
    startedMs: 0,
    seq: 0,
    electable: false,
    listenUntilMs: 0,
    wokeMs: 0,
    ready: false,
    draining: false,
    leavesMs: null,
    powers: config.groups.map(() => null),
    peers: {},
    epochMax: 0,
    mark: 0,
    followMark: 0,
    closeMark: 0,
    follows: nobody,
    followSentMs: 0,
    view: null,
    standsMs: null,
    settled: false,
    excludedBy: null,
    yieldsMs: null,
    install: 0,
    installDone: 0,
    gaveUpMs: 0,
    installed: null,
    stands: null,
    standby: null,
    pledged: null,
    handover: null,
    owned: none,
    wanted: none,
    held: none,
    sockets: none,
    closing: false,
    lead: null,
    announced: null,
    compiled: '',
    told: {},
    toldMs: 0,
  };
}

/** Handles one event. The effects must be performed in order. `rules` is for the simulator's planted bugs. */
export function farmStep(
  state: FarmState,
  event: FarmEvent,
  rules: FarmRules = farmRules,
): readonly [FarmState, readonly FarmEffect[]] {
  const nowMs = Math.max(state.nowMs, event.nowMs);
  const out: Work['out'] = { effects: [], rules, hearing: null };
  const work = { ...state, nowMs, out };
  if (wasPaused(state, nowMs)) work.wokeMs = nowMs;
  perform(work, event);
  out.hearing = null;
  if (work.startedMs > 0) settle(work, state);
  // No copy is needed: this object becomes the new state, and nothing else refers to it.
  const next: { out: unknown } & typeof work = Object.assign(work, { out: null });
  return [next, out.effects];
}

/** Makes all decisions that follow from the changed state, in the order that the effects need. */
function settle(work: Work, before: FarmState): void {
  const ahead = work.out.effects;
  work.out.effects = [];
  finishLeaving(work);
  if (work.role !== 'stopped') {
    judgeHearing(work);
    chooseLeader(work);
    refreshFollowers(work);
    judgeStanding(work);
    leadViews(work);
    judgeStanding(work);
    refreshRole(work);
  }
  const records = work.out.effects;
  work.out.effects = [];
  const install = refreshTable(work);
  finishClosing(work);
  const { view, closeMark, settled } = before;
  if (work.view !== view || work.closeMark !== closeMark || work.settled !== settled) {
    work.out.effects.push({ kind: 'persist', snapshot: snapshotOf(work) });
  }
  refreshStandby(work);
  refreshAnnouncement(work);
  if (install !== null) work.out.effects.push(install);
  tellFollow(work);
  // A follower must learn that its leader is no longer excluded before it gets the next view.
  tellStatus(work);
  tellView(work);
  work.out.effects = [...ahead, ...records, ...work.out.effects];
}

function perform(work: Work, event: FarmEvent): void {
  switch (event.kind) {
    case 'start':
      return onStart(work, event);
    case 'stop':
      return onStop(work);
    case 'peer':
      return onPeer(work, event);
    case 'summary':
      return onSummary(work, event);
    case 'message':
      return onMessage(work, event.from, event.message);
    case 'ready':
      return onReady(work, event);
    case 'drain':
      work.draining = event.on;
      return;
    case 'power':
      work.powers = work.powers.map((power, g) =>
        event.group === null || event.group === g ? event.power : power,
      );
      return;
    case 'installed':
      return onInstalled(work, event.install);
    case 'sockets':
      return onSockets(work, event.groups, event.beganMs);
    case 'connected':
      tellAgain(work, event.node);
      if (event.node === work.follows) work.followSentMs = 0;
      return;
    case 'lapsed':
      return onLapsed(work);
    case 'news':
      for (const news of event.news) perform(work, { ...news, nowMs: event.nowMs });
      return;
    case 'tick':
      return;
  }
}

function onStart(work: Work, event: FarmEvent & { readonly kind: 'start' }): void {
  if (work.role !== 'stopped') return;
  const { adopt } = event;
  const { timing } = work.config;
  work.startedMs = Math.max(1, event.nowMs);
  work.ready = event.ready;
  work.leavesMs = null;
  work.listenUntilMs = work.nowMs + timing.suspectMs + timing.heartbeatMs;
  work.epochMax = Math.max(work.epochMax, event.epochMax, adopt?.epochMax ?? 0);
  work.mark = Math.max(work.mark, adopt?.mark ?? 0);
  work.compiled = '';
  work.announced = null;
  work.told = {};
  work.toldMs = 0;
  work.view = null;
  work.installed = null;
  work.stands = null;
  work.closing = false;
  if (adopt !== null && adopt.view !== null && adopt.owned.length === groupsOf(work)) {
    // The table in the kernel stays in force, and is only installed again. But if the claim has ended in the
    // meantime, the filter must be shut first, because a lease would open buckets that others may have taken.
    work.view = adopt.view;
    work.settled = work.out.rules.resumes(adopt.settled);
    work.stands = work.settled ? standFor(adopt.view) : null;
    work.closeMark = adopt.closeMark;
    work.owned = adopt.owned;
    // The heartbeat thread may have voted while there was no agent.
    if (timing.standby === true || adopt.view.heirs !== undefined) work.pledged = adopt.view;
    // A node that led continues to lead, so that no node changes its leader because of a restart.
    work.electable = adopt.view.leader === work.config.me;
  }
  work.powers = adopt?.powers.length === groupsOf(work) ? adopt.powers : work.powers;
  work.draining = adopt?.draining ?? false;
  setRole(work, 'listening', adopt === null ? 'started' : 'continues from its former state');
}

function onStop(work: Work): void {
  if (work.role === 'stopped') return;
  leaveFarm(work);
  setRole(work, 'stopped', 'stopped');
}

function onPeer(work: Work, event: FarmEvent & { readonly kind: 'peer' }): void {
  if (event.node === work.config.me || !work.config.nodes.includes(event.node)) return;
  const old = peerOf(work, event.node);
  const lapse = work.nowMs + work.out.rules.lapseAfterMs(work.config.timing);
  const reborn = old.boot !== 0n && event.boot !== old.boot;
  let peer: Peer = {
    ...old,
    reach: event.reach,
    reachMs: event.reach === old.reach ? old.reachMs : work.nowMs,
    boot: event.boot,
    hung: event.hung,
    hearsMs: event.hears === true ? (old.hearsMs ?? work.nowMs) : null,
    lapseMs: reborn || (event.hung && !old.hung) ? lapse : old.lapseMs,
  };
  // The module summary already belongs to the new boot, because heartbeats deliver it first.
  if (reborn) peer = { ...peer, status: null, follow: null };
  const heardNobody = work.others.every((node) => peerOf(work, node).reach === 'silent');
  if (heardNobody && event.reach !== 'silent') {
    // The others come back one after another. A view with only the first would shut out those that are serving.
    const { heartbeatMs } = work.config.timing;
    work.listenUntilMs = Math.max(work.listenUntilMs, work.nowMs + patienceBeats * heartbeatMs);
  }
  work.peers = withKey(work.peers, event.node, peer);
  // Perhaps this node hears nothing. Nodes that hear its claim need time to notice that it does not hear them.
  if (isRunning(peer) && isBoth(old) && !isBoth(peer)) work.standsMs = null;
  // The peer may know nothing of this node, so the status is sent again.
  if (isBoth(peer) && (!isBoth(old) || reborn)) tellAgain(work, event.node);
}

function onSummary(work: Work, event: FarmEvent & { readonly kind: 'summary' }): void {
  if (event.node === work.config.me || !work.config.nodes.includes(event.node)) return;
  const old = peerOf(work, event.node);
  const ended = isRunning(old) && (event.flags & summaryFlag.running) === 0;
  // The module ended without announcing that its filter is shut, so its lease is still valid for a moment.
  const abrupt = ended && (old.flags & summaryFlag.open) !== 0;
  const peer: Peer = {
    ...old,
    flags: event.flags,
    viewEpoch: event.viewEpoch,
    viewMembers: event.viewMembers,
    lapseMs: abrupt ? work.nowMs + work.out.rules.lapseAfterMs(work.config.timing) : old.lapseMs,
  };
  work.peers = withKey(work.peers, event.node, peer);
  work.epochMax = Math.max(work.epochMax, event.viewEpoch);
  if (isRunning(peer) && !isRunning(old)) tellAgain(work, event.node);
}

function onMessage(work: Work, from: number, message: Message): void {
  if (from === work.config.me || !work.config.nodes.includes(from)) return;
  if (message.kind !== 'sockets' && work.role === 'stopped') return;
  switch (message.kind) {
    case 'status':
      takeStatus(work, from, message);
      return;
    case 'follow': {
      const groups = groupsOf(work);
      if (message.owned.length !== groups || message.sockets.length !== groups) return;
      if (message.view !== null && message.view.owners.length !== groups) return;
      if (!takeStatus(work, from, message.status)) return;
      work.peers = withKey(work.peers, from, { ...peerOf(work, from), follow: message });
      return;
    }
    case 'view':
      if (message.view.owners.length === groupsOf(work)) onView(work, from, message.view);
      return;
    case 'sockets':
      if (work.lead?.followers[from] !== undefined) {
        onReport(work, from, message.epoch, message.sockets);
      }
  }
}

function takeStatus(work: Work, from: number, status: StatusMessage): boolean {
  const peer = peerOf(work, from);
  const last = peer.status;
  const newer =
    last === null ||
    status.startedMs > last.startedMs ||
    (status.startedMs === last.startedMs && status.seq > last.seq);
  if (!newer || status.powers.length !== groupsOf(work)) return false;
  // Only heartbeats tell whether a peer runs and may serve, because newer ones may have overtaken this message.
  work.peers = withKey(work.peers, from, { ...peer, status, statusMs: work.nowMs });
  work.epochMax = Math.max(work.epochMax, status.epochMax);
  const restarted = last !== null && status.startedMs !== last.startedMs;
  if (restarted) tellAgain(work, from);
  if (restarted && from === work.follows) work.followSentMs = 0;
  return true;
}

function onSockets(work: Work, groups: readonly Uint8Array[], beganMs: number): void {
  if (groups.length !== groupsOf(work) || groups.some((map) => map.length !== bitmapBytes)) return;
  if (work.config.float !== undefined) return;
  work.sockets = groups;
  if (strays(work)) {
    if (work.lead !== null) {
      hold(work, work.config.me, groups, work.owned);
    } else {
      // It follows again, in order to report connections that its leader does not know of.
      work.followMark = nextMark(work);
      work.followSentMs = 0;
    }
  }
  if (!reportable(work, beganMs) || work.view === null) return;
  if (work.lead !== null) {
    onReport(work, work.config.me, work.view.epoch, groups);
    return;
  }
  work.out.effects.push({
    kind: 'send',
    to: work.follows,
    message: { kind: 'sockets', epoch: work.view.epoch, sockets: groups },
  });
}

/** Handles a lease that was withheld because the agent gave no sign of life. Others may own its buckets by now. */
function onLapsed(work: Work): void {
  if (work.role === 'stopped') return;
  record(work, 'transition', 'the lease expired while the agent was not running', {});
  work.settled = false;
  work.standsMs = null;
  work.follows = nobody;
  work.lead = null;
  forgetFollows(work);
}

/** Returns what should be saved at present. The `persist` effect carries the same whenever it matters. */
export function farmSnapshot(state: FarmState): Snapshot {
  return snapshotOf(state);
}

/**
 * Returns when the next `tick` is due, on the clock of the events, or null if only an event can change anything. A
 * tick that is early or late does no harm.
 */
export function farmDeadline(state: FarmState): number | null {
  if (state.role === 'stopped') return null;
  const { timing } = state.config;
  const times: number[] = [statusDueMs(state), state.listenUntilMs];
  if (state.standsMs !== null && !state.settled)
    times.push(state.standsMs + farmRules.settleMs(timing));
  if (state.follows !== state.config.me && state.follows !== nobody) {
    times.push(state.followSentMs + retryMs(state));
  }
  for (const node of state.others) {
    const peer = peerOf(state, node);
    times.push(peer.lapseMs);
    if (!isBoth(peer)) times.push(peer.reachMs + farmRules.settleMs(timing));
    if (peer.reach === 'heard') times.push(peer.reachMs + oneWayBeats * timing.heartbeatMs);
    if (isBoth(peer)) {
      times.push(answerDueMs(state, peer), peer.statusMs + statusExpiryMs(timing));
    }
  }
  times.push(...hearingTimes(state), state.standby?.fromMs ?? 0);
  times.push(state.handover?.untilMs ?? 0, state.leavesMs ?? 0);
  const { lead } = state;
  if (lead !== null) {
    times.push(gatherEndMs(state), preemptionMs(state) ?? 0);
    for (const node of nodeKeys(lead.cutMs)) times.push((lead.cutMs[node] ?? 0) + timing.suspectMs);
    for (const node of nodeKeys(lead.holding)) {
      times.push((lead.holding[node]?.sinceMs ?? 0) + timing.drainTimeoutMs);
    }
    if (behind(state).length > 0) {
      times.push(lead.issuedMs + patienceMs(state), lead.sentMs + retryMs(state));
    }
  }
  const later = times.filter((time) => time > state.nowMs);
  return later.length === 0 ? null : Math.min(...later);
}
