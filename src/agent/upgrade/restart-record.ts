/** Describes how a module runs before it is stopped as planned, and tells whether it has come back. */
import type { ModuleStatus } from '../../contract/agent.ts';
import { isPrimary } from '../../contract/primary.ts';
import type { Ran } from '../state/former-run.ts';
import { RuntimeFile } from '../state/runtime.ts';

export type { Ran };
/** @deprecated Use agent/state/restart-note. */
export { type Note, NoteFile, ordersBeforeRestart } from '../state/restart-note.ts';

/** Describes a module that is running. */
export function ranOf(module: ModuleStatus, node: string, run: string): Ran {
  const { name, mode, state, readiness, pair, replica } = module;
  const role = state === 'ALONE' ? 'prim alone' : replica?.role === 'prim' ? 'prim' : 'second';
  const kept = mode === 'farm' ? new RuntimeFile(run, name).read() : null;
  const orders = kept?.farm ?? kept?.orders ?? null;
  return {
    name,
    order: mode === 'mirror' && pair === null ? role : 'start',
    wasReady: readiness === 'Ready',
    isHome: isPrimary(module) && pair?.defaultPrim === node,
    orders: orders === null ? null : { draining: orders.draining, powers: [...orders.powers] },
  };
}

/** Returns why a module is not back yet, or null if it is. */
export function lackOf(ran: Ran, now: ModuleStatus): string | null {
  const { name, state, readiness, farm, why } = now;
  const isServing = farm === null || farm.serving || farm.draining;
  const isReady = readiness === 'Ready' && isServing && (!ran.isHome || isPrimary(now));
  if (state !== 'STOP' && (isReady || !ran.wasReady)) return null;
  return `${name} is ${state} (${readiness})${why[0] === undefined ? '' : `: ${why[0]}`}`;
}
