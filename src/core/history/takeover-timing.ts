/**
 * Finds in the event journal of a server each time that a service moved to it or returned on it, and divides the time
 * during which clients had to wait into parts. takeover-parts.ts builds the parts and the sentences.
 */
import {
  begin,
  type Course,
  finish,
  mark,
  type PastEvent,
  prolonged,
  type Takeover,
  type TakeoverContext,
  unconfirmed,
} from './takeover-parts.ts';
import type { HoldfastEvent } from '../../messages/events.ts';
import { eventOf } from '../../messages/legacy.ts';

export type { PastEvent, Takeover, TakeoverContext, TakeoverPart } from './takeover-parts.ts';

/** What the journal has said so far about the other servers, by their names. */
interface Seen {
  /** The newest heartbeat before the silence, and the time at which the silence began to count. */
  readonly silent?: { readonly heardMs: number; readonly atMs: number };
  readonly hungMs?: number;
  /** When the primary closed its virtual IP in order, and when its service had ended completely. */
  readonly closedMs?: number;
  readonly endedMs?: number;
  /** Which link to the clients the primary had lost, as a sentence. */
  readonly linkless?: string;
}

interface Reading {
  readonly context: TakeoverContext;
  readonly found: Takeover[];
  readonly seen: Map<string, Seen>;
  /** The interruption that has not ended yet. */
  course: Course | null;
  /** The event after which the service is available again, until the address reports that it is open. */
  ready: PastEvent | null;
  /** The last view of a farm, which takes effect when the filter enforces it. */
  view: PastEvent | null;
  /** What has asked for an automatic action, until the transition that follows from it. */
  actionBy: string | null;
  /** When this primary stopped serving, as long as it is certain that the other server has not served since. */
  leftMs: number | null;
  /** The last takeover as this server saw it, and the addresses that have not answered since. */
  last: { readonly takeover: Takeover; readonly doubts: Map<string, string> } | null;
}

/**
 * Returns the takeovers of a module, oldest first. `events` are the records of one server in their order, including
 * those of no module. Records of older versions lack some of the times, and the parts are then coarser.
 */
export function takeoversOf(events: readonly PastEvent[], context: TakeoverContext): Takeover[] {
  return new TakeoverReader(context).read(events);
}

/** Reads a journal piece by piece. An interruption may begin in one piece and end in a later one. */
export class TakeoverReader {
  #reading: Reading;
  #bootMs = 0;

  constructor(context: TakeoverContext) {
    this.#reading = read(context, []);
  }

  /** Returns the takeovers that end within the next records. */
  read(events: readonly PastEvent[]): Takeover[] {
    const { context, found } = this.#reading;
    for (const event of events) {
      // The clock begins again when the server starts, and nothing from before is still under way.
      if (event.bootMs < this.#bootMs) {
        settle(this.#reading);
        this.#reading = read(context, found);
      }
      this.#bootMs = event.bootMs;
      const fact = event.module === null || event.module === context.module ? eventOf(event) : null;
      if (fact !== null) onEvent(this.#reading, event, fact);
    }
    settle(this.#reading);
    return found.splice(0);
  }
}

function read(context: TakeoverContext, found: Takeover[]): Reading {
  const nothing = { course: null, ready: null, view: null, actionBy: null, leftMs: null };
  return { context, found, seen: new Map(), last: null, ...nothing };
}

/** Ends a course whose address did not report that it is open, as in the journals of older versions. */
function settle(reading: Reading): void {
  if (reading.ready !== null) end(reading, reading.ready);
}

function end(reading: Reading, event: PastEvent): void {
  const { course, context } = reading;
  reading.ready = null;
  reading.course = null;
  if (course !== null) add(reading, finish(course, event, context));
}

function add(reading: Reading, takeover: Takeover): void {
  reading.found.push(takeover);
  reading.last = { takeover, doubts: new Map() };
}

/** The first probes follow a takeover within this time. Later first results have another cause. */
const firstProbeMs = 60_000;

/** An open address is not yet an answer, so the probes have the last word on how long clients waited. */
function onProbed(reading: Reading, event: PastEvent, probed: HoldfastEvent<'probed'>): void {
  settle(reading);
  if (reading.last === null || reading.found.length === 0) return;
  const { takeover, doubts } = reading.last;
  const { addr, outcome, isFirst, isCarried } = probed;
  const before = doubts.get(addr);
  const isSoon = event.wallMs - takeover.endedWallMs < firstProbeMs;
  if (before === undefined && !(isFirst && isSoon)) return;
  if (outcome !== 'answered') {
    doubts.set(addr, before === 'failed' ? before : outcome);
    reading.found.splice(-1, 1, unconfirmed(takeover, event.text));
  } else if (doubts.delete(addr) && doubts.size === 0) {
    const hasFailed = before === 'failed';
    // An observer that returns much later cannot tell when a balancer or a provider followed.
    if (isCarried && !hasFailed && !isSoon) return;
    reading.found.splice(
      -1,
      1,
      hasFailed || isCarried ? prolonged(takeover, event.wallMs) : takeover,
    );
  }
}

function see(reading: Reading, node: string, change: Seen): void {
  reading.seen.set(node, { ...reading.seen.get(node), ...change });
}

/** Heartbeats concern all modules: "db1 is silent". */
function onReach(reading: Reading, event: PastEvent, fact: HoldfastEvent<'reach'>): void {
  const { node: name, reach, hung, heardMs = event.bootMs } = fact;
  if (reach === 'silent') {
    // A server that was never heard has not been lost.
    if (heardMs < 0) return;
    reading.leftMs = null;
    return see(reading, name, { silent: { heardMs, atMs: event.bootMs } });
  }
  const { closedMs, endedMs } = reading.seen.get(name) ?? {};
  reading.seen.set(name, {
    ...(hung ? { hungMs: event.bootMs } : {}),
    ...(closedMs === undefined ? {} : { closedMs }),
    ...(endedMs === undefined ? {} : { endedMs }),
  });
}

function onEvent(reading: Reading, event: PastEvent, fact: HoldfastEvent): void {
  const { bootMs } = event;
  const { course } = reading;
  switch (fact.event) {
    case 'reach':
      return onReach(reading, event, fact);
    case 'suspect':
      reading.leftMs = null;
      // The mirror may wait longer than the cluster before a silence counts.
      return see(reading, fact.node, { silent: { heardMs: fact.heardMs ?? bootMs, atMs: bootMs } });
    case 'primary':
      return onPrimaryNews(reading, event, fact);
    case 'phase':
      return onTransition(reading, event, fact);
    case 'action':
      reading.actionBy = fact.by;
      return;
    case 'role':
      // A server that has left its farm does not return, but starts anew.
      if (fact.to === 'stopped') reading.course = null;
      return;
    case 'answered':
      if (course) mark(course, bootMs, 'decision', `the lease of ${course.from} had to end first`);
      return;
    case 'opened':
      return reading.ready === null ? undefined : end(reading, event);
    case 'probed':
      return onProbed(reading, event, fact);
    case 'tookOver':
      return onFarmTookOver(reading, event, fact.tookOver);
    case 'view':
      if (fact.members === undefined) return onOldView(reading, event);
      reading.view = event;
      return;
    default:
      return;
  }
}

function onTransition(reading: Reading, event: PastEvent, phase: HoldfastEvent<'phase'>): void {
  const { to } = phase;
  settle(reading);
  if (to !== phase.from) reading.last = null;
  // What happened to the other server before this start did not interrupt a service that follows from it.
  if (to === 'prestart') reading.seen.clear();
  if (to === 'prestart' || to === 'prim') reading.leftMs = null;
  if (to.startsWith('prim') || /^(?:second|waiting$)/.test(to))
    onMirrorPhase(reading, event, phase);
  else onPhase(reading, event, phase);
  reading.actionBy = null;
}

/** What the primary of a mirror said about itself: that it closes its address, serves again, or has ended. */
function onPrimaryNews(
  reading: Reading,
  { bootMs, text: said }: PastEvent,
  { primary: node, service }: HoldfastEvent<'primary'>,
): void {
  const {
    closedMs: _closed,
    endedMs: _ended,
    linkless: _link,
    ...others
  } = reading.seen.get(node) ?? {};
  if (service === 'open' || service === 'closed') reading.leftMs = null;
  if (service === 'open') reading.seen.set(node, others);
  if (service === 'closed') reading.seen.set(node, { ...others, closedMs: bootMs });
  if (service === 'ended') see(reading, node, { endedMs: bootMs });
  if (service === 'linkless') see(reading, node, { linkless: said });
}

function onMirrorPhase(reading: Reading, event: PastEvent, phase: HoldfastEvent<'phase'>): void {
  const { bootMs } = event;
  const { from, to, why, after = null } = phase;
  const { node } = reading.context;
  const isKnown = after !== null && reading.seen.has(after);
  const isRise = from.startsWith('second') || (from === 'waiting' && isKnown);
  if (after !== null && after !== node && isRise && reading.course === null) {
    const taken = takenFrom(reading, event, after);
    const cause = reading.seen.get(after)?.linkless;
    reading.course =
      cause === undefined ? taken : { ...taken, kind: 'failure', cause, beganEarlier: true };
  }
  if (from === 'prim') {
    reading.leftMs = bootMs;
    reading.course = interruption(reading, bootMs, why, to === 'primGate');
  }
  if (to === 'prim') forgetHandovers(reading);
  const { course } = reading;
  if (course === null) return;
  if (to === 'secondStopping') mark(course, bootMs, 'other', 'the scripts of the secondary ended');
  if (to === 'primOpening') mark(course, bootMs, 'data', 'the replicated directories were opened');
  if (to === 'primStarting') mark(course, bootMs, 'application', 'the application started');
  // A primary that still depends on a silent secondary answers no client, although its application runs again.
  const isStuck = phase.shown?.state === 'PRIM' && phase.shown.readiness === 'Transient';
  if (to === 'prim' && isStuck && [...reading.seen.values()].some(({ silent }) => silent)) {
    reading.course = null;
  } else if (to === 'prim') {
    mark(course, bootMs, 'address', 'the virtual IP was opened');
    reading.ready = event;
  }
  // The other server takes over, or the module was stopped. Neither is a return on this server.
  if (to === 'secondOpening') reading.course = null;
}

/** Begins an interruption on this server. `isGate` is true if the health gate has closed. */
function interruption(reading: Reading, atMs: number, why: string, isGate: boolean): Course {
  const { node } = reading.context;
  const course = begin('restart', node, why, atMs, 'application', 'the application was down');
  return { ...course, isFromCheck: isGate || reading.actionBy !== null };
}

/** Once this server serves, an earlier handover says nothing about the next takeover. */
function forgetHandovers({ seen }: Reading): void {
  for (const [node, { closedMs: _closed, endedMs: _ended, linkless: _link, ...others }] of seen) {
    seen.set(node, others);
  }
}

/** Begins with what is known about the server that served before. */
function takenFrom({ seen, leftMs }: Reading, { bootMs }: PastEvent, from: string): Course {
  const { silent, hungMs, closedMs, endedMs } = seen.get(from) ?? {};
  if (closedMs !== undefined && (silent === undefined || endedMs !== undefined)) {
    const stopped = `${from} stopped the application`;
    const course = begin('handover', from, '', closedMs, 'application', stopped);
    if (endedMs !== undefined) mark(course, endedMs, 'decision', 'the arbiter named the server');
    return course;
  }
  const decided = 'the arbiter was asked for its decision';
  if (silent !== undefined) {
    const said = `${from} was silent`;
    const course = begin('failure', from, said, silent.heardMs, 'silence', said);
    mark(course, silent.atMs, 'decision', decided);
    return course;
  }
  if (hungMs !== undefined) {
    const cause = `the agent of ${from} did not respond`;
    return begin('failure', from, cause, hungMs, 'decision', decided);
  }
  if (leftMs === null || endedMs === undefined)
    return begin('handover', from, '', bootMs, 'decision', decided);
  // The service comes back from a server on which it never ran, so clients have waited since it left.
  const failed = `the application was moved to ${from}, and did not start there`;
  const course = begin('handover', from, '', leftMs, 'application', failed);
  mark(course, endedMs, 'decision', decided);
  return course;
}

/** Farms, light modules and mirrors without an arbiter. */
function onPhase(reading: Reading, event: PastEvent, phase: HoldfastEvent<'phase'>): void {
  const { bootMs } = event;
  const { from, to, shown, cause = '' } = phase;
  // A secondary has no clients that could wait.
  if (from === 'serving' && shown?.state !== 'SECOND')
    reading.course = interruption(reading, bootMs, reading.actionBy ?? cause, to === 'opening');
  if (reading.course === null) return;
  if (to === 'starting') mark(reading.course, bootMs, 'application', 'the application started');
  if (to === 'serving') end(reading, event);
  if (to === 'stopped') reading.course = null;
}

/** This server of a farm answers clients of servers that were lost. */
function onFarmTookOver(reading: Reading, event: PastEvent, lost: readonly string[]): void {
  const [first = ''] = lost;
  const { silent, hungMs } = reading.seen.get(first) ?? {};
  const viewMs = reading.view?.bootMs ?? event.bootMs;
  const said = `${first} was silent`;
  const course =
    silent === undefined
      ? begin('failure', lost.join(', '), '', hungMs ?? viewMs, 'decision', 'the servers agreed')
      : begin('failure', lost.join(', '), said, silent.heardMs, 'silence', said);
  if (silent !== undefined) mark(course, silent.atMs, 'decision', 'the servers agreed');
  mark(course, viewMs, 'address', 'the filter took over the clients');
  // If only the leader has lost contact with a server, the others learn of it from the view.
  const isNoticed = silent !== undefined || hungMs !== undefined;
  const known: Course = isNoticed ? course : { ...course, beganEarlier: true };
  add(reading, finish(known, event, reading.context));
}

/** Older versions did not store the members of a view. One that follows a silence is taken for its consequence. */
function onOldView(reading: Reading, event: PastEvent): void {
  const lost = [...reading.seen].find(([, { silent }]) => silent !== undefined);
  if (lost === undefined) return;
  reading.seen.delete(lost[0]);
  const said = `${lost[0]} was silent`;
  const { heardMs, atMs } = lost[1].silent ?? { heardMs: event.bootMs, atMs: event.bootMs };
  const course = begin('failure', lost[0], said, heardMs, 'silence', said);
  mark(course, atMs, 'decision', 'the servers agreed');
  add(reading, finish(course, event, reading.context));
}
