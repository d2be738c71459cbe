/**
 * The protocol by which servers with the same identity share one register (core/mirror/clone-detection.ts). There are an
 * original and its copies. Each may start, wait and end at any time, even while a swap is pending, which may then
 * take effect or not. The only assumption about time is that a server that serves has read the register, and got an
 * answer, before a wait that began later ends.
 */
import type { Move } from './explore.ts';

interface Swap {
  /** The epoch that the register must have for the swap to succeed. */
  readonly expect: number;
  readonly isCall: boolean;
}

interface Twin {
  readonly role: 'off' | 'waits' | 'called' | 'serves';
  /** The epoch that it wrote, either for its call or to serve under. */
  readonly epoch: number;
  readonly swap: Swap | null;
  /** It serves, but has not read the register since the newest call. */
  readonly owesLook: boolean;
}

export interface CallState {
  readonly twins: readonly Twin[];
  readonly register: { readonly epoch: number; readonly writer: number; readonly isCall: boolean };
}

export const callMutants = [
  'a server that starts claims without a call',
  'a record does not tell its writer',
  'a primary does not answer',
] as const;
export type CallMutant = (typeof callMutants)[number];

const off: Twin = { role: 'off', epoch: 0, swap: null, owesLook: false };

/** Returns the first state: the original serves, and its copies are off. */
export function callStart(copies: number): CallState {
  const original: Twin = { ...off, role: 'serves', epoch: 1 };
  return {
    twins: [original, ...Array.from({ length: copies }, () => off)],
    register: { epoch: 1, writer: 0, isCall: false },
  };
}

export const callText = (state: CallState): string => JSON.stringify(state);

export function callHarm({ twins }: CallState): string | null {
  return twins.filter(({ role }) => role === 'serves').length > 1 ? 'two serve' : null;
}

export function callMoves(
  state: CallState,
  epochs: number,
  mutant: CallMutant | null = null,
): Move<CallState>[] {
  return state.twins.flatMap((twin, i) => movesOf(state, i, twin, epochs, mutant));
}

function movesOf(
  state: CallState,
  i: number,
  twin: Twin,
  epochs: number,
  mutant: CallMutant | null,
): Move<CallState>[] {
  const { register, twins } = state;
  const to = (name: string, change: Partial<Twin>): Move<CallState> => ({
    name: `${name} ${i}`,
    next: { ...state, twins: withTwin(twins, i, { ...twin, ...change }) },
  });
  if (twin.role === 'off') return [to('start', { role: 'waits' })];
  const ends = to('end', off);
  if (twin.swap !== null) {
    const landed = landing(state, i, twin, twin.swap, epochs, mutant);
    const unheard = landed.map(({ name, next }) => ({
      name: `${name}, and it ended`,
      next: { ...next, twins: withTwin(next.twins, i, off) },
    }));
    return [ends, ...landed, ...unheard];
  }
  const swap = (isCall: boolean, expect = register.epoch): Partial<Twin> => ({
    swap: { expect, isCall },
  });
  switch (twin.role) {
    case 'waits':
      return [ends, to('ask', swap(mutant !== 'a server that starts claims without a call'))];
    case 'called': {
      // By this time, every primary would have answered.
      const isOver = !twins.some(({ owesLook }) => owesLook);
      return isOver ? [ends, to('claim', swap(false, twin.epoch))] : [ends];
    }
    case 'serves': {
      if (register.epoch === twin.epoch) return [ends, to('look', { owesLook: false })];
      if (!register.isCall) return [ends, to('give way', { ...off, role: 'waits' })];
      if (mutant === 'a primary does not answer') return [ends, to('look', { owesLook: false })];
      return [ends, to('answer', swap(false))];
    }
  }
}

/** The register carries out the swap or refuses it, and reports the result. */
function landing(
  { register, twins }: CallState,
  i: number,
  twin: Twin,
  { expect, isCall }: Swap,
  epochs: number,
  mutant: CallMutant | null,
): Move<CallState>[] {
  const epoch = expect + 1;
  if (epoch > epochs) return [];
  const isThere = register.epoch === epoch && register.isCall === isCall;
  const isTwice = isThere && mutant === 'a record does not tell its writer';
  if (register.epoch !== expect && !isTwice) {
    // A primary reads the register again and finds out what it holds.
    const role = twin.role === 'serves' ? 'serves' : 'waits';
    const next = withTwin(twins, i, { ...twin, role, swap: null });
    return [{ name: `lost ${i}`, next: { register, twins: next } }];
  }
  const role = isCall ? 'called' : 'serves';
  const won = withTwin(twins, i, { role, epoch, swap: null, owesLook: false });
  // Every primary must find this call from now on.
  const all = isCall
    ? won.map((one) => (one.role === 'serves' ? { ...one, owesLook: true } : one))
    : won;
  return [{ name: `won ${i}`, next: { register: { epoch, writer: i, isCall }, twins: all } }];
}

const withTwin = (twins: readonly Twin[], i: number, twin: Twin): readonly Twin[] =>
  twins.map((one, at) => (at === i ? twin : one));
