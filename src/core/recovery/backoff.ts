/** The last failure of an application on this server: how long the next attempt waits, and what operators are told. */
import { reason, type Why } from '../../messages/reason.ts';

export interface Setback {
  /** start: the application never became ready. crash: it failed later. refusal: only an operator can help. */
  readonly kind: 'start' | 'crash' | 'refusal';
  /** The role of a mirror that has failed. Farm and light modules have only `prim`. */
  readonly role: 'prim' | 'second' | 'both';
  readonly why: Why;
  /** How often the same check or script has failed since the module last recovered. */
  readonly count: number;
  /** No attempt begins before this time. */
  readonly untilMs: number;
}

const firstPauseMs = 1000;
/** A service is back within this time after the cause of its failures has gone. */
export const longestPauseMs = 30_000;
/** Up to this many failures in a row may be bad luck. */
const luckMax = 3;

/** Returns the pause after a failure. The time for which the application has been ready counts towards it. */
export function pauseMs(count: number, readyForMs: number): number {
  if (count < 2) return 0;
  return Math.max(0, Math.min(longestPauseMs, firstPauseMs * 2 ** (count - 2)) - readyForMs);
}

/** Returns true if the next attempt is not expected to help, so that no command waits for it. */
export const isLasting = (setback: Setback | null): boolean =>
  setback !== null && (setback.kind === 'refusal' || setback.count > luckMax);

/** Returns the cause if operators must know of it, or null. A crash that a restart has mended is only an event. */
export function failureOf(setback: Setback | null): Why | null {
  return setback !== null && (setback.kind === 'start' || isLasting(setback)) ? setback.why : null;
}

/** Returns why no attempt may begin at this time, or null if one may. */
export function waitOf(setback: Setback | null, nowMs: number): Why | null {
  if (setback === null) return null;
  if (setback.kind === 'refusal') return reason('awaitsOperator', { reason: setback.why });
  return nowMs < setback.untilMs ? reason('pausing', { reason: setback.why }) : null;
}
