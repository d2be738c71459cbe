/** Every module on every server, with the answer to "is everything all right?" on top. */
import type { ReadonlySignal } from '@preact/signals';
import type { Usage } from '../../api/history-answers.ts';
import type { AlertList as Delivery } from '../../contract/alert-delivery.ts';
import type { ModuleSummary } from '../../contract/answers/overview.ts';
import { usePolled } from '../lib/delivery.ts';
import {
  allServers,
  answering,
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
import { clusterFaults, concerns, FirstAlerts, mostAlerts } from '../parts/alerts.tsx';
import { Evacuate } from '../parts/evacuate.tsx';
import { marked } from '../parts/notice.tsx';
import { ProtectionTable } from '../parts/protection-table.tsx';
import { Running } from '../parts/running.tsx';
import { Mark } from '../parts/state.tsx';
import { Since } from '../parts/time.tsx';
import { Untold } from '../parts/untold.tsx';
import { loadOf, Space } from '../parts/usage.tsx';
import { isFault, standingOf, toneOfServer, wholeOf } from '../tones.ts';
import { headline, readinessWords, stateWord } from '../words.ts';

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
      <Unheard />
      <ProtectionTable />
      <Servers />
    </>
  );
}

function Headline() {
  const servers = allServers();
  const verdict = headline(moduleNames.value, servers);
  // An incident names the cause, whereas these lines could name a mere consequence before it.
  const shown = clusterFaults().slice(0, mostAlerts);
  const more = verdict.more.filter(
    ({ module, health }) => health === 'down' || !shown.some((fault) => concerns(fault, module)),
  );
  const { tone, text: title } = wholeOf(verdict, servers);
  return (
    <header class={`headline ${tone}`}>
      <Mark tone={tone} />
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

/** The overview is open all day, so it asks only a few servers for what the stream does not carry. */
const polledMax = 12;

function Unheard() {
  const { answers } = usePolled<Delivery>('/alerts', 0, answering().slice(0, polledMax));
  if (moduleNames.value.length === 0) return null;
  return (
    <Untold lists={answers}>
      <a href={link('alerts')}>Set up alerts</a>
    </Untold>
  );
}

function Alerts() {
  const alerts = clusterFaults();
  if (alerts.length === 0) return null;
  return (
    <section aria-labelledby="alerts">
      <h2 id="alerts">Alerts</h2>
      <FirstAlerts alerts={alerts} />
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
  const view = server(node);
  if (state === null || view === null) {
    const isUnknown = isSilent(node).value && view?.summary === null;
    return (
      <td class={isUnknown ? 'none old' : 'none'}>
        {isUnknown ? 'unknown' : <span aria-label="not installed">–</span>}
      </td>
    );
  }
  // What a silent server said last may be wrong by now, and must not look like its state.
  const isOld = isSilent(node).value;
  const { tone, text: shown } = isOld
    ? ({ tone: 'idle', text: `Last known: ${state.state}` } as const)
    : standingOf(state, view);
  const word = isOld ? 'unknown' : readinessWords[state.readiness];
  const text = `${name} on ${node}: ${isOld ? '' : `${state.state}, `}${word}. ${shown}`;
  return (
    <td title={isFull ? undefined : text} class={isOld ? 'old' : undefined}>
      <a href={link('modules', name)} tabIndex={-1} aria-label={isFull ? undefined : text}>
        <span class="where">{node}</span>
        <Mark tone={tone} label={tone === 'warn' ? 'needs attention' : word} />
        <span class="word">{isOld ? 'SILENT' : isFull ? stateWord(state) : state.state}</span>
        <span class="meaning">{shown}</span>
      </a>
    </td>
  );
}

function Servers() {
  const nodes = names.value.length > polledMax ? [] : answering();
  const { answers } = usePolled<Usage>('/usage', 0, nodes);
  return (
    <section aria-labelledby="servers">
      <h2 id="servers">Servers</h2>
      <ul class="servers">
        {names.value.map((node) => (
          <ServerCard key={node} node={node} usage={answers.get(node)} />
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

function ServerCard({ node, usage }: { readonly node: string; readonly usage: Usage | undefined }) {
  const state = server(node);
  if (state === null) return null;
  const { error, summary, trueAtMs } = state;
  const modules = summary?.modules ?? [];
  const bad = modules.filter((module) => isFault(standingOf(module, state).tone)).length;
  const tone = toneOfServer(state);
  const [fullest] = (usage?.disks ?? []).toSorted(
    (a, b) => b.usedBytes * a.freeBytes - a.usedBytes * b.freeBytes,
  );
  return (
    <li class={error === null ? '' : 'silent'}>
      <a href={link('servers', node)} data-row>
        <Mark
          tone={tone}
          label={error !== null ? 'silent' : isFault(tone) ? 'needs attention' : 'answers'}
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
            {bad > 0 && `, ${bad} in trouble`} ·{' '}
            {summary?.outdated === undefined
              ? `version ${summary?.version}`
              : `runs ${summary.outdated.runs}, installed ${summary.outdated.installed}`}
          </>
        )}
      </p>
      {error === null && usage !== undefined && (
        <div class="usage muted">
          <p>{loadOf(usage)}</p>
          {fullest && (
            <p>
              Fullest disk: {fullest.dir} <Space disk={fullest} />
            </p>
          )}
        </div>
      )}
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
