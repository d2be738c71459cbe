/** Lets a new agent continue where the previous one has ended. */
import { onScriptDone, run } from './mirror-phase.ts';
import { orderEngine, type Work } from './mirror-state.ts';
import type { Phase, ScriptName } from './mirror-types.ts';

/** Resumes the phase under a new agent, by repeating whatever the previous agent was waiting for. */
export function reenter(work: Work): void {
  const { phase, pendingDown } = work;
  const script = scriptOf[phase];
  const { engine } = work;
  if (engine.pending !== null) {
    work.engine = { ...engine, pending: null };
    orderEngine(work, engine.pending.order);
    work.engine = { ...work.engine, next: engine.next };
  }
  if (phase === 'primStarting' || phase === 'primGate' || phase === 'prim') {
    work.out.effects.push({ kind: 'vip', vip: phase === 'prim' ? 'open' : 'on' });
  }
  if (phase === 'primGate' || phase === 'prim') work.out.effects.push({ kind: 'watch', on: true });
  if (script === undefined) return;
  if (pendingDown?.forced === true && phase.endsWith('Starting')) return endForced(work);
  run(work, script, phase.endsWith('Forcing'));
}

/** Interrupts the script again, because the previous agent may have died before it had done so. */
function endForced(work: Work): void {
  work.out.effects.push({ kind: 'cancel' });
  onScriptDone(work, {
    kind: 'scriptDone',
    nowMs: work.nowMs,
    ok: false,
    why: 'it was interrupted',
  });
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
