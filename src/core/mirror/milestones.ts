/** Records the moments of a takeover that no transition of this server shows (core/history/takeover-timing.ts reads them). */
import { noLink } from './messages.ts';
import { isAnswering, isSet, peerName, say, type Work } from './state.ts';
import type { StatusMessage } from './types.ts';
import { reason } from '../../messages/reason.ts';

/** Records that the application answers while the virtual IP still waits for the lease of the former primary. */
export function noteAnswer(work: Work): void {
  if (work.phase !== 'primGate' || !isSet(work, 'grace') || !isAnswering(work)) return;
  const message = reason('answersEarly', { node: peerName(work) });
  say(work, 'check', message, { event: 'answered', answered: true });
}

/** Records that this server takes over from one with fewer links, whose clients have already been waiting. */
export function noteLinkless(work: Work): void {
  const links = work.peer.status?.links ?? work.links;
  if (links.down.length <= work.links.down.length) return;
  const primary = peerName(work);
  say(work, 'peer', reason('primaryLinkless', { node: primary, reason: noLink(links) }), {
    event: 'primary',
    primary,
    service: 'linkless',
  });
}

const isServing = ({ role, readiness }: StatusMessage): boolean =>
  role === 'primary' && readiness === 'Ready';

/** Records when the service of the other server ends or begins, because clients wait from then on. */
export function notePrimary(work: Work, before: StatusMessage | null, now: StatusMessage): void {
  if (before === null) return;
  const primary = peerName(work);
  if (isServing(before) && !isServing(now)) {
    say(work, 'peer', reason('primaryClosed', { node: primary }), {
      event: 'primary',
      primary,
      service: 'closed',
    });
  } else if (!isServing(before) && isServing(now)) {
    say(work, 'peer', reason('primaryOpen', { node: primary }), {
      event: 'primary',
      primary,
      service: 'open',
    });
  }
  if (now.released > before.released) {
    say(work, 'peer', reason('primaryEnded', { node: primary }), {
      event: 'primary',
      primary,
      service: 'ended',
    });
  }
}
