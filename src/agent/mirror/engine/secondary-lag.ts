/**
 * Finds out for how long the secondary of a mirror has been behind. The engine only tells the numbers of the changes,
 * so this remembers when each number was first seen. The result is too small by up to the time between two looks.
 */
import { engineStatus } from '../../../native/engine-status.ts';
import type { ModuleStatus, ReplicaStatus } from '../../../contract/agent.ts';
import type { MetricsPage } from '../../../system/prometheus-format.ts';

interface Behind {
  /** Changes that the secondary did not have when they were seen, oldest first. */
  readonly seen: readonly { readonly lsn: number; readonly atMs: number }[];
  /** Since when it has been out of sync. The numbers say nothing during that time. */
  readonly apartMs: number | null;
}

/** If a secondary is further behind than this many looks, newer changes are noted later. */
const seenMax = 720;

export class SecondLag {
  #modules: ReadonlyMap<string, Behind> = new Map();

  look(modules: readonly Pick<ModuleStatus, 'name' | 'replica'>[], nowMs: number): void {
    const next = new Map<string, Behind>();
    for (const { name, replica } of modules) {
      if (replica?.role !== 'prim') continue;
      const behind = behindNow(this.#modules.get(name), replica, nowMs);
      if (behind !== undefined) next.set(name, behind);
    }
    this.#modules = next;
  }

  write(page: MetricsPage, nowMs: number): void {
    for (const [module, { seen, apartMs }] of this.#modules) {
      const lagMs = nowMs - (apartMs ?? seen[0]?.atMs ?? nowMs);
      const help =
        'Age of the oldest change that the secondary lacks, or time since it was in sync. It is up to 6 s too low, and begins at 0 with a new agent.';
      page.gauge('holdfast_replica_lag_seconds', help, Math.round(lagMs) / 1000, { module });
    }
  }
}

function behindNow(
  before: Behind | undefined,
  { engine, alone }: ReplicaStatus,
  nowMs: number,
): Behind | undefined {
  const { last, durable, insync } = engineStatus(engine);
  // The engine does not answer at the moment.
  if (last === undefined || durable === undefined) return before;
  if (alone || insync === false) {
    return { seen: [], apartMs: before?.apartMs ?? before?.seen[0]?.atMs ?? nowMs };
  }
  const seen = (before?.seen ?? []).filter(({ lsn }) => lsn > durable && lsn <= last);
  const isNew = last > (seen.at(-1)?.lsn ?? durable) && seen.length < seenMax;
  return { seen: isNew ? [...seen, { lsn: last, atMs: nowMs }] : seen, apartMs: null };
}
