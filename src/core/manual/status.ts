/** Names and explains the state of a manual mirror, for people and scripts. */
import type { ManualFacts, ManualSaved, ManualShown, ManualStateName } from './types.ts';

/** Returns the state in which the application runs in this role. */
export function ownState({ role }: ManualSaved, { alone }: ManualFacts): ManualStateName {
  return role === 'second' ? 'SECOND' : alone ? 'ALONE' : 'PRIM';
}

export function manualShown(state: ManualSaved, facts: ManualFacts): ManualShown {
  const own = ownState(state, facts);
  switch (state.phase) {
    case 'stopped':
      return { state: 'STOP', readiness: 'NotReady' };
    case 'prestart':
    case 'opening':
      return { state: 'WAIT', readiness: 'Transient' };
    case 'poststop':
      return { state: 'STOP', readiness: 'Transient' };
    case 'serving':
      if (facts.failed) return { state: own, readiness: 'NotReady' };
      return { state: own, readiness: facts.ready ? 'Ready' : 'Transient' };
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

/** Returns the sentence that says what the module waits for, if there is anything. */
export function manualWaitsFor(
  { phase, role }: ManualSaved,
  facts: ManualFacts,
  { module, peer, peerReason }: ManualNames,
): readonly string[] {
  const reason = peerReason === '' ? '' : ` (${peerReason})`;
  if (phase === 'waiting') {
    const orders = `\`holdfast second -m ${module}\` there, or \`holdfast prim -m ${module} --alone\` here`;
    return [`waiting for ${peer}${reason}: run ${orders}`];
  }
  if (phase !== 'serving' || facts.ready) return [];
  if (facts.failed) {
    return ['this copy has failed: its journal or its directory could not be written'];
  }
  if (!facts.connected) return ['the replication engine is being restarted'];
  if (facts.peerConnected) return [`this copy is being brought up to date by ${peer}`];
  const what = role === 'prim' ? 'synchronous writes are waiting' : 'this copy may be outdated';
  return [`${peer} is not connected${reason}: ${what}`];
}
