/** What happened to a module on all servers, newest first, with the takeovers on top. */
import { useEffect, useState } from 'preact/hooks';
import type { Takeover } from '../../api/history-answers.ts';
import type { EventRecord } from '../../contract/agent.ts';
import { call, ofModule, on, Refusal } from '../lib/api.ts';
import { type Group, groupOf, groups, tell } from '../lib/events.ts';
import { useFeed } from '../lib/follow.ts';
import { cell, names, server } from '../lib/live.ts';
import { link } from '../lib/route.ts';
import { list } from '../lib/text.ts';
import { Days } from '../parts/days.tsx';
import { Fresh, Older } from '../parts/feed.tsx';
import { Missing } from '../parts/missing.tsx';
import { upper } from '../parts/notice.tsx';
import { Mark } from '../parts/state.tsx';
import { TakeoverItem } from '../parts/takeover.tsx';
import '../styles/timeline.css';

export function Timeline({ parts: [, module = ''] }: { readonly parts: readonly string[] }) {
  return <Events key={module} module={module} />;
}

function Events({ module }: { readonly module: string }) {
  const nodes = names.value.filter((node) => cell(module, node).value !== null);
  const { feed, box } = useFeed<EventRecord>(nodes, (node, after, limit) => {
    const query = new URLSearchParams({ module, after: `${after}`, limit: `${limit}` });
    return call(on(node, `/events?${query.toString()}`));
  });
  // Observations are many, and only matter to those who look for a cause.
  const [hidden, setHidden] = useState<readonly Group[]>(['note']);
  const [node, setNode] = useState('');
  const all = feed.list.value;
  const shown = all.filter(
    (event) => !hidden.includes(groupOf(event)) && (node === '' || event.node === node),
  );
  const newest = all.find(({ kind }) => kind !== 'check');
  return (
    <>
      <Takeovers module={module} nodes={nodes} after={`${newest?.node} ${newest?.seq}`} />
      <section aria-labelledby="events" class="timeline">
        <h2 id="events">Everything that happened</h2>
        <Missing nodes={nodes} errors={feed.errors.value} what="The entries" />
        <div class="filters">
          <div role="group" aria-label="What is shown">
            {groups.map(([group, label]) => (
              <button
                key={group}
                type="button"
                class="toggle"
                aria-pressed={!hidden.includes(group)}
                onClick={() =>
                  setHidden(
                    hidden.includes(group)
                      ? hidden.filter((one) => one !== group)
                      : [...hidden, group],
                  )
                }
              >
                {label}
              </button>
            ))}
          </div>
          {nodes.length > 1 && (
            <select
              aria-label="Server"
              value={node}
              onChange={(event) => setNode(event.currentTarget.value)}
            >
              <option value="">All servers</option>
              {nodes.map((one) => (
                <option key={one}>{one}</option>
              ))}
            </select>
          )}
        </div>
        <Fresh count={feed.waiting.value} onShow={() => feed.admit()} />
        <div ref={box}>
          <Days
            entries={shown}
            draw={(event) => (
              <Line key={`${event.node} ${event.seq}`} event={event} module={module} />
            )}
          />
        </div>
        {feed.isEmpty.value ? (
          <p class="muted">Asking the servers …</p>
        ) : (
          shown.length === 0 && (
            <p class="muted">
              {all.length === 0
                ? 'Nothing has happened yet. Every start, stop and failure will be listed here.'
                : 'No entry matches these filters.'}
            </p>
          )
        )}
        <Older feed={feed} />
      </section>
    </>
  );
}

function Line({ event, module }: { readonly event: EventRecord; readonly module: string }) {
  const { tone, title, more, state } = tell(event);
  const group = groupOf(event);
  const isScript = group === 'script';
  return (
    <>
      <Mark tone={tone} />
      <div class="told">
        <p>
          {group === 'order' && <span class="tag">Order</span>}
          {group === 'refusal' && <span class="tag">Refused</span>}
          {state !== undefined ? <b>{title}</b> : isScript ? title : upper(title)}{' '}
          {isScript && (
            <a href={link('modules', module, 'log', event.node, `at-${Math.round(event.wallMs)}`)}>
              Output
            </a>
          )}
        </p>
        {more !== '' && <p class="muted">{upper(more)}</p>}
      </div>
    </>
  );
}

const fewTakeovers = 2;

/** `after` changes when there may be another one. */
function Takeovers({
  module,
  nodes,
  after,
}: {
  readonly module: string;
  readonly nodes: readonly string[];
  readonly after: string;
}) {
  const [answers, setAnswers] = useState<ReadonlyMap<string, readonly Takeover[] | null>>(
    new Map(),
  );
  const [isWhole, setIsWhole] = useState(false);
  const speaking = JSON.stringify(nodes.filter((node) => server(node)?.error === null));
  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    const read = async (node: string): Promise<void> => {
      const answer = await call<readonly Takeover[]>(ofModule(node, module, '/takeovers'), {
        signal,
      }).catch((error: unknown) =>
        error instanceof Refusal && error.status === 404 ? null : undefined,
      );
      if (answer !== undefined) setAnswers((former) => new Map(former).set(node, answer));
    };
    for (const node of JSON.parse(speaking) as string[]) void read(node);
    return () => stop.abort();
  }, [module, speaking, after]);
  const found = [...answers.values()]
    .flatMap((answer) => answer ?? [])
    .sort((a, b) => b.endedWallMs - a.endedWallMs);
  const older = [...answers].filter(([, answer]) => answer === null).map(([node]) => node);
  if (answers.size === 0) return null;
  const shown = isWhole ? found : found.slice(0, fewTakeovers);
  return (
    <section aria-labelledby="takeovers">
      <h2 id="takeovers">Takeovers</h2>
      {found.length === 0 && older.length < answers.size && (
        <p class="muted">No takeover and no planned move since the journal began.</p>
      )}
      <ul class="takeovers">
        {shown.map((one) => (
          <TakeoverItem key={`${one.node} ${one.endedWallMs}`} takeover={one} />
        ))}
      </ul>
      {found.length > shown.length && (
        <button type="button" onClick={() => setIsWhole(true)}>
          Show all {found.length} takeovers
        </button>
      )}
      {older.length > 0 && (
        <p class="muted">
          {list(older)} {older.length === 1 ? 'runs' : 'run'} an older version, which does not
          report takeovers.
        </p>
      )}
    </section>
  );
}
