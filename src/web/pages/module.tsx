/** What all pages of a module share: its verdict and the tabs. */
import type { ComponentChildren } from 'preact';
import { allServers, cell, names } from '../lib/live.ts';
import { link } from '../lib/route.ts';
import { may } from '../lib/session.ts';
import { clusterFaults, concerns, FirstAlerts } from '../parts/alerts.tsx';
import { marked, upper } from '../parts/notice.tsx';
import { Mark } from '../parts/state.tsx';
import { toneOfModule } from '../tones.ts';
import { protectionOf, verdictOf, verdictWords } from '../words.ts';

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
  const judged = verdictOf(name, servers);
  const tone = toneOfModule(judged, servers);
  const faults = clusterFaults().filter((fault) => concerns(fault, name));
  // The first risk may be a mere consequence of an incident.
  const text = (faults.length > 0 ? judged.where : undefined) ?? judged.text;
  const verdict = protectionOf(name, servers)?.verdict;
  const { mode = '', float } = cell(name, having[0] ?? '').value ?? {};
  const kind = float ? 'floating address' : mode === 'light' ? 'watched' : mode;
  return (
    <>
      <header class={`headline ${tone}`}>
        <Mark tone={tone} />
        <div>
          <h1 tabIndex={-1}>{name}</h1>
          <p>
            {verdict !== undefined && <b>{verdictWords[verdict]}. </b>}
            {marked(upper(text))} <span class="muted">{upper(kind)}</span>
          </p>
        </div>
      </header>
      {faults.length > 0 && (
        <section aria-label={`Alerts of ${name}`}>
          <FirstAlerts alerts={faults} />
        </section>
      )}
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
      {children}
    </>
  );
}
