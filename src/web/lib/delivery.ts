/** What the servers report about the delivery of alerts. */
import { useEffect, useState } from 'preact/hooks';
import type { AlertList } from '../../contract/alert-delivery.ts';
import { call, on } from './api.ts';
import { answering } from './live.ts';

const pollMs = 5000;

export interface Polled<T> {
  /** By server. */
  readonly answers: ReadonlyMap<string, T>;
  readonly errors: ReadonlyMap<string, unknown>;
}

/** Keeps asking the servers, by default all that answer, and asks at once when `round` changes. */
export function usePolled<T>(path: string, round = 0, nodes = answering()): Polled<T> {
  const [state, setState] = useState<Polled<T>>({ answers: new Map(), errors: new Map() });
  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const read = async (): Promise<void> => {
      const all = await Promise.allSettled(
        nodes.map((node) => call<T>(on(node, path), { signal })),
      );
      if (signal.aborted) return;
      const [answers, errors] = [new Map<string, T>(), new Map<string, unknown>()];
      for (const [at, one] of all.entries()) {
        if (one.status === 'fulfilled') answers.set(nodes[at] ?? '', one.value);
        else errors.set(nodes[at] ?? '', one.reason);
      }
      setState({ answers, errors });
      timer = setTimeout(() => void read(), pollMs);
    };
    void read();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [path, round, nodes.join()]);
  return state;
}

export type Lists = ReadonlyMap<string, AlertList>;
