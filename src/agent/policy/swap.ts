/** Decides whether an operator's swap needs force. Takeovers, and handovers that a rule asks for, never come here. */
import type { ModuleStatus } from '../../contract/agent.ts';
import type { Risk } from '../../contract/protection.ts';
import { HoldfastError } from '../../errors.ts';

/**
 * Returns true if a swap would move a working service to a secondary. Otherwise, the mirror itself refuses it, or
 * there is nothing to lose.
 */
export function isPlannedSwap({ state, readiness, pair }: ModuleStatus): boolean {
  if (pair?.peer.reach !== 'both') return false;
  const both = [{ state, readiness }, pair.peer];
  return ['PRIM', 'SECOND'].every((role) =>
    both.some((one) => one.state === role && one.readiness !== 'NotReady'),
  );
}

/** Returns the risk because of which a swap needs force, if there is one. Accepting it does not change that. */
export function swapBlocker(status: ModuleStatus): Risk | undefined {
  if (!isPlannedSwap(status)) return undefined;
  return status.protection?.risks.find(({ blocksSwap }) => blocksSwap);
}

export function swapRefusal(status: ModuleStatus): HoldfastError | null {
  const blocker = swapBlocker(status);
  if (blocker === undefined) return null;
  const { text: reason, remedy } = blocker;
  return new HoldfastError('HF-RISK-040', { module: status.name, reason, remedy });
}
