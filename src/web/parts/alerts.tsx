/** The faults that somebody should look at, the most serious first. Each is one incident, with its consequences folded. */
import type { Alert } from '../../contract/agent.ts';
import type { Incident } from '../../contract/incident.ts';
import { allServers, answeredBy, server, type Server } from '../lib/live.ts';
import { link } from '../lib/route.ts';
import { plural } from '../lib/text.ts';
import { Code, marked, upper } from './notice.tsx';
import { Mark } from './state.tsx';
import { Time } from './time.tsx';

/** An incident, or an alert that no agent has folded. */
export interface Fault
  extends Pick<Incident, 'key' | 'severity' | 'text' | 'sinceWallMs'>,
    Partial<Pick<Incident, 'code' | 'module' | 'impact' | 'hint' | 'consequences'>> {
  /** The servers that report it. */
  readonly nodes: readonly string[];
}

/** Several servers can report the same; it is shown once, with the time of the first report. */
export function alertsOf(servers: readonly Server[]): readonly Fault[] {
  const all = new Map<string, Fault>();
  for (const { node, summary } of servers) {
    for (const { id, severity, message: text, ...alert } of summary?.alerts ?? []) {
      const key = `${id} ${text}`;
      const same = all.get(key);
      const sinceWallMs = Math.min(same?.sinceWallMs ?? alert.sinceWallMs, alert.sinceWallMs);
      all.set(key, { key, severity, text, sinceWallMs, nodes: [...(same?.nodes ?? []), node] });
    }
  }
  return [...all.values()].sort((a, b) => rankOf(a) - rankOf(b) || b.sinceWallMs - a.sinceWallMs);
}

const rankOf = ({ severity }: Pick<Alert, 'severity'>): number => (severity === 'critical' ? 0 : 1);

/** Returns the incidents as the server of this page sees them, and the alerts of servers that are too old for that. */
export function clusterFaults(): readonly Fault[] {
  const servers = allServers();
  const incidents = server(answeredBy.value ?? '')?.summary?.incidents;
  const unfolded = servers.flatMap((one) => {
    const { node, summary } = one;
    if (incidents === undefined || summary === null) return one;
    if (summary.incidents !== undefined) return [];
    const known = incidents.flatMap(withConsequences).filter((alert) => alert.node === node);
    const alerts = summary.alerts.filter(({ id }) => known.every((alert) => alert.id !== id));
    return { ...one, summary: { ...summary, alerts } };
  });
  return [...unreported(servers), ...merged(incidents ?? []), ...alertsOf(unfolded)].sort(
    (a, b) => rankOf(a) - rankOf(b),
  );
}

/** Servers may each report the same of themselves, which is shown once. */
function merged(incidents: readonly Incident[]): readonly Fault[] {
  const all = new Map<string, Fault>();
  for (const incident of incidents) {
    const { key, id, text, severity, node, consequences } = incident;
    const name = consequences.length > 0 ? key : `${id} ${severity} ${text}`;
    const same = all.get(name);
    all.set(name, { ...(same ?? incident), nodes: [...(same?.nodes ?? []), node].sort() });
  }
  return [...all.values()];
}

const withConsequences = (incident: Incident) => [incident, ...incident.consequences];

/** The others report a server that is silent, but not one whose agent alone is away. */
function unreported(servers: readonly Server[]): readonly Fault[] {
  const reported = new Set(
    servers.flatMap(({ summary }) => summary?.alerts.map(({ id }) => id) ?? []),
  );
  const isReported = (id: number): boolean =>
    reported.has(`peer.${id}.silent`) || reported.has(`peer.${id}.hung`);
  return servers
    .filter(({ id, error }) => error !== null && !isReported(id))
    .map(({ node, trueAtMs }) => ({
      key: node,
      severity: 'critical',
      text: `${node} does not answer: check its power, its network and its agent`,
      sinceWallMs: trueAtMs === null ? 0 : performance.timeOrigin + trueAtMs,
      nodes: [],
    }));
}

/** Returns whether an incident has an alert about a module. */
export const concerns = ({ module, consequences = [] }: Fault, name: string): boolean =>
  module === name || consequences.some((alert) => alert.module === name);

/** Some messages begin like a line of a terminal: "error[HF-AGENT-028] clients cannot …". */
const coded = /^(?:error|warning)\[(HF-[A-Z]+-\d+)\] /;

export const faultText = (text: string) => marked(upper(text.replace(coded, '')));

function Source({ fault }: { readonly fault: Fault }) {
  const { nodes, sinceWallMs, text } = fault;
  const code = coded.exec(text)?.[1] ?? fault.code;
  return (
    <p class="muted">
      {nodes.length > 0
        ? `${nodes.join(', ')} · since `
        : sinceWallMs > 0
          ? 'Last report: '
          : 'Since '}
      {sinceWallMs > 0 ? <Time at={sinceWallMs} /> : 'this page was opened'}
      {code !== undefined && (
        <>
          {' · '}
          <Code code={code} />
        </>
      )}
    </p>
  );
}

/** A cause with long commands or the output of a script would be hard to read in bold. */
const boldMax = 160;

/** `whole` is the number of faults that are shown completely. Of the others, only the beginning of the cause is. */
export function AlertList({
  alerts,
  whole = Infinity,
}: {
  readonly alerts: readonly Fault[];
  readonly whole?: number;
}) {
  return (
    <ul class="alerts">
      {alerts.map((fault, at) => {
        const { key, text, severity, impact = '', hint = '', consequences = [] } = fault;
        return (
          <li key={key} class={at < whole ? severity : `${severity} brief`}>
            <Mark tone={severity === 'critical' ? 'bad' : 'warn'} label={severity} />
            <div>
              <p class={text.length > boldMax ? 'cause long' : 'cause'}>{faultText(text)}</p>
              {impact !== '' && <p>{marked(upper(impact))}</p>}
              {hint !== '' && (
                <p>
                  <b>Next step:</b> {marked(upper(hint))}
                </p>
              )}
              <Source fault={fault} />
              {consequences.length > 0 && (
                <details>
                  <summary>{plural(consequences.length, 'consequence')}</summary>
                  <ul>
                    {consequences.map((alert) => (
                      <li key={alert.key}>
                        <p>{faultText(alert.text)}</p>
                        <Source fault={{ ...alert, nodes: [alert.node] }} />
                      </li>
                    ))}
                  </ul>
                </details>
              )}
            </div>
          </li>
        );
      })}
    </ul>
  );
}

/** More would push the modules off the screen. */
export const mostAlerts = 3;

/** The gravest fault in full, and a line of the next ones. */
export function FirstAlerts({ alerts }: { readonly alerts: readonly Fault[] }) {
  return (
    <>
      <AlertList alerts={alerts.slice(0, mostAlerts)} whole={1} />
      {alerts.length > 1 && (
        <p>
          <a href={link('alerts')}>All {alerts.length} alerts in full</a>
        </p>
      )}
    </>
  );
}
