/**
 * What ran on this server when its planned restart began, for the agent that has to start it again. It is kept in
 * /run: after a reboot, the usual rules apply.
 */
import * as z from 'zod';
import type { ModuleStatus } from '../../contract/agent.ts';
import type { Orders } from '../farm/runner.ts';
import { type Ran, ranSchema } from '../state/former-run.ts';
import { Kept, RuntimeFile } from '../state/runtime.ts';
import { noteFile } from './lock.ts';
import { isPrimary } from './restart-plan.ts';

const noteSchema = z.object({
  /** The holdfastd that is to be replaced. */
  daemon: z.int(),
  /** When the note was written last, in CLOCK_BOOTTIME. */
  atMs: z.number(),
  modules: z.array(ranSchema),
});

export type { Ran };
export type Note = z.infer<typeof noteSchema>;

export class NoteFile extends Kept<Note> {
  constructor(run: string) {
    super(noteFile(run), noteSchema);
  }
}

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

/** Returns what operators had ordered for a farm before the restart, so that a drained server gets no client. */
export function ordersBeforeRestart(run: string, module: string): Orders | null {
  return new NoteFile(run).read()?.modules.find(({ name }) => name === module)?.orders ?? null;
}

/** Returns why a module is not back yet, or null if it is. */
export function lackOf(ran: Ran, now: ModuleStatus): string | null {
  const { name, state, readiness, farm, why } = now;
  const isServing = farm === null || farm.serving || farm.draining;
  const isReady = readiness === 'Ready' && isServing && (!ran.isHome || isPrimary(now));
  if (state !== 'STOP' && (isReady || !ran.wasReady)) return null;
  return `${name} is ${state} (${readiness})${why[0] === undefined ? '' : `: ${why[0]}`}`;
}
