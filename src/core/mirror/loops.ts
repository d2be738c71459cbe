/** Carries out the automatic actions of a mirror and counts them. */
import { climb, type Fault, tryRepair } from '../recovery/ladder.ts';
import { countingLoops } from '../recovery/loops.ts';
import { askRead } from './arbiter.ts';
import { blame, isPrimary, isSecondaryYet, say, type Work } from './state.ts';
import { isNeeded } from './successor.ts';
import type { Down, MirrorAction, MirrorState } from './types.ts';
import type { Why } from '../../messages/reason.ts';

export type AutoAction = 'restart' | 'stopstart' | 'reboot' | 'stop' | 'stopwait' | 'swap';

/** What follows each action, and how scripts see it. A server that reboots starts the module again after the boot. */
const downOf = {
  restart: { after: 'restart', action: 'restart' },
  stopstart: { after: 'start', action: 'stopstart' },
  reboot: { after: 'stop', action: 'stop' },
  stop: { after: 'stop', action: 'stop' },
  wait: { after: 'wait', action: 'stopwait' },
  swap: { after: 'wait', action: 'swap' },
} as const satisfies Record<string, { after: Down['after']; action: MirrorAction }>;

/** Returns how many automatic actions count at present. */
export function loopCount(state: MirrorState): number {
  return countingLoops(state.loops, state.config, state.nowMs).length;
}

/** Runs the repair script of a check. Returns false if it has already run without lasting success. */
export function repair(work: Work, by: Why): boolean {
  const ladder = tryRepair(work.ladder, by, work.nowMs);
  if (ladder === null) return false;
  work.ladder = ladder;
  work.out.effects.push({ kind: 'repair', by });
  return true;
}

/**
 * Counts an automatic action and returns how to carry it out. `by` names the checker, script or rule that caused
 * it.
 */
export function automatic(work: Work, wanted: AutoAction, by: Why, fault: Fault = {}): Down {
  const name = wanted === 'stopwait' ? 'wait' : wanted;
  const role = isSecondaryYet(work) ? 'second' : 'prim';
  const limits = { ...work.config, mustStay: isPrimary(work) && isNeeded(work) };
  const climbed = climb(work, { role, ...fault, action: name, by }, limits, work.nowMs);
  // By the time the application has stopped, the answer shows whether any server could obtain the role.
  if (isPrimary(work) && climbed.action !== 'restart') askRead(work);
  const { action, cause, limit } = climbed;
  work.loops = climbed.loops;
  work.ladder = climbed.ladder;
  // Earlier causes are cleared whenever the module becomes ready, and maxloop alone explains nothing.
  if (limit !== null) blame(work, cause);
  blame(work, limit ?? cause);
  say(work, 'check', limit ?? cause, { event: 'action', action, by, loops: work.loops.length });
  if (action === 'reboot') work.out.effects.push({ kind: 'reboot', by });
  const down = { ...downOf[action], forced: false };
  return action === 'reboot' || !work.out.rules.failedPrimaryRests
    ? down
    : { ...down, mayRest: true };
}
