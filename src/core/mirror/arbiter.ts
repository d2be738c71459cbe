/**
 * Asks questions to the register of the arbiter, one at a time, and interprets the answers. If the outcome of a
 * swap is unknown, the same swap is asked again until an answer shows the state of the register. It may still
 * take effect at any time, so everything that it would forbid is already forbidden.
 */
import {
  doubt,
  has,
  isAlike,
  isLater,
  isPrimary,
  isSame,
  isSet,
  mayWrite,
  nameOf,
  noteRecord,
  say,
  setTimer,
  settleDoubts,
  type Work,
} from './state.ts';
import type { ArbiterAnswer, ArbiterRecord, Asked, MirrorState } from './types.ts';
import { isCall } from './writer.ts';
import { isSameReason, type Reason, reason } from '../../messages/reason.ts';

/** Returns true if no question may be asked at present: one is unanswered, or the last one has just failed. */
export const isBusy = (work: Work): boolean => work.asked !== null || isSet(work, 'retry');

export function askRead(work: Work): void {
  if (isBusy(work)) return;
  work.arbiterId += 1;
  work.asked = { id: work.arbiterId, what: 'read', from: work.durable.record, to: null };
  work.out.effects.push({ kind: 'arbiterRead', id: work.arbiterId });
}

/** Requests a swap. Returns the record that it would write, or null if no question may be asked at present. */
export function askSwap(
  work: Work,
  what: Exclude<Asked['what'], 'read'>,
  from: ArbiterRecord | null,
  wanted: ArbiterRecord,
): ArbiterRecord | null {
  if (isBusy(work)) return null;
  // If the same swap is already in doubt, repeat it with the same writer number. The register then holds the same
  // record, whichever of the two requests takes effect.
  const to =
    work.unsure.find((one) => isAlike(one, wanted) && isCall(one) === isCall(wanted)) ?? wanted;
  work.arbiterId += 1;
  work.asked = { id: work.arbiterId, what, from, to };
  work.out.effects.push({ kind: 'arbiterSwap', id: work.arbiterId, from, to });
  return to;
}

/** What an answer means. */
export type Found =
  /** The answer belongs to an older question, or nothing was learned from it. */
  | { readonly what: 'nothing' }
  /** The register holds the record that this server requested. */
  | { readonly what: 'done'; readonly asked: Asked; readonly record: ArbiterRecord }
  /**
   * The register holds this record. The requested swap has not taken effect and never will, unless it is in
   * `unsure`.
   */
  | { readonly what: 'holds'; readonly asked: Asked; readonly record: ArbiterRecord | null };

export function onAnswer(work: Work, id: number, answer: ArbiterAnswer): Found {
  const { asked } = work;
  if (asked === null || asked.id !== id) return { what: 'nothing' };
  work.asked = null;
  switch (answer.outcome) {
    case 'unreachable':
    case 'unknown':
      if (answer.outcome === 'unknown' && asked.to !== null) doubt(work, asked.to);
      work.read = false;
      if (work.arbiterWhy === null) {
        say(work, 'arbiter', reason('arbiterSilent', { reason: answer.why }), {
          asked: asked.what,
        });
        // One lost request must not make a primary miss a call, so it does not wait for its next regular look.
        if (isPrimary(work)) setTimer(work, 'look', 2 * work.config.timing.retryMs);
      }
      work.arbiterWhy = answer.why;
      setTimer(work, 'retry', work.config.timing.retryMs);
      return { what: 'nothing' };
    case 'won':
      answered(work);
      if (asked.to === null) return { what: 'nothing' };
      settleDoubts(work, asked.to);
      return done(asked, asked.to);
    case 'lost':
    case 'record':
      answered(work);
      return judged(work, asked, answer.record);
  }
}

const done = (asked: Asked, record: ArbiterRecord): Found => ({ what: 'done', asked, record });

function answered(work: Work): void {
  if (work.arbiterWhy !== null) say(work, 'arbiter', reason('arbiterBack'));
  work.arbiterWhy = null;
  work.arbiterBad = null;
}

/** Compares the content of the register with what this server knows. */
function judged(work: Work, asked: Asked, record: ArbiterRecord | null): Found {
  if (isOvertakenAnswer(work, asked, record)) return { what: 'nothing' };
  work.seen = record;
  if (record !== null) {
    const own = work.unsure.find((one) => isSame(one, record));
    settleDoubts(work, record);
    if (own !== undefined) return done({ ...asked, to: own }, own);
  }
  const fault = badness(work, record);
  const bad = fault && reason('badRegister', { reason: fault });
  if (bad !== null && !isSameReason(bad, work.arbiterBad)) say(work, 'arbiter', bad, { record });
  work.arbiterBad = bad;
  if (bad !== null) {
    setTimer(work, 'retry', work.config.timing.pollMs);
    return { what: 'nothing' };
  }
  return { what: 'holds', asked, record };
}

/** Returns true if the primary reported a later epoch while the answer was in transit. */
function isOvertakenAnswer(work: Work, asked: Asked, record: ArbiterRecord | null): boolean {
  const known = work.durable.record;
  if (record === null || known === null || !isLater(known, record)) return false;
  return asked.from === null || !isLater(asked.from, record);
}

/** Returns why the register cannot be trusted, or null if it can. */
function badness(work: Work, record: ArbiterRecord | null): Reason | null {
  const known = work.durable.record;
  if (known === null || !work.out.rules.registerNeverOlder) return null;
  if (record === null) {
    return reason('registerEmpty', { epoch: known.epoch });
  }
  const { incarnation } = work.durable;
  if (record.incarnation < incarnation) {
    return reason('registerAbandoned', { own: record.incarnation, newest: incarnation });
  }
  if (isLater(known, record)) {
    return reason('registerOutdated', { epoch: record.epoch, known: known.epoch });
  }
  // This happens after a time as a manual mirror, whose epochs are in no register.
  const { promised } = work.durable;
  if (promised > record.epoch) {
    return reason('registerOutdated', { epoch: record.epoch, known: promised });
  }
  // If the record names this primary but another server wrote it, `onForeign` must handle it. Reported as bad, it
  // would be overwritten.
  const isNamesake = record.primary === work.config.me && mayWrite(work);
  if (record.epoch === known.epoch && !isSame(record, known) && !isNamesake) {
    return reason('registerChanged', { epoch: known.epoch });
  }
  return null;
}

/** Returns true if the register names the peer, or may come to do so. The lease must then depend on the peer. */
export function mayNamePeer(work: MirrorState): boolean {
  const { peer } = work.config;
  const { durable, asked, unsure } = work;
  const swaps = [durable.record, asked?.to ?? null, ...unsure];
  return swaps.some((record) => has(record, peer));
}

/** Remembers a record, and logs what it means if it is new. */
export function noteFound(work: Work, record: ArbiterRecord): void {
  if (isLater(record, work.durable.record)) {
    const members = record.inSync.map((node) => nameOf(work, node)).join(', ');
    say(
      work,
      'arbiter',
      reason('newRecord', { epoch: record.epoch, node: nameOf(work, record.primary), members }),
      {
        record,
      },
    );
  }
  noteRecord(work, record);
}

/** Returns true if another server holds the epoch while this one still acts as the primary. */
export function isOvertaken(work: Work, record: ArbiterRecord): boolean {
  return mayWrite(work) && record.primary !== work.config.me;
}
