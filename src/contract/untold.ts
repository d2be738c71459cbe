/** Whether alerts reach anybody. The console and the doctor give the same answer. */
import type { AlertList } from './alert-delivery.ts';

/** Returns the routes that lead to a channel. Without any routes, every channel gets everything. */
export function routesTo(
  { routes = [] }: AlertList,
  channel: string,
): NonNullable<AlertList['routes']> {
  if (routes.length === 0) return [{ severity: 'info', module: null, to: [channel] }];
  return routes.filter(({ to }) => to.includes(channel));
}

/** Returns why a critical alert of this server would reach nobody, or null. */
export function whyUntold(server: AlertList): string | null {
  if (server.channels.length === 0) return 'There is no channel for alerts.';
  if (server.silences.some(({ pattern }) => /^\*+(\/\*+)?$/.test(pattern)))
    return 'All alerts are silenced.';
  const routed = server.channels.filter(({ name }) =>
    routesTo(server, name).some(({ module }) => module === null),
  );
  if (routed.length === 0)
    return 'The routes in cluster.xml cover only single modules, and not the servers themselves.';
  const outward = routed.filter(({ kind }) => kind !== 'journald');
  if (outward.length === 0)
    return 'Alerts only go to the system journal, unless you forward them from there.';
  if (outward.some(({ error }) => error === null)) return null;
  return `Nothing can be delivered through ${outward.map(({ name }) => name).join(' or ')}.`;
}
