/** Names the state of a manual mirror, for people and scripts. */
import type { ModuleState, Readiness } from './face.ts';
import type { MirrorEngine } from './mirror-engine.ts';
import type { MirrorPhase, MirrorRole } from './mirror-state.ts';

export interface Shown {
  readonly state: ModuleState;
  readonly readiness: Readiness;
}

export function shownOf(
  phase: MirrorPhase,
  role: MirrorRole,
  engine: Pick<MirrorEngine, 'alone' | 'failed' | 'ready'>,
): Shown {
  const own = role === 'second' ? 'SECOND' : engine.alone ? 'ALONE' : 'PRIM';
  switch (phase) {
    case 'stopped':
      return { state: 'STOP', readiness: 'NotReady' };
    case 'prestart':
    case 'opening':
      return { state: 'WAIT', readiness: 'Transient' };
    case 'poststop':
      return { state: 'STOP', readiness: 'Transient' };
    case 'serving':
      if (engine.failed) return { state: own, readiness: 'NotReady' };
      return { state: own, readiness: engine.ready ? 'Ready' : 'Transient' };
    default:
      return { state: own, readiness: 'Transient' };
  }
}
