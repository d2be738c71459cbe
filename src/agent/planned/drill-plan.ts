/** Decides where and when a module is drilled. It is pure. */
import { duration } from '../../config/values.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import type { DrillReport } from '../../contract/protection.ts';
import { hasElapsed } from '../../core/schedule.ts';
import { HoldfastError } from '../../errors.ts';
import { restartOf, type Server, serves } from '../upgrade/restart-plan.ts';

/** The status of one module on each server that has it and answers. */
export type Copies = readonly (readonly [node: string, status: ModuleStatus])[];

export const asServers = (copies: Copies): readonly Server[] =>
  copies.map(([node, status]) => ({ node, modules: [status] }));

export const isFarm = (copies: Copies): boolean => copies.some(([, { mode }]) => mode === 'farm');

export const isStandby = ({ state, readiness, pair }: ModuleStatus): boolean =>
  state === 'SECOND' && readiness === 'Ready' && pair !== null;

/** Returns the server that would take over. Throws HF-DRILL-051, -052 or -053. */
export function standbyOf(module: string, copies: Copies): string {
  if (isFarm(copies)) throw new HoldfastError('HF-DRILL-051', { module });
  if (copies.every(([, { pair }]) => pair === null))
    throw new HoldfastError('HF-DRILL-052', { module });
  const [node] = copies.find(([, status]) => isStandby(status)) ?? [];
  if (node === undefined) throw new HoldfastError('HF-DRILL-053', { module });
  return node;
}

export interface LivePlan {
  /** The servers that give their clients away, in this order. The first one leads the drill. */
  readonly nodes: readonly [string, ...string[]];
  readonly consequence: string;
}

type Pair = ModuleStatus['pair'] | undefined;

function limitText(from: Pair, to: Pair, standby: string): string {
  const [named, own] = [from?.startLimitMs, to?.startLimitMs];
  if (typeof named === 'number' && own !== undefined)
    return `If it does not answer on ${standby} within ${duration(Math.max(named, own ?? 0))}, it moves back.`;
  const cause =
    named === null && own !== undefined
      ? 'None of its starts has been measured yet'
      : 'A server has an earlier version';
  return `${cause}, so if it hangs on ${standby}, it moves back only after start_timeout.`;
}

/** Throws HF-DRILL-052, -053, -054 or -057. */
export function livePlan(module: string, copies: Copies): LivePlan {
  const standby = isFarm(copies) ? null : standbyOf(module, copies);
  const servers = asServers(copies);
  const leaving = asServers(copies.filter(([, one]) => serves(one) || one.state === 'PRIM'));
  const [first, ...rest] = leaving.map(({ node }) => node).sort();
  if (standby === null && rest.length === 0) throw new HoldfastError('HF-DRILL-057', { module });
  if (first === undefined) throw new HoldfastError('HF-DRILL-053', { module });
  const [reason] = leaving.flatMap((server) => restartOf(server, servers).risks);
  if (reason !== undefined) throw new HoldfastError('HF-DRILL-054', { module, reason });
  const [holder] = copies.find(([, { float }]) => float?.role === 'holder') ?? [];
  if (holder !== undefined) {
    const consequence = `The addresses of ${module} move from ${holder} to a standby for a few seconds, and back. Both times, clients lose their connections.`;
    return { nodes: [holder], consequence };
  }
  const pairOn = (name: string) => copies.find(([node]) => node === name)?.[1].pair;
  const nodes = [first, ...rest] as const;
  const consequence =
    standby === null
      ? `One server of ${module} after the other (${nodes.join(', ')}) gives its new clients to the others for a few seconds. Open connections stay.`
      : `${module} moves from ${first} to ${standby}, and back. Both times, clients lose their connections and wait until the application has started. ${limitText(pairOn(first), pairOn(standby), standby)} What they write to ${standby} returns with the service only if the application uses the replicated data there.`;
  return { nodes, consequence };
}

/** Returns whether a standby has had no conclusive rehearsal for `everyMs`. A date far in the future does not count. */
export function isDue(
  reports: readonly DrillReport[],
  node: string,
  everyMs: number,
  wallMs: number,
): boolean {
  return !reports.some(
    (one) =>
      one.kind === 'rehearsal' &&
      one.node === node &&
      one.outcome !== 'interrupted' &&
      !hasElapsed(everyMs, one.endedWallMs, wallMs),
  );
}
