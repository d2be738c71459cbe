/** One module: what it does on each server, why, and what can be ordered. */
import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { ModuleStatus } from '../../contract/agent.ts';
import { factsOf } from '../facts.ts';
import { call, ofModule } from '../lib/api.ts';
import { allServers, cell, names, server } from '../lib/live.ts';
import { link } from '../lib/route.ts';
import { may } from '../lib/session.ts';
import { Drills } from '../parts/drills.tsx';
import { Files } from '../parts/files.tsx';
import { marked, upper } from '../parts/notice.tsx';
import { Orders } from '../parts/order.tsx';
import { Risks } from '../parts/risks.tsx';
import { Running } from '../parts/running.tsx';
import { Mark, toneOf, toneOfHealth } from '../parts/state.tsx';
import { Since, Time } from '../parts/time.tsx';
import { meaning, protectionOf, readinessWords, verdictOf, verdictWords } from '../words.ts';

const tabs: readonly (readonly [string, string])[] = [
  ['', 'State'],
  ['timeline', 'Timeline'],
  ['log', 'Log'],
  ['charts', 'Charts'],
  ['backups', 'Backups'],
  ['config', 'Configuration'],
];

export function ModulePage({
  name,
  tab,
  children,
}: {
  readonly name: string;
  readonly tab: string;
  readonly children: ComponentChildren;
}) {
  const servers = allServers();
  const having = names.value.filter((node) => cell(name, node).value !== null);
  if (names.value.length === 0) return <p class="muted loading">Asking the servers …</p>;
  if (having.length === 0) {
    return (
      <>
        <h1 tabIndex={-1}>{name}</h1>
        <p>No server has a module with this name.</p>
        <p>
          <a href="#/">Go to the overview</a>
        </p>
      </>
    );
  }
  const { health, text } = verdictOf(name, servers);
  const verdict = protectionOf(name, servers)?.verdict;
  const { mode = '', float } = cell(name, having[0] ?? '').value ?? {};
  const kind = float ? 'floating address' : mode === 'light' ? 'watched' : mode;
  return (
    <>
      <header class={`headline ${toneOfHealth(health)}`}>
        <Mark tone={toneOfHealth(health)} />
        <div>
          <h1 tabIndex={-1}>{name}</h1>
          <p>
            {verdict !== undefined && <b>{verdictWords[verdict]}. </b>}
            {marked(upper(text))} <span class="muted">{upper(kind)}</span>
          </p>
        </div>
      </header>
      <nav class="tabs" aria-label={`Pages of ${name}`}>
        {tabs
          .filter(([path]) => path !== 'config' || may('admin'))
          .filter(([path]) => path !== 'backups' || mode === 'mirror')
          .map(([path, label]) => (
            <a
              key={path}
              href={path === '' ? link('modules', name) : link('modules', name, path)}
              aria-current={tab === path ? 'page' : undefined}
            >
              {label}
            </a>
          ))}
      </nav>
      {children ?? (
        <>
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
      )}
    </>
  );
}

/** The module on one server. */
function Side({ name, node }: { readonly name: string; readonly node: string }) {
  const module = cell(name, node).value;
  const state = server(node);
  if (module === null || state === null) return null;
  const { error, trueAtMs } = state;
  const { readiness, sinceWallMs, why, maintenance } = module;
  return (
    <article
      class={`side-card ${error === null ? toneOf(module) : 'silent'}`}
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
        <Mark tone={error === null ? toneOf(module) : 'idle'} />
        <b>{error === null ? module.state : `Last known: ${module.state}`}</b>
        {error === null && <span>{readinessWords[readiness]}</span>}
      </p>
      {error === null && (
        <p>
          {meaning(module)} {/* Floating addresses move without a change of the state. */}
          {sinceWallMs !== null && !(module.float && module.state === 'UP') && (
            <span class="muted">
              since <Time at={sinceWallMs} />
            </span>
          )}
        </p>
      )}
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
  const [status, setStatus] = useState<ModuleStatus | null>(null);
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
  const facts = status === null ? [] : factsOf(status);
  if (facts.length === 0) return null;
  return (
    <dl class="facts">
      {facts.map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
