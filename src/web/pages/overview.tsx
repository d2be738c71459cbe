/** Every module on every server, with the answer to "is everything all right?" on top. */
import type { ReadonlySignal } from '@preact/signals';
import type { ModuleSummary } from '../../contract/answers/overview.ts';
import {
  allServers,
  cell,
  isSilent,
  moduleNames,
  names,
  server,
  type Server,
} from '../lib/live.ts';
import { link } from '../lib/route.ts';
import { may } from '../lib/session.ts';
import { plural } from '../lib/text.ts';
import { AlertList, alertsOf } from '../parts/alerts.tsx';
import { Evacuate } from '../parts/evacuate.tsx';
import { marked } from '../parts/notice.tsx';
import { ProtectionTable } from '../parts/protection-table.tsx';
import { Running } from '../parts/running.tsx';
import { Mark, toneOf, toneOfHealth } from '../parts/state.tsx';
import { Since } from '../parts/time.tsx';
import { headline, meaning, readinessWords } from '../words.ts';

/** With more servers, a cell shows less, so that a row still fits on a screen. */
function densityOf(count: number): 'full' | 'short' | 'dots' {
  return count <= 4 ? 'full' : count <= 12 ? 'short' : 'dots';
}

export function Overview() {
  if (names.value.length === 0) return <p class="muted loading">Asking the servers …</p>;
  return (
    <>
      <Headline />
      <Alerts />
      <Running />
      <Modules />
      <ProtectionTable />
      <Servers />
    </>
  );
}

function Headline() {
  const servers = allServers();
  const { health, title, more } = headline(moduleNames.value, servers);
  return (
    <header class={`headline ${toneOfHealth(health)}`}>
      <Mark tone={toneOfHealth(health)} />
      <div>
        <h1 tabIndex={-1}>{title}</h1>
        <ul>
          {more.slice(0, 5).map(({ module, text }) => (
            <li key={module}>
              {module === '' ? null : <a href={link('modules', module)}>{module}</a>} {marked(text)}
            </li>
          ))}
          {more.length > 5 && <li class="muted">and {plural(more.length - 5, 'more module')}</li>}
        </ul>
      </div>
    </header>
  );
}

const mostAlerts = 5;

function Alerts() {
  const alerts = alertsOf(allServers());
  if (alerts.length === 0) return null;
  return (
    <section aria-labelledby="alerts">
      <h2 id="alerts">Alerts</h2>
      <AlertList alerts={alerts.slice(0, mostAlerts)} />
      {alerts.length > mostAlerts && (
        <p>
          <a href={link('alerts')}>All {alerts.length} alerts</a>
        </p>
      )}
    </section>
  );
}

function Modules() {
  const modules = moduleNames.value;
  const density = densityOf(names.value.length);
  return (
    <section aria-labelledby="modules">
      <div class="section-head">
        <h2 id="modules">Modules</h2>
        {modules.length > 0 && may('admin') && (
          <a class="button" href={link('new')}>
            Add a module
          </a>
        )}
      </div>
      {modules.length === 0 ? (
        <div class="empty">
          <p>
            A module is an application that Holdfast keeps running: a database with a copy on two
            servers, or a web server on all of them.
          </p>
          {may('admin') ? (
            <a class="button primary" href={link('new')}>
              Add a module
            </a>
          ) : (
            <p class="muted">Somebody with the role admin can add one.</p>
          )}
        </div>
      ) : (
        <div class="scroll" tabIndex={-1}>
          <table class={`matrix ${density}`}>
            <thead>
              <tr>
                <th scope="col">Module</th>
                {names.value.map((node) => (
                  <HeadCell key={node} node={node} />
                ))}
              </tr>
            </thead>
            <tbody>
              {modules.map((name) => (
                <Row key={name} name={name} isFull={density === 'full'} />
              ))}
            </tbody>
          </table>
        </div>
      )}
    </section>
  );
}

function HeadCell({ node }: { readonly node: string }) {
  const isAway = isSilent(node).value;
  return (
    <th scope="col" class={isAway ? 'silent' : ''}>
      <span>
        {node}
        {isAway && <small> silent</small>}
      </span>
    </th>
  );
}

function Row({ name, isFull }: { readonly name: string; readonly isFull: boolean }) {
  return (
    <tr>
      <th scope="row">
        <a href={link('modules', name)} data-row>
          {name}
        </a>
      </th>
      {names.value.map((node) => (
        <Cell key={node} node={node} name={name} module={cell(name, node)} isFull={isFull} />
      ))}
    </tr>
  );
}

function Cell({
  node,
  name,
  module,
  isFull,
}: {
  readonly node: string;
  readonly name: string;
  readonly module: ReadonlySignal<ModuleSummary | null>;
  readonly isFull: boolean;
}) {
  const state = module.value;
  if (state === null) {
    const isUnknown = isSilent(node).value && server(node)?.summary === null;
    return (
      <td class={isUnknown ? 'none old' : 'none'}>
        {isUnknown ? 'unknown' : <span aria-label="not installed">–</span>}
      </td>
    );
  }
  // What a silent server said last may be wrong by now, and must not look like its state.
  const isOld = isSilent(node).value;
  const tone = isOld ? 'idle' : toneOf(state);
  const word = isOld ? 'unknown' : readinessWords[state.readiness];
  const shown = isOld
    ? `Last known: ${state.state}`
    : state.maintenance === null
      ? meaning(state)
      : 'In maintenance';
  const text = `${name} on ${node}: ${isOld ? '' : `${state.state}, `}${word}. ${shown}`;
  return (
    <td title={isFull ? undefined : text} class={isOld ? 'old' : undefined}>
      <a href={link('modules', name)} tabIndex={-1} aria-label={isFull ? undefined : text}>
        <span class="where">{node}</span>
        <Mark tone={tone} label={word} />
        <span class="word">{isOld ? 'SILENT' : state.state}</span>
        <span class="meaning">{shown}</span>
      </a>
    </td>
  );
}

function Servers() {
  return (
    <section aria-labelledby="servers">
      <h2 id="servers">Servers</h2>
      <ul class="servers">
        {names.value.map((node) => (
          <ServerCard key={node} node={node} />
        ))}
      </ul>
    </section>
  );
}

/** Returns the networks on which a server hears all others, and those on which it does not. */
function networksOf({
  summary,
}: Server): readonly { readonly name: string; readonly lost: readonly string[] }[] {
  const lost = new Map<string, string[]>();
  for (const { node, lans } of summary?.peers ?? []) {
    for (const { name, up } of lans) {
      const list = lost.get(name) ?? [];
      lost.set(name, up ? list : [...list, node]);
    }
  }
  return [...lost].map(([name, nodes]) => ({ name, lost: nodes }));
}

function ServerCard({ node }: { readonly node: string }) {
  const state = server(node);
  if (state === null) return null;
  const { error, summary, trueAtMs } = state;
  const modules = summary?.modules ?? [];
  const bad = modules.filter(
    ({ state: now, readiness }) => readiness === 'NotReady' && now !== 'STOP',
  ).length;
  return (
    <li class={error === null ? '' : 'silent'}>
      <a href={link('servers', node)} data-row>
        <Mark
          tone={error === null ? 'good' : 'bad'}
          label={error === null ? 'answers' : 'silent'}
        />
        <b>{node}</b>
      </a>
      <p class="muted">
        {error !== null ? (
          trueAtMs === null ? (
            'Has not answered yet'
          ) : (
            <>
              Last report <Since from={trueAtMs} /> ago
            </>
          )
        ) : (
          <>
            {plural(modules.length, 'module')}
            {bad > 0 && `, ${bad} not working`} ·{' '}
            {summary?.outdated === undefined
              ? `version ${summary?.version}`
              : `runs ${summary.outdated.runs}, installed ${summary.outdated.installed}`}
          </>
        )}
      </p>
      {error === null && (
        <p class="networks">
          {networksOf(state).map(({ name, lost }) => (
            <span
              key={name}
              class={lost.length === 0 ? '' : 'lost'}
              title={
                lost.length === 0
                  ? 'All other servers are heard here'
                  : `Not heard here: ${lost.join(', ')}`
              }
            >
              {name}
              {lost.length > 0 &&
                ` without ${lost.length === 1 ? lost[0] : `${lost.length} servers`}`}
            </span>
          ))}
        </p>
      )}
      {error === null && names.value.length > 1 && <Evacuate node={node} />}
    </li>
  );
}
