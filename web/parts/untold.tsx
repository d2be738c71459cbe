/** The warning that a failure would reach nobody. */
import type { ComponentChildren } from 'preact';
import type { AlertList } from '../../src/contract/alert-delivery.ts';
import { type Lists, routesTo } from '../lib/delivery.ts';
import { list } from '../lib/text.ts';
import { Notice } from './notice.tsx';

/** Returns why a critical alert of this server would reach nobody, or null. */
function whyUntold(server: AlertList): string | null {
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
  return `Nothing can be delivered through ${list(outward.map(({ name }) => name))}.`;
}

export function Untold({
  lists,
  children,
}: {
  readonly lists: Lists;
  readonly children?: ComponentChildren;
}) {
  const mute = [...lists].filter(([, server]) => whyUntold(server) !== null);
  if (mute.length === 0) return null;
  const which =
    mute.length === lists.size ? '' : ` that only ${list(mute.map(([node]) => node))} can report`;
  const reasons = new Set(mute.map(([, server]) => whyUntold(server)));
  return (
    <Notice tone="warn">
      <p>
        <b>Nobody would be told of a failure{which}.</b> {[...reasons].join(' ')} {children}
      </p>
    </Notice>
  );
}
