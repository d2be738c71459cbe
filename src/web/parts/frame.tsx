/** What surrounds every page: navigation, search, warnings about old data, and running orders. */
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { allServers, answeredBy, moduleNames, names, silentSinceMs } from '../lib/live.ts';
import { listenToKeys, shortcuts } from '../lib/keys.ts';
import { link, place } from '../lib/route.ts';
import { logOut, may, session } from '../lib/session.ts';
import { toneOfModule } from '../tones.ts';
import { verdictOf } from '../words.ts';
import { clusterFaults } from './alerts.tsx';
import { Dialog } from './dialog.tsx';
import { Menu } from './menu.tsx';
import { Operations } from './operations.tsx';
import { OtherServers } from './others.tsx';
import { Search } from './search.tsx';
import { Mark } from './state.tsx';
import { Since } from './time.tsx';

interface Entry {
  readonly label: string;
  readonly parts: readonly string[];
  readonly count?: number;
}

function NavLink({ label, parts, count = 0 }: Entry) {
  const own = link(...parts);
  const isHere = link(...place.value.parts.slice(0, Math.max(parts.length, 1))) === own;
  return (
    <a href={own} aria-current={isHere ? 'page' : undefined}>
      {label}
      {count > 0 && <span class="count">{count}</span>}
    </a>
  );
}

function ModuleLinks() {
  const servers = allServers();
  if (moduleNames.value.length === 0) return null;
  return (
    <nav aria-label="Modules" class="modules">
      <h2>Modules</h2>
      {moduleNames.value.map((name) => {
        const verdict = verdictOf(name, servers);
        const isHere = place.value.parts[0] === 'modules' && place.value.parts[1] === name;
        return (
          <a
            key={name}
            href={link('modules', name)}
            aria-current={isHere ? 'page' : undefined}
            title={`${name} ${verdict.text}`}
          >
            <Mark tone={toneOfModule(verdict, servers)} label={verdict.health} />
            <span class="name">{name}</span>
          </a>
        );
      })}
    </nav>
  );
}

/** Shown when the picture is old, because the server of this page is silent. */
function Silence() {
  const from = silentSinceMs.value;
  const isLate = useSignal(false);
  useEffect(() => {
    isLate.value = false;
    if (from === null) return undefined;
    const timer = setTimeout(() => {
      isLate.value = true;
    }, 3000);
    return () => clearTimeout(timer);
  }, [from]);
  if (from === null) return null;
  return (
    <div class="silence" role="status">
      <Mark tone="moving" />
      <span>
        {answeredBy.value ?? 'The server'} does not answer. What you see is <Since from={from} />{' '}
        old.
        {isLate.value && <OtherServers />}
      </span>
    </div>
  );
}

export function Frame({ children }: { readonly children: ComponentChildren }) {
  const dialog = useSignal<'search' | 'help' | null>(null);
  const menu = useRef<HTMLDetailsElement>(null);
  // The shortcuts work as soon as the page is shown.
  useLayoutEffect(
    () =>
      listenToKeys({
        '/': () => {
          dialog.value = 'search';
        },
        '?': () => {
          dialog.value = 'help';
        },
      }),
    [],
  );
  useLayoutEffect(() => {
    // On a narrow screen, the navigation covers the page that was chosen from it.
    if (menu.current !== null) menu.current.open = false;
  }, [place.value]);
  const close = (): void => {
    dialog.value = null;
  };
  const alerts = clusterFaults().length;
  const navigation = (
    <>
      <nav aria-label="Pages">
        <NavLink label="Overview" parts={[]} />
        <NavLink label="Alerts" parts={['alerts']} count={alerts} />
        <NavLink label="Activity" parts={['activity']} />
        <NavLink label="Cluster" parts={['cluster']} />
        <NavLink label="Detection" parts={['detection']} />
        {may('admin') && <NavLink label="People" parts={['people']} />}
        <a href="manual/" target="_blank" rel="noopener">
          Manual
        </a>
      </nav>
      <ModuleLinks />
    </>
  );
  return (
    <>
      <a class="skip" href="#content" onClick={skip}>
        Skip to the content
      </a>
      <header class="top">
        <a class="brand" href="#/">
          <Logo /> Holdfast
        </a>
        <button type="button" class="find" onClick={() => (dialog.value = 'search')}>
          <span>Search</span> <kbd>/</kbd>
        </button>
        <Account onHelp={() => (dialog.value = 'help')} />
      </header>
      <div class="body">
        <aside class="side">{navigation}</aside>
        <details class="narrow-menu" ref={menu}>
          <summary>Menu</summary>
          {navigation}
        </details>
        <main id="content" class={silentSinceMs.value === null ? '' : 'old'} tabIndex={-1}>
          <Silence />
          {children}
        </main>
      </div>
      <Operations />
      {dialog.value === 'search' && <Search onClose={close} />}
      {dialog.value === 'help' && (
        <Dialog title="Keyboard" onClose={close}>
          <dl class="keys">
            {shortcuts.map(([keys, text]) => (
              <div key={keys}>
                <dt>
                  {keys.split(' ').map((one) => (one === '' ? ' ' : <kbd key={one}>{one}</kbd>))}
                </dt>
                <dd>{text}</dd>
              </div>
            ))}
          </dl>
          <div class="buttons">
            <button type="button" autofocus onClick={close}>
              Close
            </button>
          </div>
        </Dialog>
      )}
    </>
  );
}

/** The fragment of the address is the place, so an ordinary link to an element would leave it. */
function skip(event: Event): void {
  event.preventDefault();
  document.getElementById('content')?.focus();
}

export function Logo() {
  return (
    <svg class="logo" viewBox="0 0 32 32" aria-hidden="true">
      <rect width="32" height="32" rx="8" />
      <path d="M9 8v16M23 8v16M9 16h14" />
      <circle cx="16" cy="16" r="3.6" />
    </svg>
  );
}

function Account({ onHelp }: { readonly onHelp: () => void }) {
  const { person = '', role = 'monitor', node = '', version = '' } = session.value ?? {};
  const [isFailed, setFailed] = useState(false);
  return (
    <Menu class="account" title={person} label={`Account of ${person}`}>
      <div>
        <p>
          <b>{person}</b>
          <br />
          <span class="muted">Role: {role}</span>
        </p>
        <p class="muted">
          Holdfast {version}, shown by {answeredBy.value ?? node}
          {names.value.length > 1 ? ` of ${names.value.length} servers` : ''}
        </p>
        <ul>
          <li>
            <a href={link('account')}>Change the password</a>
          </li>
          <li>
            <a href={link('wall')}>Wall display</a>
          </li>
          <li>
            <button type="button" onClick={onHelp}>
              Keyboard shortcuts
            </button>
          </li>
          <li>
            <button type="button" onClick={() => void logOut().catch(() => setFailed(true))}>
              Log out
            </button>
            {isFailed && <p role="alert">The server has not confirmed the logout.</p>}
          </li>
        </ul>
      </div>
    </Menu>
  );
}
