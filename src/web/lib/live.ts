/**
 * The states of all servers, as they change. A part of the page that reads one module of one server is drawn
 * again only if exactly that has changed, which matters with 64 servers of 32 modules each.
 */
import { computed, type ReadonlySignal, signal } from '@preact/signals';
import type {
  ModuleSummary,
  Overview,
  ServerSummary,
  ServerView,
} from '../../contract/answers/overview.ts';
import { follow } from './stream.ts';

/** A server, with the moment of this browser at which its summary was true. */
export interface Server extends ServerView {
  readonly trueAtMs: number | null;
}

const servers = new Map<string, ReturnType<typeof signal<Server>>>();
/** The names of all servers, in the order of cluster.xml. */
export const names = signal<readonly string[]>([]);
/** Null until the first overview has arrived. */
export const answeredBy = signal<string | null>(null);
/** Since when the server that shows this page is silent, or null if it speaks. */
export const silentSinceMs = signal<number | null>(null);

export function server(name: string): Server | null {
  return servers.get(name)?.value ?? null;
}

/** Reads all servers; a part that calls this is drawn again with each of them. */
export function allServers(): readonly Server[] {
  return names.value.flatMap((name) => server(name) ?? []);
}

/** Returns the names of the servers that answer. */
export const answering = (): readonly string[] =>
  names.value.filter((node) => !isSilent(node).value);

const cells = new Map<string, ReadonlySignal<ModuleSummary | null>>();

/** Returns a signal for one module on one server; null if the server does not have it. */
export function cell(module: string, node: string): ReadonlySignal<ModuleSummary | null> {
  const key = JSON.stringify([module, node]);
  const known = cells.get(key);
  if (known !== undefined) return known;
  const own = computed(
    () => server(node)?.summary?.modules.find(({ name }) => name === module) ?? null,
  );
  cells.set(key, own);
  return own;
}

const silences = new Map<string, ReadonlySignal<boolean>>();

/** Returns a signal for whether a server is silent, which changes less often than the server itself. */
export function isSilent(node: string): ReadonlySignal<boolean> {
  const known = silences.get(node);
  if (known !== undefined) return known;
  const own = computed(() => (server(node)?.error ?? null) !== null);
  silences.set(node, own);
  return own;
}

/** The names of all modules. */
export const moduleNames = computed(() => {
  const all = allServers().flatMap(({ summary }) => summary?.modules.map(({ name }) => name) ?? []);
  return [...new Set(all)].sort((a, b) => a.localeCompare(b));
});

/** Keeps every module that has not changed, so that nothing that shows it is drawn again. */
function merged(former: ServerSummary | null, next: ServerSummary | null): ServerSummary | null {
  if (former === null || next === null) return next;
  const before = new Map(former.modules.map((module) => [module.name, module]));
  const modules = next.modules.map((module) => {
    const old = before.get(module.name);
    return old !== undefined && JSON.stringify(old) === JSON.stringify(module) ? old : module;
  });
  return { ...next, modules };
}

export function takeServer(view: ServerView): void {
  const known = servers.get(view.node);
  const former = known?.value ?? null;
  // The server that answers this page may have changed, and know less than the page does.
  const isForgotten = view.summary === null && former !== null;
  // While a server is silent, this moment does not change; computing it again would make it flicker.
  const isStill = view.error !== null && former !== null && former.error !== null;
  const trueAtMs =
    isForgotten || (isStill && former.trueAtMs !== null)
      ? former.trueAtMs
      : view.ageMs === null
        ? null
        : performance.now() - view.ageMs;
  const summary = isForgotten ? former.summary : merged(former?.summary ?? null, view.summary);
  const next = { ...view, summary, trueAtMs };
  if (known === undefined) servers.set(view.node, signal<Server>(next));
  else known.value = next;
}

export function takeOverview(overview: Overview): void {
  for (const view of overview.servers) takeServer(view);
  const now = overview.servers.map(({ node }) => node);
  if (JSON.stringify(now) !== JSON.stringify(names.value)) names.value = now;
  answeredBy.value = overview.node;
}

/** How long a hidden page keeps its connection. Browsers open only six to one host. */
const hiddenMs = 30_000;

/** Follows the cluster until the returned function is called. */
export function watchCluster(): () => void {
  let reading: AbortController | null = null;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const begin = (): void => {
    if (reading !== null) return;
    const current = new AbortController();
    reading = current;
    const listener = { onEvent, onLive };
    void follow('api/v1/cluster/overview/stream', listener, current.signal).finally(() => {
      if (reading === current) reading = null;
    });
  };
  const end = (): void => {
    reading?.abort();
    reading = null;
  };
  const onVisibility = (): void => {
    clearTimeout(timer);
    if (document.hidden) timer = setTimeout(end, hiddenMs);
    else begin();
  };
  document.addEventListener('visibilitychange', onVisibility);
  // A tab that was opened in the background must not use up a connection.
  if (!document.hidden) begin();
  return () => {
    document.removeEventListener('visibilitychange', onVisibility);
    clearTimeout(timer);
    end();
  };
}

/** When the server was last heard. Unlike `performance.now()`, this also counts while a laptop sleeps. */
let heardWallMs = Date.now();

function onLive(isLive: boolean): void {
  if (isLive) {
    heardWallMs = Date.now();
    silentSinceMs.value = null;
  } else silentSinceMs.value ??= performance.now() - (Date.now() - heardWallMs);
}

function onEvent(kind: string, data: string): void {
  if (kind === 'overview') takeOverview(JSON.parse(data) as Overview);
  else if (kind === 'server') takeServer(JSON.parse(data) as ServerView);
}
