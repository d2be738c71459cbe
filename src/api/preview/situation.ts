/** What a preview knows when it judges an order: the module on this server, and on all others. */
import type { EventRecord, ModuleStatus } from '../../contract/agent.ts';
import type { ModuleSummary, ServerView } from '../../contract/answers/overview.ts';
import { eventOf } from '../../messages/legacy.ts';

/** Orders that only mirrors understand. */
export const mirrorVerbs = [
  'swap',
  'swap nosync',
  'swap force',
  'prim',
  'prim force',
  'second',
  'second fullsync',
  'second discard',
  'failover on',
  'failover off',
  'verify',
] as const;

/** The orders that have a preview, as the command line and the console name them. */
export const previewVerbs = [
  'start',
  'stop',
  'restart',
  'stopstart',
  'forcestop',
  ...mirrorVerbs,
  'drain',
  'undrain',
  'checker on',
  'checker off',
  'uninstall',
] as const;
export type PreviewVerb = (typeof previewVerbs)[number];

/** Another server that has the module, or may have it. */
export interface OtherServer {
  readonly node: string;
  /** False if the server does not answer. `module` is then what was known last. */
  readonly isAnswering: boolean;
  /** Null if nothing is known. */
  readonly module: ModuleSummary | null;
}

export interface Situation {
  /** The server that would receive the order. */
  readonly node: string;
  readonly module: ModuleStatus;
  readonly others: readonly OtherServer[];
  /** How long the application took to stop and to start the last time, or null if this is unknown. */
  readonly stopMs: number | null;
  readonly startMs: number | null;
  /** The time until another server may answer if one is lost (`timing`), or null if this is unknown. */
  readonly lostMs: number | null;
}

/** Returns the servers that have a module or may have it, without those that certainly do not. */
export function othersWith(
  module: string,
  node: string,
  servers: readonly ServerView[],
): readonly OtherServer[] {
  return servers.flatMap((server): OtherServer[] => {
    if (server.node === node) return [];
    const { summary, error } = server;
    const found = summary?.modules.find(({ name }) => name === module) ?? null;
    if (summary !== null && found === null) return [];
    return [{ node: server.node, isAnswering: error === null && summary !== null, module: found }];
  });
}

/** The phases in which the application begins to start and to stop, and those in which that has ended. */
const starting = { from: ['primStarting', 'starting'], to: ['prim', 'serving'] } as const;
const stopping = {
  from: ['primStopping', 'closing', 'stopping'],
  to: ['waiting', 'unmounting', 'poststop', 'primStarting', 'starting'],
} as const;

/** Returns how long the application took the last time, according to the events of a module, oldest first. */
export function lastTimes(events: readonly EventRecord[]): Pick<Situation, 'startMs' | 'stopMs'> {
  return { startMs: lastSpan(events, starting), stopMs: lastSpan(events, stopping) };
}

function lastSpan(
  events: readonly EventRecord[],
  { from, to }: { readonly from: readonly string[]; readonly to: readonly string[] },
): number | null {
  let beganMs: number | null = null;
  let spanMs: number | null = null;
  for (const record of events) {
    const { bootMs } = record;
    const fact = eventOf(record);
    if (fact?.event !== 'phase') continue;
    if (beganMs !== null && to.includes(fact.to)) {
      // After a reboot, the clock begins again.
      if (bootMs >= beganMs) spanMs = bootMs - beganMs;
      beganMs = null;
    }
    if (from.includes(fact.to)) beganMs ??= bootMs;
  }
  return spanMs;
}
