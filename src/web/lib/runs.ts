/** Runs of a module's scripts on all servers. */
import { useEffect, useState } from 'preact/hooks';
import type { ScriptRun } from '../../api/history-answers.ts';
import type { Tone } from '../parts/state.tsx';
import { call, ofModule } from './api.ts';
import { server } from './live.ts';
import { duration } from './text.ts';

export interface Run extends ScriptRun {
  readonly node: string;
}

const pollMs = 2000;

export interface Runs {
  /** Newest first; null until all servers have answered or failed. */
  readonly runs: readonly Run[] | null;
  readonly errors: ReadonlyMap<string, unknown>;
}

/** `isHeld` returns whether new runs must wait, because they would move the others. */
export function useRuns(module: string, nodes: readonly string[], isHeld: () => boolean): Runs {
  const [answers, setAnswers] = useState<ReadonlyMap<string, readonly ScriptRun[]>>(new Map());
  const [errors, setErrors] = useState<ReadonlyMap<string, unknown>>(new Map());
  const all = JSON.stringify(nodes);
  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const read = async (node: string): Promise<void> => {
      try {
        const fresh = await call<readonly ScriptRun[]>(ofModule(node, module, '/runs'), { signal });
        setAnswers((former) => {
          const known = former.get(node);
          const kept =
            isHeld() && known !== undefined
              ? fresh.filter(({ id }) => id <= (known[0]?.id ?? 0))
              : fresh;
          if (JSON.stringify(known) === JSON.stringify(kept)) return former;
          return new Map(former).set(node, kept);
        });
        setErrors((former) => (former.has(node) ? without(former, node) : former));
      } catch (error) {
        if (!signal.aborted) setErrors((former) => new Map(former).set(node, error));
      }
    };
    const readAll = async (): Promise<void> => {
      const speaking = (JSON.parse(all) as string[]).filter((node) => server(node)?.error === null);
      if (!document.hidden) await Promise.all(speaking.map(read));
      if (!signal.aborted) timer = setTimeout(() => void readAll(), pollMs);
    };
    void readAll();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [module, all]);
  const isComplete = nodes.every(
    (node) => answers.has(node) || errors.has(node) || server(node)?.error !== null,
  );
  if (!isComplete) return { runs: null, errors };
  const runs = [...answers]
    .flatMap(([node, own]) => own.map((run) => ({ ...run, node })))
    .sort((a, b) => b.startedWallMs - a.startedWallMs || b.id - a.id);
  return { runs, errors };
}

function without(map: ReadonlyMap<string, unknown>, key: string): ReadonlyMap<string, unknown> {
  return new Map([...map].filter(([name]) => name !== key));
}

/** Returns how a run ended, with the colour that belongs to it. */
export function outcome({ ms, code, note }: ScriptRun): readonly [Tone, string] {
  if (ms === null) return note === '' ? ['moving', 'is running'] : ['warn', note];
  if (code === 0 && note === '') return ['good', `done after ${duration(ms)}`];
  const why = note !== '' ? note : code === null ? 'ended by a signal' : `exit code ${code}`;
  return ['bad', `failed after ${duration(ms)}: ${why}`];
}
