/** Conditions that somebody should look at, the most serious first. */
import type { Alert } from '../../contract/agent.ts';
import type { Server } from '../lib/live.ts';
import { marked, upper } from './notice.tsx';
import { Mark } from './state.tsx';
import { Time } from './time.tsx';

export interface ServerAlert extends Alert {
  /** The servers that report it. */
  readonly nodes: readonly string[];
}

/** Several servers can report the same; it is shown once, with the time of the first report. */
export function alertsOf(servers: readonly Server[]): readonly ServerAlert[] {
  const all = new Map<string, ServerAlert>();
  const reported = new Set(
    servers.flatMap(({ summary }) => summary?.alerts.map(({ id }) => id) ?? []),
  );
  for (const { node, id, error, summary, trueAtMs } of servers) {
    // The others report a server that is silent, but not one whose agent alone is away.
    if (error !== null && !reported.has(`peer.${id}.silent`)) {
      all.set(node, {
        id: 'silent',
        severity: 'critical',
        message: `${node} does not answer: check its power, its network and its agent`,
        sinceWallMs: trueAtMs === null ? 0 : performance.timeOrigin + trueAtMs,
        nodes: [],
      });
    }
    for (const alert of summary?.alerts ?? []) {
      const key = `${alert.id} ${alert.message}`;
      const same = all.get(key);
      const sinceWallMs = Math.min(same?.sinceWallMs ?? alert.sinceWallMs, alert.sinceWallMs);
      all.set(key, { ...alert, sinceWallMs, nodes: [...(same?.nodes ?? []), node] });
    }
  }
  const rank = ({ severity }: Alert): number => (severity === 'critical' ? 0 : 1);
  return [...all.values()].sort((a, b) => rank(a) - rank(b) || b.sinceWallMs - a.sinceWallMs);
}

export function AlertList({ alerts }: { readonly alerts: readonly ServerAlert[] }) {
  return (
    <ul class="alerts">
      {alerts.map(({ id, message, severity, nodes, sinceWallMs }) => (
        <li key={`${id} ${message}`} class={severity}>
          <Mark tone={severity === 'critical' ? 'bad' : 'warn'} label={severity} />
          <div>
            <p>{marked(upper(message))}</p>
            <p class="muted">
              {nodes.length > 0
                ? `${nodes.join(', ')} · since `
                : sinceWallMs > 0
                  ? 'Last report: '
                  : 'Since '}
              {sinceWallMs > 0 ? <Time at={sinceWallMs} /> : 'this page was opened'}
            </p>
          </div>
        </li>
      ))}
    </ul>
  );
}
