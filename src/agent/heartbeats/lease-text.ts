/** Says in words why the heartbeat thread does not renew a lease. */
import type { LeaseWhy } from '../../native/beat.ts';

const reasons: Readonly<Record<LeaseWhy, string>> = {
  ok: 'its lease has ended',
  agent_hung: 'its agent did not respond',
  not_echoed: 'another server has not confirmed its heartbeats',
  excluded_by_view: 'the other servers continue without it',
  no_consent: 'the other server of the mirror has not consented to its lease',
};

/** Returns the text of the alert about a module without a lease. */
export function silentText(module: string, why: LeaseWhy): string {
  return `the virtual IPs of ${module} are silent on this server, because ${reasons[why]}`;
}
