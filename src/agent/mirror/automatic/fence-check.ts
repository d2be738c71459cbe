/**
 * Warns about a fencing file that cannot be used. Otherwise, the problem would appear only when a server fails
 * and the other one cannot take over.
 */
import { alertId } from '../../../messages/alert-ids.ts';
import { isInstalled, switchesOf } from '../../../arbiter/fence-agent.ts';
import type { ClusterConfig } from '../../../config/model.ts';
import { HoldfastError, messageOf } from '../../../errors.ts';
import type { Alerts } from '../../alerts/active-alerts.ts';

/**
 * Checks the file that this server needs to fence the other one. Does not contact any power switch.
 */
export function checkFencing(
  { arbiter, nodes }: Pick<ClusterConfig, 'arbiter' | 'nodes'>,
  me: number,
  alerts: Pick<Alerts, 'set'>,
): void {
  const own = nodes.find(({ id }) => id === me);
  const other = nodes.find(({ id }) => id !== me);
  const isFenced = arbiter?.type === 'fence' && own !== undefined && other !== undefined;
  const reason = isFenced ? whyNot(arbiter.path, other.name, own.name) : null;
  if (reason === null) {
    alerts.set(alertId('fence'), false, 'critical', '');
    return;
  }
  const error = new HoldfastError('HF-ARBITER-003', { node: other?.name ?? '', reason });
  alerts.set(alertId('fence'), true, 'critical', `${error.line()}. ${error.hint}`);
}

function whyNot(folder: string, node: string, user: string): string | null {
  try {
    const missing = switchesOf(folder, node, user).find((one) => !isInstalled(one));
    return missing === undefined ? null : `the program ${missing.program} is not installed`;
  } catch (error) {
    return messageOf(error);
  }
}
