/** Says what a survey of the routing daemon means for the addresses of a module. */
import { HoldfastError } from '../../errors.ts';
import { type Family, familyOf, type Session } from './session.ts';
import type { Survey } from './survey.ts';

const isUsable = ({ down, obstacle }: Session): boolean => down === null && obstacle === null;

const listed = (sessions: readonly Session[]): string =>
  [...new Set(sessions.map(({ name, down, obstacle }) => `${name}: ${down ?? obstacle}`))].join(
    '; ',
  );

function sessionsFor({ sessions }: Survey, addrs: readonly string[]) {
  return sessions.filter(({ family }) => addrs.some((addr) => familyOf(addr) === family));
}

/** Returns an error for each address family in which this server can announce nothing. */
export function sessionFaults(survey: Survey, addrs: readonly string[]): HoldfastError[] {
  return [...new Set(addrs.map(familyOf))].flatMap((family) => faultOf(survey, family) ?? []);
}

function faultOf(survey: Survey, family: Family): HoldfastError | null {
  const sessions = survey.sessions.filter((one) => one.family === family);
  if (sessions.some(isUsable)) return null;
  if (!survey.isRunning) return new HoldfastError('HF-ROUTE-001');
  if (survey.failure !== null) return new HoldfastError('HF-ROUTE-002', { reason: survey.failure });
  if (sessions.length === 0) return new HoldfastError('HF-ROUTE-003', { family });
  const code = sessions.some(({ down }) => down === null) ? 'HF-ROUTE-005' : 'HF-ROUTE-004';
  return new HoldfastError(code, { family, sessions: listed(sessions) });
}

/** Returns an error about the sessions that are of no use, whether or not others remain. */
export function uplinkFault(survey: Survey, addrs: readonly string[]): HoldfastError | null {
  const lost = sessionsFor(survey, addrs).filter((one) => !isUsable(one));
  return lost.length === 0 ? null : new HoldfastError('HF-ROUTE-006', { sessions: listed(lost) });
}

/** Returns an error if the daemon exports other addresses than those that are offered. */
export function exportFault(
  survey: Survey,
  addrs: readonly string[],
  offered: readonly string[],
): HoldfastError | null {
  for (const addr of addrs) {
    const isOffered = offered.includes(addr);
    const wrong = sessionsFor(survey, [addr]).find((one) =>
      one.exported.includes(addr) ? !isOffered : isOffered && isUsable(one),
    );
    const code = isOffered ? 'HF-ROUTE-007' : 'HF-ROUTE-008';
    if (wrong !== undefined) return new HoldfastError(code, { addr, session: wrong.name });
  }
  return null;
}

/**
 * Returns an error if a session brings a farm's packets to a card without its filter.
 * @param unfiltered the addresses of such cards
 */
export function bypassFault(
  survey: Survey,
  addrs: readonly string[],
  unfiltered: readonly { readonly device: string; readonly addr: string }[],
): HoldfastError | null {
  for (const { name: session, localAddr } of sessionsFor(survey, addrs).filter(isUsable)) {
    const device = unfiltered.find(({ addr }) => addr === localAddr)?.device;
    if (device !== undefined) return new HoldfastError('HF-ROUTE-009', { session, device });
  }
  return null;
}
