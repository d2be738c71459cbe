/** Chooses between login, invitation and the console, and loads the page for each place. */
import type { ComponentType } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { names, watchCluster } from './lib/live.ts';
import { place } from './lib/route.ts';
import { session } from './lib/session.ts';
import { Notice } from './parts/notice.tsx';
import { Frame } from './parts/frame.tsx';
import { learnOthers } from './parts/others.tsx';
import { Invitation } from './pages/invitation.tsx';
import { Login } from './pages/login.tsx';
import { ModulePage } from './pages/module.tsx';
import { Overview } from './pages/overview.tsx';

type Page = ComponentType<{ readonly parts: readonly string[] }>;

/** Pages that are loaded when somebody first opens them. */
const later: Readonly<Record<string, () => Promise<Page>>> = {
  account: async () => (await import('./pages/account.tsx')).Account,
  alerts: async () => (await import('./pages/alerts.tsx')).Alerts,
  cluster: async () => (await import('./pages/cluster.tsx')).Cluster,
  detection: async () => (await import('./pages/detection.tsx')).Detection,
  people: async () => (await import('./pages/people.tsx')).People,
  'server-log': async () => (await import('./pages/server-log.tsx')).ServerLog,
  servers: async () => (await import('./pages/server.tsx')).ServerPage,
  wall: async () => (await import('./pages/wall.tsx')).Wall,
  activity: async () => (await import('./pages/activity.tsx')).Activity,
  'module-state': async () => (await import('./pages/module-state.tsx')).ModuleState,
  'module-backups': async () => (await import('./pages/backups.tsx')).Backups,
  'module-charts': async () => (await import('./pages/charts.tsx')).Charts,
  'module-log': async () => (await import('./pages/log.tsx')).ModuleLog,
  'module-timeline': async () => (await import('./pages/timeline.tsx')).Timeline,
  'module-config': async () => (await import('./pages/config.tsx')).Configuration,
  new: async () => (await import('./pages/new.tsx')).NewModule,
};

const loaded = new Map<string, Page>();

function Later({ name, parts }: { readonly name: string; readonly parts: readonly string[] }) {
  const [state, setState] = useState<{ readonly page: Page | null; readonly failed: boolean }>({
    page: null,
    failed: false,
  });
  const known = loaded.get(name);
  useEffect(() => {
    const load = later[name];
    if (known !== undefined || load === undefined) return;
    setState({ page: null, failed: false });
    load().then(
      (page) => {
        loaded.set(name, page);
        setState({ page, failed: false });
      },
      // After an update, the files of the former version are gone.
      () => setState({ page: null, failed: true }),
    );
  }, [name, known]);
  const Found = known ?? state.page;
  if (Found !== null) return <Found parts={parts} />;
  if (!state.failed) return <p class="muted loading">Loading …</p>;
  return (
    <Notice>
      <p>This page could not be loaded.</p>
      <p>
        <button type="button" onClick={() => location.reload()}>
          Reload
        </button>
      </p>
    </Notice>
  );
}

function Place() {
  const { parts } = place.value;
  const [first = '', second = '', third = ''] = parts;
  if (first === '') return <Overview />;
  if (first === 'modules' && second !== '') {
    const tab = later[`module-${third}`] === undefined ? 'module-state' : `module-${third}`;
    return (
      // Without a key, the state of one module's page would be taken over by the page of the next one.
      <ModulePage key={second} name={second} tab={third}>
        <Later key={tab} name={tab} parts={parts} />
      </ModulePage>
    );
  }
  const key = first === 'servers' ? second : first;
  if (first === 'servers' && third === 'log') {
    return <Later key={key} name="server-log" parts={parts} />;
  }
  if (later[first] !== undefined) return <Later key={key} name={first} parts={parts} />;
  return (
    <>
      <h1 tabIndex={-1}>There is no such page</h1>
      <p>
        <a href="#/">Go to the overview</a>
      </p>
    </>
  );
}

function Console() {
  useEffect(watchCluster, []);
  const servers = names.value;
  useEffect(() => {
    // If this fails, the page does without the links until the next change.
    if (servers.length > 1) void learnOthers().catch(() => undefined);
  }, [servers]);
  return (
    <Frame>
      {servers.length === 0 ? <p class="muted loading">Asking the servers …</p> : <Place />}
    </Frame>
  );
}

export function App() {
  const invited = /^#invite=([\w-]+)$/.exec(location.hash)?.[1];
  // Read so that the page changes when somebody follows an invitation in an open tab.
  void place.value;
  if (invited !== undefined) return <Invitation secret={invited} />;
  if (session.value === undefined) return <p class="muted loading">Connecting …</p>;
  return session.value === null ? <Login /> : <Console />;
}
