/** Lets a new agent continue where the previous one has ended. */
import { orderEngine, type Work } from './state.ts';
import type { Phase, ScriptName } from './types.ts';

/** Repeats the orders to the engine and for the address. Returns the script that the previous agent was waiting for. */
export function repeatOrders(work: Work): ScriptName | undefined {
  const { phase, engine } = work;
  if (engine.pending !== null) {
    work.engine = { ...engine, pending: null };
    orderEngine(work, engine.pending.order);
    work.engine = { ...work.engine, next: engine.next };
  }
  if (phase === 'primStarting' || phase === 'primGate' || phase === 'prim') {
    work.out.effects.push({ kind: 'vip', vip: phase === 'prim' ? 'open' : 'on' });
  }
  if (phase === 'primGate' || phase === 'prim') work.out.effects.push({ kind: 'watch', on: true });
  return scriptOf[phase];
}

/**
 * The script that a new agent runs again in each phase. The script may have run only halfway, and is written to be
 * run twice.
 */
const scriptOf: Partial<Record<Phase, ScriptName>> = {
  prestart: 'prestart',
  secondStarting: 'start_second',
  secondStopping: 'stop_second',
  secondForcing: 'stop_second',
  primStarting: 'start_prim',
  primStopping: 'stop_prim',
  primForcing: 'stop_prim',
  poststop: 'poststop',
};
