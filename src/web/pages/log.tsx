/** What the scripts of a module printed: one run at a time, or the whole log of a server as it grows. */
import { useEffect, useRef, useState } from 'preact/hooks';
import type { ScriptRun } from '../../api/history-answers.ts';
import { call, ofModule, Refusal } from '../lib/api.ts';
import { cell, names } from '../lib/live.ts';
import { link } from '../lib/route.ts';
import { plain } from '../lib/plain.ts';
import { outcome, type Run, useRuns } from '../lib/runs.ts';
import { LogText } from '../parts/log-text.tsx';
import { Missing } from '../parts/missing.tsx';
import { ErrorNotice, Notice, upper } from '../parts/notice.tsx';
import { Mark } from '../parts/state.tsx';
import { Tail } from '../parts/tail.tsx';
import { Time } from '../parts/time.tsx';
import '../styles/log.css';

/** A run by its number, or the whole log of a server. */
interface Chosen {
  readonly node: string;
  readonly id: number | 'all';
}

export function ModuleLog({ parts }: { readonly parts: readonly string[] }) {
  const [, module = '', , node = '', which = ''] = parts;
  return <Log key={parts.join('/')} module={module} node={node} which={which} />;
}

/** `which` is the number of a run, `all`, or `at-` with the time at which a run ended. */
function Log({
  module,
  node,
  which,
}: {
  readonly module: string;
  readonly node: string;
  readonly which: string;
}) {
  const list = useRef<HTMLDivElement>(null);
  const output = useRef<HTMLElement>(null);
  const nodes = names.value.filter((one) => cell(module, one).value !== null);
  const { runs, errors } = useRuns(module, nodes, () => list.current?.matches(':hover') === true);
  const [chosen, setChosen] = useState<Chosen | null>(null);
  const isOlder = (error: unknown): boolean => error instanceof Refusal && error.status === 404;
  const older = [...errors].filter(([, error]) => isOlder(error)).map(([one]) => one);
  useEffect(() => {
    const whole: Chosen | null = older[0] === undefined ? null : { node: older[0], id: 'all' };
    // An effect runs some time after the page was drawn, and somebody may have chosen a run by then.
    setChosen((former) => former ?? firstChoice(runs, node, which) ?? whole);
  }, [runs, older.length]);
  const choose = (next: Chosen): void => {
    setChosen(next);
    // Without an event for a new place, which would scroll to the top.
    history.replaceState(null, '', link('modules', module, 'log', next.node, `${next.id}`));
    const top = output.current?.getBoundingClientRect().top ?? 0;
    if (top > innerHeight / 2) output.current?.scrollIntoView();
  };
  const isChosen = (one: Chosen): boolean => chosen?.node === one.node && chosen.id === one.id;
  const others = new Map([...errors].filter(([, error]) => !isOlder(error)));
  return (
    <>
      <Missing nodes={nodes} errors={others} what="The runs" />
      {older.length > 0 && (
        <Notice tone="idle">
          <p>
            {older.join(', ')}: an older version, which does not list runs. Its whole log is here.
          </p>
        </Notice>
      )}
      <div class="log-page">
        <div ref={list} class="runs">
          <h2>Whole log</h2>
          <ul>
            {nodes.map((one) => (
              <li key={one}>
                <button
                  type="button"
                  aria-pressed={isChosen({ node: one, id: 'all' })}
                  onClick={() => choose({ node: one, id: 'all' })}
                >
                  <span>{one}</span>
                </button>
              </li>
            ))}
          </ul>
          <h2>Runs of scripts</h2>
          {runs?.length === 0 && (
            <p class="muted">No script has run yet. Scripts run when the module starts or stops.</p>
          )}
          <ul>
            {runs?.map((run) => (
              <li key={`${run.node} ${run.id}`}>
                <RunButton run={run} isChosen={isChosen(run)} onChoose={() => choose(run)} />
              </li>
            ))}
          </ul>
        </div>
        <section ref={output} class="output" aria-label="Output">
          {chosen === null ? (
            <p class="muted">{runs === null ? 'Asking the servers …' : 'Choose a run or a log.'}</p>
          ) : chosen.id === 'all' ? (
            <>
              <h2>Everything that scripts printed on {chosen.node}</h2>
              <Tail
                key={chosen.node}
                node={chosen.node}
                module={module}
                label={`Log of ${module} on ${chosen.node}`}
              />
            </>
          ) : (
            <Output
              key={`${chosen.node} ${chosen.id}`}
              module={module}
              node={chosen.node}
              id={chosen.id}
            />
          )}
        </section>
      </div>
    </>
  );
}

/** Returns what the address names, or the newest run. */
function firstChoice(runs: readonly Run[] | null, node: string, which: string): Chosen | null {
  if (which === 'all') return { node, id: 'all' };
  if (runs === null) return null;
  const own = node === '' ? runs : runs.filter((run) => run.node === node);
  const atMs = Number(/^at-(\d+)$/.exec(which)?.[1] ?? Number.NaN);
  if (!Number.isNaN(atMs)) {
    const away = ({ startedWallMs, ms }: Run): number => Math.abs(startedWallMs + (ms ?? 0) - atMs);
    const [nearest] = own.toSorted((a, b) => away(a) - away(b));
    return nearest ?? null;
  }
  return own.find(({ id }) => `${id}` === which) ?? runs[0] ?? null;
}

function RunButton({
  run,
  isChosen,
  onChoose,
}: {
  readonly run: Run;
  readonly isChosen: boolean;
  readonly onChoose: () => void;
}) {
  const [tone, text] = outcome(run);
  return (
    <button type="button" class={tone} aria-pressed={isChosen} onClick={onChoose} data-row>
      <Mark tone={tone} />
      <span>
        <b>{plain(run.script)}</b> <span class="muted">on {run.node}</span>
        <small>{upper(plain(text))}</small>
        <small class="muted">
          <Time at={run.startedWallMs} />
        </small>
      </span>
    </button>
  );
}

const pollMs = 1000;

function Output({
  module,
  node,
  id,
}: {
  readonly module: string;
  readonly node: string;
  readonly id: number;
}) {
  const [run, setRun] = useState<ScriptRun | null>(null);
  const [error, setError] = useState<unknown>(null);
  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const read = async (): Promise<void> => {
      try {
        const fresh = await call<ScriptRun>(ofModule(node, module, `/runs/${id}`), { signal });
        setRun(fresh);
        setError(null);
        if (fresh.ms !== null || fresh.note !== '') return;
      } catch (cause) {
        if (signal.aborted) return;
        setError(cause);
        // It has been removed, or the person may not read it.
        if (cause instanceof Refusal) return;
      }
      if (!signal.aborted) timer = setTimeout(() => void read(), pollMs);
    };
    void read();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [module, node, id]);
  if (run === null)
    return error === null ? <p class="muted">Reading …</p> : <ErrorNotice error={error} />;
  const [tone, text] = outcome(run);
  const printed = run.output ?? '';
  return (
    <>
      <h2>
        {plain(run.script)} on {node}, <Time at={run.startedWallMs} />
      </h2>
      <p class={`outcome ${tone}`}>
        <Mark tone={tone} /> {upper(plain(text))}
      </p>
      {error !== null && <ErrorNotice error={error} />}
      {printed === '' ? (
        <p class="muted">
          {run.ms === null && run.note === ''
            ? 'It has not printed anything yet.'
            : 'It printed nothing, or its log has been removed.'}
        </p>
      ) : (
        <LogText lines={printed.trimEnd().split('\n')} label={`Output of ${plain(run.script)}`} />
      )}
    </>
  );
}
