/**
 * Reduces the status of a server to what fits into the cells of a table. All of this is pure, so that the status of a
 * server with an older version can be reduced here as well.
 */
import { type EngineStatus, engineStatus } from '../../native/engine-status.ts';
import { diskOf } from '../../arbiter/static.ts';
import { bucketCount } from '../../core/farm/types.ts';
import type { ModuleStatus, NodeStatus } from '../../contract/agent.ts';
import type { Operation } from '../../contract/answers/operation.ts';
import type {
  FarmSummary,
  MirrorSummary,
  ModuleSummary,
  ServerSummary,
} from '../../contract/answers/overview.ts';
import { withCauses } from '../../messages/reason.ts';
import { reasonsOf } from '../../messages/legacy.ts';

/** Maximum number of reasons for the state of a module, and maximum length of each. */
const whyMax = 3;
const whyChars = 300;
const risksMax = 8;

/** Returns the summary of a server. `since` returns since when a module has had its state. */
export function summarise(
  status: NodeStatus,
  since: (module: string) => number | null,
  operations: readonly Operation[],
): ServerSummary {
  const { runs = '', installed = '', next = null } = status.release ?? {};
  return {
    version: status.version,
    ...(next === null ? {} : { outdated: { runs, installed } }),
    startedWallMs: status.startedWallMs,
    modules: status.modules.map((module) => moduleSummary(module, since(module.name))),
    alerts: status.alerts,
    ...(status.incidents === undefined ? {} : { incidents: status.incidents }),
    peers: status.peers.map(({ node, reach, lans, sameConfig }) => ({
      node,
      reach,
      lans,
      sameConfig,
    })),
    // The result is a complete status, which does not fit into a cell.
    operations: operations.map((operation) => ({ ...operation, result: null })),
    ...(status.operations?.length ? { running: status.operations } : {}),
  };
}

/**
 * Returns a text that is the same for two summaries if they differ only in what changes all the time: round-trip
 * times, remaining times, and ages in sentences.
 */
export function summaryKey(summary: ServerSummary): string {
  const text = JSON.stringify(summary, (name, value: unknown) =>
    name === 'rttUs' || name === 'leftMs' || name === 'untilWallMs' ? undefined : value,
  );
  return text.replace(/\d+(\.\d+)? (ms|s|min|h|days?) ago/g, 'ago');
}

function moduleSummary(module: ModuleStatus, sinceWallMs: number | null): ModuleSummary {
  const { name, mode, state, readiness, why, maintenance = null, protection } = module;
  const { activity, evacuated, farm, float, pair, backup, cards = [] } = module;
  const addrs = farm?.vips ?? pair?.vip?.addrs ?? cards.flatMap((card) => card.addrs);
  return {
    name,
    mode,
    state,
    readiness,
    sinceWallMs,
    why: why.slice(0, whyMax).map((text) => text.slice(0, whyChars)),
    codes: codesOf(module),
    maintenance,
    ...(activity && { activity }),
    ...(evacuated && { evacuated }),
    ...(addrs.length > 0 && { addrs }),
    farm: farmSummary(module),
    ...(float && { float: { role: float.role, ...(float.taken && { taken: float.taken }) } }),
    mirror: mirrorSummary(module),
    ...(backup && { backup }),
    ...(protection && {
      protection: { ...protection, risks: protection.risks.slice(0, risksMax) },
    }),
  };
}

function codesOf(module: Pick<ModuleStatus, 'why' | 'reasons'>): readonly string[] {
  return reasonsOf(module)
    .slice(0, whyMax)
    .flatMap(withCauses)
    .map(({ code }) => code);
}

/** Adds the codes that the summary of an older server lacks. */
export function withCodes(summary: ServerSummary): ServerSummary {
  const modules = summary.modules.map((one) => ({ ...one, codes: one.codes ?? codesOf(one) }));
  return { ...summary, modules };
}

function farmSummary({ farm }: ModuleStatus): FarmSummary | null {
  if (farm === null) return null;
  const { groups, serving, draining } = farm;
  const owned = groups.reduce((sum, { buckets }) => sum + buckets, 0);
  const share = groups.length === 0 ? 0 : owned / (groups.length * bucketCount);
  return { share, serving, draining };
}

function mirrorSummary({ mode, state, pair, replica }: ModuleStatus): MirrorSummary | null {
  if (mode !== 'mirror') return null;
  const isOnPeer = pair !== null && pair.arbiter.text === diskOf(pair.peer.node);
  return {
    copy: pair?.copy ?? null,
    alone: replica?.alone ?? state === 'ALONE',
    failover: pair?.failover ?? null,
    ...(isOnPeer ? { arbiterNode: pair.peer.node } : {}),
    ...(pair && { arbiter: { text: pair.arbiter.text, state: pair.arbiter.state } }),
    resync: resyncOf(engineStatus(replica?.engine)),
  };
}

/** Reads the resynchronisation of the other server from the figures of the replication engine. */
function resyncOf(engine: EngineStatus): MirrorSummary['resync'] {
  if ((engine.resync ?? 0) === 0 || engine.resyncSent === undefined) return null;
  // The engine remembers an interrupted resynchronisation, so that it can resume it.
  if (engine.peer === 'lost') return null;
  const leftS = engine.resyncSecondsLeft ?? 0;
  return {
    leftBytes: engine.resyncLeft ?? 0,
    leftMs: leftS > 0 ? leftS * 1000 : null,
  };
}

/** Remembers since when each module of a server has had its state and readiness. */
export class StateTimes {
  readonly #known = new Map<string, { readonly shown: string; readonly wallMs: number | null }>();

  /**
   * Compares the modules with their former states. `wallMs` returns when a module has changed, or null for the
   * states that existed before anything was observed.
   */
  observe(
    modules: readonly Pick<ModuleStatus, 'name' | 'state' | 'readiness'>[],
    wallMs: (module: string) => number | null,
  ): void {
    const names = new Set(modules.map(({ name }) => name));
    for (const name of this.#known.keys()) if (!names.has(name)) this.#known.delete(name);
    for (const { name, state, readiness } of modules) {
      const shown = `${state} ${readiness}`;
      if (this.#known.get(name)?.shown === shown) continue;
      this.#known.set(name, { shown, wallMs: wallMs(name) });
    }
  }

  readonly since = (module: string): number | null => this.#known.get(module)?.wallMs ?? null;
}
