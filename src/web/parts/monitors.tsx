/** The monitors of a module on one server, each with its last results. */
import { useEffect, useState } from 'preact/hooks';
import type { EventRecord, ModuleStatus } from '../../contract/agent.ts';
import { call, on } from '../lib/api.ts';
import { plain } from '../lib/plain.ts';
import { marked, upper } from './notice.tsx';
import { Mark, type Tone } from './state.tsx';
import { Time } from './time.tsx';

const states: Readonly<Record<string, readonly [Tone, string]>> = {
  up: ['good', 'succeeds'],
  down: ['bad', 'fails'],
  answered: ['good', 'succeeds'],
  failed: ['bad', 'fails'],
};
const eventsMax = 500;

export function Monitors({
  status: { name: module, resources, float, protection },
  node,
}: {
  readonly status: ModuleStatus;
  readonly node: string;
}) {
  const [events, setEvents] = useState<readonly EventRecord[]>([]);
  const results = JSON.stringify(resources);
  useEffect(() => {
    if (results === '{}') return undefined;
    const stop = new AbortController();
    const query = new URLSearchParams({ module, limit: `${eventsMax}` });
    // The states are useful without their history.
    call<EventRecord[]>(on(node, `/events?${query}`), { signal: stop.signal }).then(
      setEvents,
      () => {},
    );
    return () => stop.abort();
  }, [module, node, results]);
  const all = [
    ...Object.entries(resources).map(([name, state]) => {
      const own = events.filter(({ kind, data }) => kind === 'check' && data['resource'] === name);
      const last = own.at(-1)?.data['state'] === state ? own.at(-1) : undefined;
      const failed = own.findLast(({ data }) => data['state'] === 'down');
      const reason = last?.data['reason'];
      const why = state === 'down' && typeof reason === 'string' ? reason : '';
      return { name, state, why, last, failed: state === 'down' ? undefined : failed };
    }),
    ...(float?.tracks ?? []).map(({ name, state, weight, why }) => ({
      name: `Track ${name}${weight === 0 ? '' : ` (weight ${weight})`}`,
      ...{ state, why, last: undefined, failed: undefined },
    })),
    // The risks tell why a probe fails.
    ...(protection?.probes ?? [])
      .filter((probe) => probe.node === node)
      .map(({ addr, state }) => ({
        name: `Path probe of ${addr}`,
        ...{ state, why: '', last: undefined, failed: undefined },
      })),
  ];
  if (all.length === 0) return null;
  return (
    <div class="monitors">
      <h3>Monitors</h3>
      <ul aria-label={`Monitors on ${node}`}>
        {all.map(({ name, state, why, last, failed }) => {
          const [tone, word] = states[state] ?? ['idle', 'has no result'];
          return (
            <li key={name}>
              <Mark tone={tone} />
              <div>
                <b>{name}</b> {word}{' '}
                {last && (
                  <span class="muted">
                    since <Time at={last.wallMs} />
                  </span>
                )}
                {name.endsWith('.ready') && <p class="muted">Whether the application answers</p>}
                {why !== '' && <p>{marked(upper(plain(why)))}</p>}
                {failed && (
                  <p class="muted">
                    Last failure at <Time at={failed.wallMs} />:{' '}
                    {plain(String(failed.data['reason']))}
                  </p>
                )}
              </div>
            </li>
          );
        })}
      </ul>
    </div>
  );
}
