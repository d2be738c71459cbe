/**
 * Decides which server restores a mirror, and which orders bring it to the start of its application.
 * It is pure. None of the orders uses force, so the mirror's own rules still protect the data.
 */
import type { ModuleStatus } from '../../contract/agent.ts';
import { hasNotStarted } from '../../agent/hosted-module.ts';
import { serves } from '../../agent/policy/condition.ts';
import { hasPrimaryRole } from '../../contract/primary.ts';

export interface Server {
  readonly node: string;
  readonly status: ModuleStatus;
}

/** An automatic mirror stays in these phases, and accepts `restart` in them. */
const settledPhases = ['prim', 'primGate', 'primResting'];

export const isStopped = ({ state, readiness }: ModuleStatus): boolean =>
  state === 'STOP' && readiness === 'NotReady';

const isSettled = (status: ModuleStatus): boolean =>
  status.pair === null ? hasPrimaryRole(status) : settledPhases.includes(status.pair.phase);

/** Returns the server that should restore. `others` are those of the mirror that have answered. */
export function restoringServer(own: Server, others: readonly Server[]): string {
  const all = [own, ...others];
  const primary = all.find(({ status }) => hasPrimaryRole(status));
  // While the application fails on both servers, the role comes back sooner than it could be caught.
  if (primary !== undefined) return isSettled(primary.status) ? primary.node : own.node;
  const [newest] = all
    .flatMap(({ status }) => status.pair?.record ?? [])
    .toSorted((a, b) => b.incarnation - a.incarnation || b.epoch - a.epoch);
  const isFit = ({ node, status }: Server): boolean =>
    status.pair === null ? isStopped(status) : (newest?.inSync.includes(node) ?? true);
  return (all.find(isFit) ?? own).node;
}

/** Returns the order that leads to `start_prim`, or null if the mirror must first get further. */
export function orderToStart(status: ModuleStatus): 'restart' | 'prim' | 'start' | null {
  if (isSettled(status)) return 'restart';
  if (isStopped(status) || status.pair?.phase === 'waiting') return 'prim';
  // This makes a secondary forget that the application has failed there.
  return status.pair?.phase === 'second' && status.failure !== undefined ? 'start' : null;
}

/**
 * Returns the order that lets another server protect the restored data, or null. One that is stopped
 * although the application ran was stopped on purpose.
 */
export function orderToFollow(
  status: ModuleStatus,
  wasServing: boolean,
): 'start' | 'second' | null {
  if (status.evacuated === true) return null;
  if (!isStopped(status)) return status.failure === undefined ? null : 'start';
  if (wasServing) return null;
  return status.pair === null ? 'second' : 'start';
}

/** Returns whether the application has started, or null while that is open. */
export function hasStarted(status: ModuleStatus): boolean | null {
  if (status.pair === null) return serves(status) || (hasNotStarted(status) ? false : null);
  const { phase } = status.pair;
  return phase === 'primStarting' || phase === 'primGate' ? null : phase === 'prim';
}
