/** The holds of a module that runs after another one, or with it. In the second case, the other one is its leader. */
import { labelOf, type Why } from '../../messages/reason.ts';

export const afterLabel = 'runs_after';
export const leaderLabel = 'runs_with';

export const isLeaderHold = (hold: Why | null): boolean =>
  hold !== null && labelOf(hold) === leaderLabel;
