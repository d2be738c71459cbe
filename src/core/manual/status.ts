/** Names and explains the state of a manual mirror, for people and scripts. */
import type { CheckedModule } from '../checks/machine.ts';
import { isSilent, noRecovery, obstacleOf } from './recovery.ts';
import type {
  ManualFacts,
  ManualSaved,
  ManualShown,
  ManualState,
  ManualStateName,
} from './types.ts';
import { reason, type Why } from '../../messages/reason.ts';

/** Returns the state in which the application runs in this role. */
export function ownState({ role }: ManualSaved, { alone }: ManualFacts): ManualStateName {
  return role === 'second' ? 'SECOND' : alone ? 'ALONE' : 'PRIM';
}

export function manualShown(state: ManualSaved, facts: ManualFacts): ManualShown {
  const own = ownState(state, facts);
  const { recovery = noRecovery } = state;
  switch (state.phase) {
    case 'stopped':
      return { state: 'STOP', readiness: 'NotReady' };
    case 'prestart':
    case 'opening':
      return { state: 'WAIT', readiness: 'Transient' };
    case 'poststop':
      return { state: 'STOP', readiness: 'Transient' };
    case 'waiting':
      return { state: own, readiness: recovery.isActive ? 'NotReady' : 'Transient' };
    case 'serving':
      if (facts.failed) return { state: own, readiness: 'NotReady' };
      return { state: own, readiness: facts.ready && !isSilent(recovery) ? 'Ready' : 'Transient' };
    default:
      return { state: own, readiness: 'Transient' };
  }
}

/** Returns a text such as `PRIM (Ready)`. */
export function shownText(state: ManualSaved, facts: ManualFacts): string {
  const shown = manualShown(state, facts);
  return `${shown.state} (${shown.readiness})`;
}

export interface ManualNames {
  readonly module: string;
  readonly peer: string;
  /** Why the peer is not connected; empty if that is not known. */
  readonly peerReason: string;
}

/** Returns what the module waits for, if there is anything. */
export function manualWaitsFor(
  state: ManualState,
  facts: ManualFacts,
  { module, peer: node, peerReason }: ManualNames,
): readonly Why[] {
  const { phase, role, recovery } = state;
  const detail = peerReason === '' ? '' : ` (${peerReason})`;
  if (phase === 'waiting') {
    return [obstacleOf(state, facts.nowMs) ?? reason('awaitsPeer', { node, detail, module })];
  }
  if (phase !== 'serving') return [];
  if (facts.ready && facts.stalled) return [reason('secondaryStalled', { node, module })];
  if (facts.ready)
    return isSilent(recovery) ? [reason('awaitsNextAnswer', { reason: reason('gateFails') })] : [];
  if (facts.failed) return [reason('copyUnwritable')];
  if (!facts.connected) return [reason('engineRestarts')];
  if (facts.peerConnected) return [reason('resyncing', { node })];
  return [reason(role === 'prim' ? 'secondaryAway' : 'primaryAway', { node, detail })];
}

/** Returns what the monitors need to know. */
export function checkedManual(state: ManualState, facts: ManualFacts): CheckedModule {
  const { phase, role, goal, recovery, veto } = state;
  return {
    shown: manualShown(state, facts).state,
    started: phase !== 'stopped' && phase !== 'poststop',
    role: phase === 'serving' ? role : null,
    alone: facts.alone,
    leaving: goal !== 'up',
    hold: recovery.hold,
    veto,
    swapObstacle: reason('rolesAreManual'),
  };
}
