/** What the checks of a mirror need to know about it. */
import type { CheckedModule } from '../checks/machine.ts';
import { automaticSwapObstacle } from './primary.ts';
import { shownOf } from './status.ts';
import type { MirrorState } from './types.ts';

export function checkedMirror(state: MirrorState): CheckedModule {
  const { phase, hold, veto } = state;
  const isPrimary = phase === 'prim' || phase === 'primGate';
  const { state: shown } = shownOf(state);
  return {
    shown,
    started: phase !== 'stopped' && phase !== 'poststop',
    role: isPrimary ? 'prim' : phase === 'second' ? 'second' : null,
    alone: shown === 'ALONE',
    leaving: state.pendingDown !== null,
    hold,
    veto,
    swapObstacle: automaticSwapObstacle(state),
  };
}
