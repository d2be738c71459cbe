/** What the checks of a farm or light module need to know about it. */
import type { CheckedModule } from '../checks/machine.ts';
import { shownState } from './phase.ts';
import type { ModuleState } from './types.ts';

export function checkedModule(state: ModuleState): CheckedModule {
  const { phase, after, pending, hold, veto } = state;
  const isEnding = phase === 'poststop' && after === 'stop';
  return {
    shown: shownState(phase).state,
    started: phase !== 'stopped' && !isEnding,
    role: phase === 'opening' || phase === 'serving' ? 'prim' : null,
    alone: false,
    leaving: pending !== null,
    hold,
    veto,
    swapObstacle: 'only the application of a mirror can move to another server',
  };
}
