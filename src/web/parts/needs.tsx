/** What must be on each server before a module can start there, with the command that does it. */
import { useEffect, useRef, useState } from 'preact/hooks';
import type { PrerequisitesAnswer } from '../../contract/answers/configuration.ts';
import { call } from '../lib/api.ts';
import { Copy } from './copy.tsx';
import { ErrorNotice, upper } from './notice.tsx';
import { Mark, type Tone } from './state.tsx';
import type { Prerequisite } from '../../contract/configuration.ts';
import '../styles/lists.css';

export interface NeedsOrder {
  readonly module: string;
  readonly template: string;
  readonly xml: string;
  readonly nodes: readonly string[];
}

export function needsOf({ module, ...json }: NeedsOrder): Promise<PrerequisitesAnswer> {
  const path = `api/v1/cluster/modules/${encodeURIComponent(module)}/check`;
  return call<PrerequisitesAnswer>(path, { method: 'POST', json });
}

export interface Needed {
  readonly found: PrerequisitesAnswer | null;
  readonly error: unknown;
  /** True until the servers have answered for the newest settings. */
  readonly isChecking: boolean;
  readonly check: () => Promise<void>;
}

const settleMs = 400;

/** Checks again when the order changes, and when somebody comes back from a terminal. */
export function useNeeds(order: NeedsOrder): Needed {
  const [state, setState] = useState<Pick<Needed, 'found' | 'error'>>({ found: null, error: null });
  const [isChecking, setChecking] = useState(false);
  const round = useRef(0);
  // `check` may be called from a function that began before the last change.
  const latest = useRef(order);
  latest.current = order;
  const check = async (): Promise<void> => {
    const own = (round.current += 1);
    setChecking(true);
    const next = await needsOf(latest.current).then(
      (found) => ({ found, error: null }),
      (error: unknown) => ({ found: null, error }),
    );
    if (own !== round.current) return;
    setState(next);
    setChecking(false);
  };
  useEffect(() => {
    if (order.nodes.length === 0 || order.module === '') return undefined;
    const timer = setTimeout(() => void check(), settleMs);
    const onFocus = (): void => void check();
    addEventListener('focus', onFocus);
    return () => {
      clearTimeout(timer);
      removeEventListener('focus', onFocus);
    };
  }, [JSON.stringify(order)]);
  return { ...state, isChecking, check };
}

export function Needs({
  found,
  error,
  isChecking,
  check,
  hasArbiter,
}: Needed & {
  /** True if an arbiter has been chosen and is about to be set. */
  readonly hasArbiter: boolean;
}) {
  if (found === null && error === null) return <p class="muted">Looking at the servers …</p>;
  return (
    <>
      {error !== null && <ErrorNotice error={error} />}
      {found !== null && (
        <div class="needs" aria-live="polite">
          {found.servers.map(({ node, errors, prerequisites }) => (
            <section key={node}>
              <h3>{node}</h3>
              {prerequisites.map((one) => (
                <Need key={one.text} need={one} where={node} />
              ))}
              {prerequisites.length === 0 && (
                <p class="muted">
                  {errors.length === 0
                    ? 'Nothing is needed.'
                    : isChecking
                      ? 'Checking …'
                      : 'It is checked as soon as the settings are complete.'}
                </p>
              )}
            </section>
          ))}
        </div>
      )}
      {found?.cluster
        .filter(({ topic }) => topic !== 'arbiter' || !hasArbiter)
        .map((one) => (
          <Need key={one.text} need={one} where="this cluster" />
        ))}
      <button type="button" disabled={isChecking} onClick={() => void check()}>
        {isChecking ? 'Checking …' : 'Check again'}
      </button>
    </>
  );
}

const marks: Readonly<Record<Prerequisite['state'], readonly [Tone, string]>> = {
  met: ['good', 'Done'],
  automatic: ['good', 'Done automatically'],
  advice: ['warn', 'Advice'],
  missing: ['bad', 'To do'],
};

function Need({
  need: { state, text, command },
  where,
}: {
  readonly need: Prerequisite;
  readonly where: string;
}) {
  const [tone, label] = marks[state];
  return (
    <div class="need">
      <Mark tone={tone} label={label} />
      <div>
        <p>{upper(text)}</p>
        {command !== '' && (
          <>
            <p class="muted">Run this as root on {where}:</p>
            <Copy text={command} label={`the command for ${where}`} />
          </>
        )}
      </div>
    </div>
  );
}
