/** What this server reports about itself: in its heartbeats, to the agent of the other server, and to scripts. */
import { mayNamePeer } from './arbiter.ts';
import { awaitsLeader, refusesClaim, refusesOrder } from './claim.ts';
import { doubtsArbiter, reachesArbiter } from './successor.ts';
import { offers, reportedLinks } from './links.ts';
import { momentOf, shownOf } from './status.ts';
import { isPrimaryYet, isSecondary, isSet, setTimer, type Work } from './state.ts';
import type { MirrorEffect, StatusMessage } from './types.ts';
import { failureOf } from '../recovery/backoff.ts';
import { jsonKeys } from '../json-key.ts';

const [statusKey, announceKey] = [jsonKeys(), jsonKeys()];

function statusOf(work: Work): Omit<StatusMessage, 'hello'> {
  const { durable, phase, config } = work;
  const isLeader = isPrimaryYet(work) && durable.record?.primary === config.me;
  return {
    kind: 'status',
    ...shownOf(work),
    role: isLeader ? 'primary' : isSecondary(work) ? 'secondary' : 'none',
    record: durable.record,
    promised: durable.promised,
    incarnation: durable.incarnation,
    copy: work.copy,
    files: work.files,
    released: work.released,
    leaving: work.leaving && phase === 'second',
    handOver: work.handOver,
    refuses: refusesClaim(work),
    ...(awaitsLeader(work) && { awaitsLeader: true }),
    ...(durable.lacksData !== undefined && refusesOrder(work) === null && { awaitsOrder: true }),
    stalled: isLeader ? work.stalled : null,
    links: reportedLinks(work),
    offers: offers(work),
    ...(isLeader && doubtsArbiter(work) && { doubtsArbiter: true }),
    ...(reachesArbiter(work) && { reachesArbiter: true }),
    ...(work.proposes !== 0 && { proposes: work.proposes }),
    ...(work.accepts !== 0 && !work.unsaved && { accepts: work.accepts }),
    home: durable.home,
    failover: durable.failover,
    failure: work.ladder.setback?.role === 'second' ? null : failureOf(work.ladder.setback),
    leaseMs: config.timing.leaseMs,
  };
}

/**
 * Sends the status on each change, every statusMs while the module runs, and to a peer that knows nothing of this
 * server.
 */
export function tellStatus(work: Work): void {
  const { peer } = work;
  if (peer.reach === 'silent' || peer.reach === 'unknown') {
    work.told = { ...work.told, status: '' };
    return;
  }
  const status = statusOf(work);
  const key = statusKey(work.config, status);
  if (key !== work.told.status || work.out.tell) {
    work.told = { ...work.told, status: key };
    work.out.effects.push({ kind: 'send', message: { ...status, hello: peer.status === null } });
    if (work.phase !== 'stopped') setTimer(work, 'status', work.config.timing.statusMs);
  }
  if (work.phase !== 'stopped' && !isSet(work, 'status')) {
    setTimer(work, 'status', work.config.timing.statusMs);
  }
}

/**
 * Returns whether the heartbeats may give consent. A server that holds the newest epoch it knows gives none,
 * because the lease of any other server belongs to an older epoch.
 */
function mayConsent(work: Work): boolean {
  const { phase, durable, dissentMs, config } = work;
  if (phase === 'stopped' || dissentMs !== null) return false;
  return !isPrimaryYet(work) && durable.record?.primary !== config.me;
}

/** Effects before which the heartbeats must announce the current state. */
const after: readonly MirrorEffect['kind'][] = ['arbiterSwap', 'vip', 'run', 'engine'];

/**
 * Inserts the announcement at its place among the effects: after anything that must be durable first, but before a
 * claim (which must not find the other server's lease renewed) and before a join (after which this server's lease
 * depends on the peer).
 */
export function tellBeats(work: Work): void {
  const { phase, durable } = work;
  // During the grace period, the virtual IP may still belong to the other server.
  const isServing = phase === 'prim' || (phase === 'primGate' && !isSet(work, 'grace'));
  const needsConsent = mayNamePeer(work) && work.out.rules.leaseNeedsConsent;
  const { record } = durable;
  const isHolder = phase !== 'stopped' && record?.primary === work.config.me;
  const announce: MirrorEffect & { kind: 'announce' } = {
    kind: 'announce',
    epoch: record?.epoch ?? 0,
    ...(isHolder && work.out.rules.laterEpochEndsLease ? { incarnation: record.incarnation } : {}),
    running: phase !== 'stopped',
    serving: phase === 'prim',
    consent: mayConsent(work),
    lease: isServing ? (needsConsent ? 'peer' : 'own') : 'off',
    leaseMs: work.config.timing.leaseMs,
  };
  const key = announceKey(work.config, announce);
  if (key === work.told.announce) return;
  work.told = { ...work.told, announce: key };
  const { effects } = work.out;
  const index = effects.findIndex(({ kind }) => after.includes(kind));
  effects.splice(index < 0 ? effects.length : index, 0, announce);
}

/** Runs the `transition` script on each change of the shown state. */
export function tellShown(work: Work): void {
  const shown = shownOf(work).state;
  const before = work.told.shown;
  if (shown === before) return;
  work.told = { ...work.told, shown };
  if (before === '') return;
  work.out.effects.push({ kind: 'transition', ...momentOf(work) });
}
