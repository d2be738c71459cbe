/** The figures of a module over the last hour or the last 7 days, one chart for each figure. */
import { useSignal } from '@preact/signals';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { History } from '../../api/history-answers.ts';
import type { EventRecord } from '../../contract/agent.ts';
import { call, ofModule, on } from '../lib/api.ts';
import { tell } from '../lib/events.ts';
import { isZero, type Span, together } from '../lib/figures.ts';
import { cell, names, server } from '../lib/live.ts';
import { list, plural } from '../lib/text.ts';
import { type Change, Chart } from '../parts/chart.tsx';
import { Missing } from '../parts/missing.tsx';
import { upper } from '../parts/notice.tsx';
import { Time } from '../parts/time.tsx';
import '../styles/lists.css';
import '../styles/charts.css';

const spans: readonly (readonly [Span, string])[] = [
  ['1h', 'Last hour'],
  ['7d', 'Last 7 days'],
];
const spanMs = { '1h': 3600_000, '7d': 7 * 24 * 3600_000 } as const;
const refreshMs = { '1h': 5000, '7d': 60_000 } as const;

export function Charts({ parts: [, module = ''] }: { readonly parts: readonly string[] }) {
  const [span, setSpan] = useState<Span>('1h');
  return (
    <>
      <div class="filters" role="group" aria-label="Time">
        {spans.map(([name, label]) => (
          <button
            key={name}
            type="button"
            class="span"
            aria-pressed={span === name}
            onClick={() => setSpan(name)}
          >
            {label}
          </button>
        ))}
      </div>
      <All key={`${module} ${span}`} module={module} span={span} />
    </>
  );
}

function All({ module, span }: { readonly module: string; readonly span: Span }) {
  const nodes = names.value.filter((node) => cell(module, node).value !== null);
  const cursor = useSignal<number | null>(null);
  const { answers, errors } = usePast(module, nodes, span);
  const changes = useChanges(module, nodes, span);
  const fresh = useMemo(() => together(answers), [answers]);
  // The charts stand still while somebody reads values from them.
  const held = useRef(fresh);
  if (cursor.value === null) held.current = fresh;
  const data = held.current;
  const shown = nodes.filter((node) => answers.has(node));
  const atMs = cursor.value === null ? undefined : data?.times[cursor.value];
  const near = changes.filter(
    ({ wallMs }) =>
      data !== null && atMs !== undefined && Math.abs(wallMs - atMs) <= 2 * data.stepMs,
  );
  return (
    <>
      <Missing nodes={nodes} errors={errors} what="The figures" />
      {data === null && errors.size === 0 && <p class="muted">Reading the figures …</p>}
      {data !== null && data.figures.length === 0 && (
        <p class="muted">
          There are no figures from this time. They are collected while the module runs.
        </p>
      )}
      {data !== null && data.figures.length > 0 && (
        <>
          <p class="at">
            {atMs === undefined ? (
              <span class="muted">
                The numbers are the newest. Point at a chart, or use the arrow keys in it, to see
                others.
              </span>
            ) : (
              <>
                <Time at={atMs} />
                {near.map(({ node, wallMs, text }) => (
                  <b key={`${node} ${wallMs}`}>
                    {' '}
                    {node}: {text}
                  </b>
                ))}
              </>
            )}
          </p>
          <div class="charts">
            {data.figures
              .filter((figure) => !isZero(figure))
              .map((figure) => (
                <Chart key={figure.name} {...{ figure, data, changes, cursor }} nodes={shown} />
              ))}
          </div>
          {data.figures.some(isZero) && (
            <p class="muted zero">
              Zero during this time:{' '}
              {list(
                data.figures.filter(isZero).map(({ title }) => title),
                20,
              )}
              .
            </p>
          )}
          <Changes changes={changes} />
        </>
      )}
    </>
  );
}

function Changes({ changes }: { readonly changes: readonly Change[] }) {
  if (changes.length === 0) return null;
  return (
    <details class="changes">
      <summary>The red marks: {plural(changes.length, 'change')} of the module's state</summary>
      <ol>
        {changes.toReversed().map(({ node, wallMs, text }) => (
          <li key={`${node} ${wallMs}`}>
            <Time at={wallMs} /> <b>{node}</b> {upper(text)}
          </li>
        ))}
      </ol>
    </details>
  );
}

interface Past {
  readonly answers: ReadonlyMap<string, History>;
  readonly errors: ReadonlyMap<string, unknown>;
}

const nothing: Past = { answers: new Map(), errors: new Map() };

/** Asks all servers again and again. What a server said stays when it becomes silent. */
function usePast(module: string, nodes: readonly string[], span: Span): Past {
  const [past, setPast] = useState(nothing);
  const all = JSON.stringify(nodes);
  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const read = async (node: string): Promise<void> => {
      try {
        const history = await call<History>(ofModule(node, module, `/history?span=${span}`), {
          signal,
        });
        setPast((former) => ({
          answers: new Map(former.answers).set(node, history),
          errors: new Map([...former.errors].filter(([name]) => name !== node)),
        }));
      } catch (error) {
        if (signal.aborted) return;
        setPast((former) => ({ ...former, errors: new Map(former.errors).set(node, error) }));
      }
    };
    const readAll = async (): Promise<void> => {
      const speaking = (JSON.parse(all) as string[]).filter((node) => server(node)?.error === null);
      if (!document.hidden) await Promise.all(speaking.map(read));
      if (!signal.aborted) timer = setTimeout(() => void readAll(), refreshMs[span]);
    };
    void readAll();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [module, all, span]);
  return past;
}

/** Reads the changes again whenever the overview reports another one. */
function useChanges(module: string, nodes: readonly string[], span: Span): readonly Change[] {
  const [changes, setChanges] = useState<ReadonlyMap<string, readonly Change[]>>(new Map());
  const states = JSON.stringify(
    nodes.map((node) => {
      const { state, sinceWallMs } = cell(module, node).value ?? {};
      return [node, state, sinceWallMs, server(node)?.error === null];
    }),
  );
  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    const query = new URLSearchParams({ module, limit: '1000' });
    for (const [node, , , isSpeaking] of JSON.parse(states) as [
      string,
      string,
      number,
      boolean,
    ][]) {
      if (!isSpeaking) continue;
      call<readonly EventRecord[]>(on(node, `/events?${query.toString()}`), { signal }).then(
        (events) => setChanges((former) => new Map(former).set(node, events.flatMap(changeOf))),
        // The charts are useful without these marks, and say themselves if a server fails.
        () => {},
      );
    }
    return () => stop.abort();
  }, [module, states]);
  return useMemo(() => {
    const sinceMs = Date.now() - spanMs[span];
    return [...changes.values()]
      .flat()
      .filter(({ wallMs }) => wallMs >= sinceMs)
      .sort((a, b) => a.wallMs - b.wallMs);
  }, [changes, span]);
}

function changeOf(event: EventRecord): readonly Change[] {
  const { state, title } = tell(event);
  return state === undefined ? [] : [{ node: event.node, wallMs: event.wallMs, text: title }];
}
