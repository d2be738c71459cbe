/**
 * The one rule for colours: something is green only if no fault is known about it or about a part of it. A module on a
 * server has the worst tone of its state, its risks and its alerts. A server and a module have the worst of their cells.
 */
import type { Alert } from '../contract/agent.ts';
import type { ModuleSummary, ServerView } from '../contract/answers/overview.ts';
import type { Tone } from './parts/state.tsx';
import { plural } from './lib/text.ts';
import { claimsToServe, type Health, stateOf, type Verdict } from './words.ts';

/** How a module does on one server. The text says why the tone is not good. */
export interface Standing {
  readonly tone: Tone;
  readonly text: string;
}

/** That a light module has no standby is its design, and no fault of a server. */
const lightRisk = 'HF-RISK-005';

/** An alert that belongs to no incident follows from a planned operation, and is no fault. */
function faultsOf(summary: ServerView['summary']): readonly Alert[] {
  const { alerts = [], incidents } = summary ?? {};
  if (incidents === undefined) return alerts;
  const folded = incidents.flatMap((incident) => [incident, ...incident.consequences]);
  return alerts.filter(({ id }) => folded.some((alert) => alert.id === id));
}

export function standingOf(module: ModuleSummary, { node, summary }: ServerView): Standing {
  const [tone, meaning] = stateOf(module);
  const text = module.maintenance === null ? meaning : 'In maintenance';
  if (tone !== 'good') return { tone, text };
  if (module.maintenance !== null) return { tone: 'warn', text };
  const { verdict, risks = [] } = module.protection ?? {};
  if (verdict === 'down') {
    return claimsToServe(module)
      ? { tone: 'bad', text: 'Runs, but clients get no answer' }
      : { tone: 'warn', text: 'Ready, but no server answers the clients' };
  }
  const open = risks.filter(
    (risk) => risk.node === node && !risk.accepted && risk.reason.code !== lightRisk,
  );
  // The alert about the verdict is raised wherever the risk is seen, which need not be where it lies.
  const prefix = `module.${module.name}.`;
  const alerts = faultsOf(summary).filter(
    ({ id }) => id.startsWith(prefix) && id !== `${prefix}risk`,
  );
  const [count, what] = open.length > 0 ? [open.length, 'risk'] : [alerts.length, 'alert'];
  if (count === 0) return { tone, text };
  // A standby with a fault must not promise a takeover.
  const isStandby = module.state === 'SECOND' || module.float?.role === 'standby';
  const faults = plural(count, what);
  return { tone: 'warn', text: isStandby ? `Standby, but with ${faults}` : `${text} (${faults})` };
}

/** What somebody has stopped is no fault, so `idle` does not count. */
const worstOf = (tones: readonly Tone[]): Tone =>
  (['bad', 'warn', 'moving'] as const).find((tone) => tones.includes(tone)) ?? 'good';

export function toneOfServer(server: ServerView): Tone {
  const { error, summary } = server;
  if (error !== null || summary === null) return 'bad';
  const isDeaf = summary.peers.some(({ lans }) => lans.some(({ up }) => !up));
  return worstOf([
    ...summary.modules.map((module) => standingOf(module, server).tone),
    faultsOf(summary).length > 0 || isDeaf ? 'warn' : 'good',
  ]);
}

export const isFault = (tone: Tone): boolean => tone === 'bad' || tone === 'warn';

const healthTones: Readonly<Record<Health, Tone>> = {
  good: 'good',
  weak: 'warn',
  moving: 'moving',
  stopped: 'idle',
  down: 'bad',
};

/** A module may be protected although one of its servers has a fault, but it is not green then. */
export function toneOfModule({ module, health }: Verdict, servers: readonly ServerView[]): Tone {
  if (health !== 'good') return healthTones[health];
  const hasFault = servers.some((server) => {
    const own = server.summary?.modules.find(({ name }) => name === module);
    return own !== undefined && isFault(standingOf(own, server).tone);
  });
  return hasFault ? 'warn' : 'good';
}

/** Completes the headline, which judges only the modules, with the faults of the servers. */
export function wholeOf(
  { health, title }: { readonly health: Health; readonly title: string },
  servers: readonly ServerView[],
): Standing {
  return health === 'good' && servers.map(toneOfServer).some(isFault)
    ? { tone: 'warn', text: `${title}, but something needs attention` }
    : { tone: healthTones[health], text: title };
}
