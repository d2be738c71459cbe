/**
 * Sessions that their owners have ended. A session is known by its person and the millisecond in which it expires,
 * which the cookies of all versions contain.
 */
import type { Logouts, SessionId } from '../../contract/answers/access.ts';

/** A list holds this many sessions. A full one also ends all that are older, so forgetting revives none. */
const maxSessions = 32;

/** Wall displays have a list of their own, because their sessions expire so much later. */
export function logoutKey({ person, isDisplay }: Omit<SessionId, 'expiresWallMs'>): string {
  return `${isDisplay ? 'display' : 'session'} ${person}`;
}

export function logoutOf(session: SessionId): Logouts {
  return { key: logoutKey(session), expiries: [session.expiresWallMs] };
}

export function mergeExpiries(a: Logouts, b: Logouts): readonly number[] {
  const all = new Set([...a.expiries, ...b.expiries]);
  return [...all].toSorted((one, other) => one - other).slice(-maxSessions);
}

export function isLoggedOut(logouts: readonly Logouts[], session: SessionId): boolean {
  const own = logoutKey(session);
  const covers = (expiries: readonly number[]): boolean =>
    expiries.includes(session.expiresWallMs) ||
    (expiries.length >= maxSessions && session.expiresWallMs < Math.min(...expiries));
  return logouts.some(({ key, expiries }) => key === own && covers(expiries));
}
