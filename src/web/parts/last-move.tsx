/** When the clients of a module last went to another server. */
import { useEffect, useState } from 'preact/hooks';
import type { Takeover } from '../../api/history-answers.ts';
import { call, ofModule } from '../lib/api.ts';
import { duration } from '../lib/text.ts';
import type { copiesOf } from '../words.ts';

/** The journals are read only when the states have settled, so that this never competes with a takeover. */
const settledMs = 1000;
/** Any server of a farm knows of a lost one, so a few are enough. */
const askedMax = 3;

export interface Move {
  readonly wallMs: number;
  /** A few words for a table. */
  readonly short: string;
  /** A sentence with the cause, and with how long clients waited if that is known. */
  readonly text: string;
}

function moveOf({ kind, node, from, text, ...times }: Takeover): Move {
  const { beganWallMs, endedWallMs, beganEarlier } = times;
  const what = kind === 'failure' ? `Loss of ${from ?? 'a server'}` : `Planned move to ${node}`;
  const took = `, ${beganEarlier ? 'more than ' : ''}${duration(endedWallMs - beganWallMs)}`;
  return {
    wallMs: endedWallMs,
    short: beganWallMs === endedWallMs ? what : what + took,
    // The page shows the time in the browser's zone instead.
    text: text.replace(/ at \d\d:\d\d:\d\d/, ''),
  };
}

/** Returns null if no move is known, and undefined until the servers have been asked. */
export function useLastMove(
  name: string,
  copies: ReturnType<typeof copiesOf>,
): Move | null | undefined {
  const [last, setLast] = useState<Takeover | null | undefined>(undefined);
  const states = copies
    .map(({ node, state, readiness, float }) => node + state + readiness + float?.role)
    .join();
  useEffect(() => {
    const isMoving = copies.some(
      ({ state, readiness }) => readiness === 'Transient' && state !== 'SECOND',
    );
    if (isMoving || copies[0]?.mode === 'light') return undefined;
    const read = async (): Promise<void> => {
      const asked = copies
        .slice(0, askedMax)
        .map(({ node }) => call<Takeover[]>(ofModule(node, name, '/takeovers')).catch(() => []));
      const moves = (await Promise.all(asked)).flat().filter(({ kind }) => kind !== 'restart');
      setLast((known = null) =>
        moves.reduce((a, b) => (a !== null && a.endedWallMs >= b.endedWallMs ? a : b), known),
      );
    };
    const timer = setTimeout(() => void read(), settledMs);
    return () => clearTimeout(timer);
  }, [name, states]);
  // Floating addresses also move without the loss of a server, which the journal does not count as a takeover.
  const holder = copies.find(({ float }) => float?.role === 'holder');
  const taken = holder?.float?.taken;
  if (taken === undefined || (last && last.endedWallMs > taken.wallMs - settledMs))
    return last && moveOf(last);
  const between = `from ${taken.from} to ${holder?.node}`;
  return { wallMs: taken.wallMs, short: `Moved ${between}`, text: `it moved ${between}` };
}
