/** One module: what it does on each server, why, and what can be ordered. */
import { useEffect, useState } from 'preact/hooks';
import type { Usage } from '../../api/history-answers.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import { factsOf } from '../facts.ts';
import { call, ofModule } from '../lib/api.ts';
import { usePolled } from '../lib/delivery.ts';
import { allServers, cell, names, server } from '../lib/live.ts';
import { plain } from '../lib/plain.ts';
import { link } from '../lib/route.ts';
import { Drills } from '../parts/drills.tsx';
import { Files } from '../parts/files.tsx';
import { useLastMove } from '../parts/last-move.tsx';
import { Monitors } from '../parts/monitors.tsx';
import { marked, upper } from '../parts/notice.tsx';
import { Orders } from '../parts/order.tsx';
import { Risks } from '../parts/risks.tsx';
import { Running } from '../parts/running.tsx';
import { Mark } from '../parts/state.tsx';
import { Since, Time } from '../parts/time.tsx';
import { Space } from '../parts/usage.tsx';
import { standingOf } from '../tones.ts';
import { copiesOf, readinessWords } from '../words.ts';

export function ModuleState({ parts: [, name = ''] }: { readonly parts: readonly string[] }) {
  const having = names.value.filter((node) => cell(name, node).value !== null);
  return (
    <>
      <LastMove name={name} />
      <div class="sides">
        {having.map((node) => (
          <Side key={node} name={name} node={node} />
        ))}
      </div>
      <Running module={name} />
      <Risks name={name} />
      <Drills name={name} />
      <Files key={name} name={name} />
    </>
  );
}

function LastMove({ name }: { readonly name: string }) {
  const copies = copiesOf(name, allServers());
  const move = useLastMove(name, copies);
  // A farm shifts its clients all the time, and only the loss of a server is recorded.
  if (!move && !copies.some(({ mode, float }) => mode === 'mirror' || float)) return null;
  return (
    <p class="last-move">
      <b>Last move: </b>
      {move ? (
        <>
          <a href={link('modules', name, 'timeline')}>
            <Time at={move.wallMs} />
          </a>
          . {marked(upper(plain(move.text)))}
        </>
      ) : (
        <span class="muted">{move === null ? 'none is known.' : '…'}</span>
      )}
    </p>
  );
}

/** The module on one server. */
function Side({ name, node }: { readonly name: string; readonly node: string }) {
  const module = cell(name, node).value;
  const state = server(node);
  if (module === null || state === null) return null;
  const { error, trueAtMs } = state;
  const { readiness, sinceWallMs, why, maintenance } = module;
  const { tone, text } = standingOf(module, state);
  return (
    <article
      class={`side-card ${error === null ? tone : 'silent'}`}
      aria-label={`${name} on ${node}`}
    >
      <header>
        <h2>
          <a href={link('servers', node)}>{node}</a>
        </h2>
        {error !== null && (
          <p class="silent-note">
            {trueAtMs === null ? (
              'Has not answered yet'
            ) : (
              <>
                Silent; this is <Since from={trueAtMs} /> old
              </>
            )}
          </p>
        )}
      </header>
      <p class="state">
        <Mark tone={error === null ? tone : 'idle'} />
        <b>{error === null ? module.state : `Last known: ${module.state}`}</b>
        {error === null && readiness !== 'Ready' && <span>{readinessWords[readiness]}</span>}
        {/* Floating addresses move without a change of the state. */}
        {error === null && sinceWallMs !== null && !(module.float && module.state === 'UP') && (
          <small class="muted">
            since <Time at={sinceWallMs} />
          </small>
        )}
      </p>
      {error === null && <p>{text}</p>}
      {error === null && maintenance !== null && (
        <p class="muted">
          In maintenance until <Time at={maintenance.untilWallMs} />: checks lead to no action.
          {maintenance.reason !== '' && ` ${upper(maintenance.reason)}`}
        </p>
      )}
      {error === null && why.length > 0 && (
        <ul class="why" aria-label="Reasons">
          {why.map((reason) => (
            <li key={reason}>{marked(upper(reason))}</li>
          ))}
        </ul>
      )}
      {error === null && <Orders module={module} node={node} />}
      {error === null && <Facts name={name} node={node} />}
    </article>
  );
}

const pollMs = 2000;

/** Figures that change all the time, and therefore are not part of the overview. */
function Facts({ name, node }: { readonly name: string; readonly node: string }) {
  const [status, setStatus] = useState<ModuleStatus | null | undefined>(undefined);
  useEffect(() => {
    const stop = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const read = async (): Promise<void> => {
      if (!document.hidden) {
        const path = ofModule(node, name);
        const fresh = await call<ModuleStatus>(path, { signal: stop.signal }).catch(() => null);
        // Old figures would look like the present ones.
        if (!stop.signal.aborted) setStatus(fresh);
      }
      if (!stop.signal.aborted) timer = setTimeout(() => void read(), pollMs);
    };
    void read();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [name, node]);
  const usage = usePolled<Usage>('/usage', 0, [node]).answers.get(node);
  if (status === undefined) return null;
  if (status === null) return <p class="muted">{node} does not give the details at present.</p>;
  const own = usage?.disks.filter(({ module }) => module === name) ?? [];
  const disks = own.length > 0 ? own : (usage?.disks.filter(({ module }) => module === null) ?? []);
  return (
    <>
      <Monitors status={status} node={node} />
      <dl class="facts">
        {disks.map((disk) => (
          <div key={disk.dir}>
            <dt>Space</dt>
            <dd>
              {disk.module === null ? 'System disk' : `Disk of ${disk.dir}`} <Space disk={disk} />
            </dd>
          </div>
        ))}
        {factsOf(status).map(([label, value]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
    </>
  );
}
