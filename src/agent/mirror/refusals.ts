/** Decides whether the refusal of a mirror's start script can be believed. */
import type { AppEvent } from '../app/supervisor.ts';

/**
 * Turns a refusal of `start_prim` into an ordinary failure if the engine does not answer. The script then found no
 * data, but the next start mounts it again, so there is nothing for an operator to repair.
 */
export function believed(event: AppEvent, isEngineAway: boolean): AppEvent {
  const isStart = event.kind === 'scriptDone' && event.script === 'start_prim';
  return isStart && isEngineAway ? { ...event, isRefusal: false } : event;
}
