/** An alert that people raise to see where alerts arrive. It ends by itself. */
import { alertId } from '../../messages/alert-ids.ts';
import type { Alerts } from './active-alerts.ts';
import type { Alert } from '../../contract/agent.ts';

const id = alertId('test');
const lastsMs = 60_000;

/** Raises the alert, or lets it last for another minute. `by` is empty if the person is unknown. */
export function raiseTestAlert(alerts: Alerts, by: string): Alert {
  const who = by === '' ? '' : ` by ${by}`;
  alerts.clear(id);
  alerts.raise(id, 'warning', `this is a test${who}: nothing is wrong, and it ends after a minute`);
  const alert = alerts.list().find((one) => one.id === id);
  if (alert === undefined) throw new Error('there are too many alerts for another one');
  setTimeout(() => {
    // A later test has an alert of its own.
    if (alerts.list().includes(alert)) alerts.clear(id);
  }, lastsMs).unref();
  return alert;
}
