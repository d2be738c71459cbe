/** The working state of a mirror while it handles one event, and the helpers that all parts of the core need. */
import { noLadder } from '../recovery/ladder.ts';
import { allLinked } from './messages.ts';
import type { MirrorRules } from './rules.ts';
import { type WrittenAs, writerNumber } from './writer.ts';
import type {
  ArbiterRecord,
  Durable,
  EngineOrder,
  MirrorConfig,
  MirrorEffect,
  MirrorState,
  Phase,
  StatusMessage,
  TimerName,
} from './types.ts';
import type { EventData } from '../../messages/events.ts';
import { isSameReason, type Why } from '../../messages/reason.ts';

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

export interface Work extends Mutable<MirrorState> {
  out: {
    readonly effects: MirrorEffect[];
    readonly rules: MirrorRules;
    /** Cause of the change that this event brings, for the log. */
    cause: Why;
    /** The status must be sent even if it has not changed. */
    tell: boolean;
    /** The event is an order, so a refusal is logged even if it is the same as the last one. */
    ordered: boolean;
  };
}

/** Maximum number of reasons kept for `why`. */
const whyMax = 8;
/** The epoch at which nothing is promised and no server is primary. */
export const noEpoch = 0;

/** The durable state of a server that was never part of the mirror. */
export const blankDurable: Durable = {
  promised: 0,
  record: null,
  incarnation: 0,
  failover: true,
  home: null,
};

/** Returns the state of a stopped mirror. Its first event must be `boot` or `adopt`. MirrorState explains `run`. */
export function mirrorInit(config: MirrorConfig, run = 0): MirrorState {
  return {
    config,
    run,
    nowMs: 0,
    bootMs: 0,
    phase: 'stopped',
    after: 'stop',
    action: 'stop',
    order: 'start',
    durable: blankDurable,
    unsaved: false,
    copy: 'none',
    files: null,
    read: false,
    arbiterWhy: null,
    arbiterBad: null,
    seen: null,
    asked: null,
    unsure: [],
    arbiterId: 0,
    isKnown: false,
    isCurrent: false,
    called: null,
    hasCalledEarly: false,
    mayPropose: false,
    proposes: 0,
    accepts: 0,
    peer: {
      reach: 'unknown',
      boot: '',
      hung: false,
      ended: false,
      heardMs: -1,
      status: null,
      leaseMs: 0,
    },
    engine: {
      role: 'none',
      pending: null,
      next: null,
      peer: 'unknown',
      peerCopy: 'none',
      permit: noEpoch,
      alone: false,
    },
    engineId: 0,
    released: noEpoch,
    handOver: false,
    leaving: false,
    suspecting: false,
    dissentMs: null,
    lapsed: false,
    swapTried: false,
    isOnTrial: false,
    unused: null,
    mayRest: false,
    hold: null,
    data: null,
    parked: null,
    veto: null,
    links: allLinked,
    stalled: null,
    health: null,
    pendingDown: null,
    loops: [],
    ladder: noLadder,
    timers: {},
    refusal: null,
    why: [],
    told: { status: '', announce: '', shown: '' },
  };
}

/** Phases in which the server holds the record's epoch and may acknowledge under it. */
const primary: readonly Phase[] = [
  'primOpening',
  'primStarting',
  'primGate',
  'prim',
  'primResting',
];
const primaryLeaving: readonly Phase[] = ['primStopping', 'primForcing', 'primClosing'];
const secondary: readonly Phase[] = ['secondOpening', 'secondStarting', 'second'];
const secondaryLeaving: readonly Phase[] = ['secondStopping', 'secondForcing', 'secondClosing'];

export const isPrimary = (state: { phase: Phase }): boolean => primary.includes(state.phase);
export const isSecondary = (state: { phase: Phase }): boolean => secondary.includes(state.phase);
/** True if the application may be running, even on its way to a stop. What it writes must be acknowledged. */
export const mayWrite = (state: { phase: Phase }): boolean =>
  isPrimary(state) || state.phase === 'primStopping' || state.phase === 'primForcing';
/** True if this server is primary, or is leaving that role. */
export const isPrimaryYet = (state: { phase: Phase }): boolean =>
  isPrimary(state) || primaryLeaving.includes(state.phase);
export const isSecondaryYet = (state: { phase: Phase }): boolean =>
  isSecondary(state) || secondaryLeaving.includes(state.phase);

/** True if the application answers, or if no health check can tell. */
export const isAnswering = ({ config, health }: Pick<MirrorState, 'config' | 'health'>): boolean =>
  !config.hasHealth || health === true;

export const has = (record: ArbiterRecord | null, node: number): boolean =>
  record?.inSync.includes(node) === true;

/** Returns true if `a` is later than `b`, by incarnation and then by epoch. */
export function isLater(a: ArbiterRecord, b: ArbiterRecord | null): boolean {
  if (b === null) return true;
  if (a.incarnation !== b.incarnation) return a.incarnation > b.incarnation;
  return a.epoch > b.epoch;
}

/** Returns true if the records are identical, including their writer. */
export function isSame(a: ArbiterRecord | null, b: ArbiterRecord | null): boolean {
  if (a === null || b === null) return a === b;
  return a.leaseMs === b.leaseMs && isAlike(a, b);
}

/** Returns true if the records say the same, whoever wrote them. */
export function isAlike(a: ArbiterRecord, b: ArbiterRecord): boolean {
  return (
    a.incarnation === b.incarnation &&
    a.epoch === b.epoch &&
    a.primary === b.primary &&
    a.inSync.length === b.inSync.length &&
    a.inSync.every((node, index) => node === b.inSync[index])
  );
}

/** Returns the record that follows `from`, with this server as primary. */
export function successor(
  work: Work,
  from: ArbiterRecord,
  inSync: readonly number[],
): ArbiterRecord {
  const members = [...inSync].sort((a, b) => a - b);
  const epoch = from.epoch + 1;
  return signed(work, { ...from, epoch, primary: work.config.me, inSync: members });
}

/** Adds the number by which this server will recognise its own record. */
export function signed(
  { run, nowMs, out }: Work,
  record: Omit<ArbiterRecord, 'leaseMs'>,
  as: WrittenAs = 'primary',
): ArbiterRecord {
  return { ...record, leaseMs: out.rules.recordNamesWriter ? writerNumber(run, nowMs, as) : 0 };
}

export function nameOf(state: MirrorState, node: number): string {
  return state.config.names[node] ?? `node ${node}`;
}

export const peerName = (state: MirrorState): string => nameOf(state, state.config.peer);

/** Returns true if a primary may start with this server's copy. */
export function isWhole(state: MirrorState): boolean {
  return !state.config.hasData || state.copy === 'inSync';
}

/** Returns the peer's status if it is that of a primary that this server may follow, and null otherwise. */
export function primaryPeer(state: MirrorState): StatusMessage | null {
  const { status } = state.peer;
  const { record } = state.durable;
  if (status === null || status.role !== 'primary' || status.record === null) return null;
  if (status.record.primary !== state.config.peer) return null;
  if (record !== null && isLater(record, status.record)) return null;
  return status.record.epoch >= state.durable.promised ||
    status.record.incarnation > (record?.incarnation ?? 0)
    ? status
    : null;
}

export function setTimer(work: Work, name: TimerName, ms: number): void {
  work.timers = { ...work.timers, [name]: work.nowMs + ms };
}

export function clearTimer(work: Work, ...names: readonly TimerName[]): void {
  const kept = Object.entries(work.timers).filter(([name]) => !names.some((one) => one === name));
  if (kept.length < Object.keys(work.timers).length) work.timers = Object.fromEntries(kept);
}

export const isSet = (state: MirrorState, name: TimerName): boolean =>
  state.timers[name] !== undefined;

/** Saves a change of the durable state before any later effect is performed. */
export function persist(work: Work, change: Partial<Durable>): void {
  const next = { ...work.durable, ...change };
  if (!work.unsaved && JSON.stringify(next) === JSON.stringify(work.durable)) return;
  work.durable = next;
  work.unsaved = false;
  if (work.out.rules.promiseIsKept) work.out.effects.push({ kind: 'persist', durable: next });
}

/** Remembers a swap whose outcome is unknown. */
export function doubt(work: Work, record: ArbiterRecord): void {
  if (!work.unsure.some((one) => isSame(one, record))) work.unsure = [...work.unsure, record];
}

/** Forgets the swaps that `record` makes void: there is only one record for each epoch. */
export function settleDoubts(work: Work, record: ArbiterRecord): void {
  if (work.unsure.length > 0) work.unsure = work.unsure.filter((one) => isLater(one, record));
}

/** Remembers a record that was won, read, or reported by the primary that won it. */
export function noteRecord(work: Work, record: ArbiterRecord): void {
  const isNews = isLater(record, work.durable.record) || !work.out.rules.registerNeverOlder;
  settleDoubts(work, record);
  if (isNews) persist(work, { record, incarnation: floorOf(work, record) });
}

/** Promises the epoch of the record, before anything is acknowledged or accepted under it. */
export function promise(
  work: Work,
  record: ArbiterRecord,
  home: number | null = work.durable.home,
): void {
  const promised = Math.max(work.durable.promised, record.epoch);
  settleDoubts(work, record);
  persist(work, { promised, record, home, incarnation: floorOf(work, record) });
}

const floorOf = (work: Work, record: ArbiterRecord): number =>
  Math.max(work.durable.incarnation, record.incarnation);

export function blame(work: Work, why: Why): void {
  work.why = [why, ...work.why.filter((old) => !isSameReason(old, why))].slice(0, whyMax);
}

export function say(
  work: Work,
  record: (MirrorEffect & { readonly kind: 'record' })['record'],
  message: Why,
  data: EventData<Why> = {},
): void {
  work.out.effects.push({ kind: 'record', record, message, data });
}

/**
 * Sets why this server does not do what it otherwise would, for `holdfast why`, and logs each new reason once. null
 * means that there is no such reason.
 */
export function refuse(work: Work, why: Why | null): void {
  if (isSameReason(why, work.refusal) && !work.out.ordered) return;
  work.refusal = why;
  if (why !== null) say(work, 'refusal', why, { epoch: work.durable.record?.epoch ?? 0 });
}

/**
 * Gives the engine an order. The engine carries out one at a time, and only the newest of those given meanwhile is
 * kept.
 */
export function orderEngine(work: Work, order: EngineOrder): void {
  const { engine } = work;
  if (engine.pending !== null) {
    work.engine = { ...engine, next: order };
    return;
  }
  work.engineId += 1;
  work.engine = { ...engine, pending: { id: work.engineId, order }, next: null };
  work.out.effects.push({ kind: 'engine', id: work.engineId, order });
}
