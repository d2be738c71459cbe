/**
 * Counts the takeovers, restarts and automatic actions of each module for the metrics. It reads them from the event
 * journal afterwards, so that nothing is counted while clients wait.
 */
import { type Takeover, TakeoverReader } from '../../core/history/takeover-timing.ts';
import type { Agent, EventRecord, ModuleStatus } from '../../contract/agent.ts';
import type { MetricsPage } from '../../system/prometheus-format.ts';
import { eventOf } from '../../messages/legacy.ts';

/** The bounds of the histogram, in seconds. */
const bounds = [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300];
const kinds = ['failure', 'handover'] as const;
/** These are listed before they first happen, because Prometheus sees no increase in a series that has just appeared. */
const actions = ['restart', 'stopstart', 'stop', 'reboot'] as const;
/** More records than the journal keeps in memory. */
const allRecords = 100_000;

interface Counts {
  readonly reader: TakeoverReader;
  readonly byKind: Record<Takeover['kind'], number>;
  /** The end of the newest one of each kind, even if it was before the start of this agent. */
  readonly lastWallMs: Partial<Record<Takeover['kind'], number>>;
  readonly actions: Map<string, number>;
  /** For each bound, the number of takeovers that took no longer. */
  readonly within: number[];
  /** The takeovers whose duration is known, and its sum. */
  timed: number;
  seconds: number;
}

export class TakeoverMetrics {
  readonly #agent: Pick<Agent, 'node' | 'events'>;
  readonly #modules = new Map<string, Counts>();
  /** The last record of earlier agents, and the last one that has been read. */
  readonly #formerSeq: number;
  #seq = 0;

  constructor(agent: Pick<Agent, 'node' | 'events'>) {
    this.#agent = agent;
    this.#formerSeq = agent.events({ after: 0, limit: 1, module: null })[0]?.seq ?? 0;
  }

  /** Reads the new records. Call this more often than the journal forgets them. */
  look(modules: readonly Pick<ModuleStatus, 'name' | 'mode'>[]): void {
    const events = this.#agent.events({ after: this.#seq, limit: allRecords, module: null });
    this.#seq = events.at(-1)?.seq ?? this.#seq;
    const former = events.filter(({ seq }) => seq <= this.#formerSeq);
    const own = events.slice(former.length);
    const names = new Set(modules.map(({ name }) => name));
    for (const name of this.#modules.keys()) if (!names.has(name)) this.#modules.delete(name);
    for (const module of modules) {
      const counts = this.#countsOf(module);
      for (const one of counts.reader.read(former)) counts.lastWallMs[one.kind] = one.endedWallMs;
      for (const one of counts.reader.read(own)) count(counts, one);
      for (const event of own) if (event.module === module.name) countAction(counts, event);
    }
  }

  write(page: MetricsPage): void {
    for (const [module, counts] of this.#modules) {
      const { byKind, lastWallMs, within, seconds } = counts;
      for (const kind of kinds) {
        const help = 'How often this server took over, after a failure or in an orderly handover.';
        page.counter('holdfast_takeovers_total', help, byKind[kind], { module, kind });
        const wallMs = lastWallMs[kind];
        if (wallMs === undefined) continue;
        const name = 'holdfast_last_takeover_timestamp_seconds';
        page.gauge(
          name,
          'When this server last took over, as far as its journal reaches.',
          wallMs / 1000,
          { module, kind },
        );
      }
      page.histogram(
        'holdfast_takeover_duration_seconds',
        'Time until the virtual IP opened when this server took over, if it could tell.',
        {
          buckets: bounds.map((bound, at) => [bound, within[at] ?? 0]),
          count: counts.timed,
          sum: seconds,
        },
        { module },
      );
      const returned = 'How often the service was down and returned on this server, also by order.';
      page.counter('holdfast_module_restarts_total', returned, byKind.restart, { module });
      for (const [action, times] of counts.actions) {
        const help = 'Automatic actions that followed from failed checks and scripts.';
        page.counter('holdfast_module_actions_total', help, times, { module, action });
      }
    }
  }

  #countsOf({ name, mode }: Pick<ModuleStatus, 'name' | 'mode'>): Counts {
    const counts = this.#modules.get(name) ?? {
      // Only the sentences need the time of day.
      reader: new TakeoverReader({ module: name, mode, node: this.#agent.node, clock: () => '' }),
      byKind: { failure: 0, handover: 0, restart: 0 },
      lastWallMs: {},
      actions: new Map<string, number>(actions.map((action) => [action, 0])),
      within: bounds.map(() => 0),
      timed: 0,
      seconds: 0,
    };
    this.#modules.set(name, counts);
    return counts;
  }
}

function count(counts: Counts, takeover: Takeover): void {
  const { kind, beganWallMs, endedWallMs, beganEarlier } = takeover;
  counts.byKind[kind]++;
  counts.lastWallMs[kind] = endedWallMs;
  if (kind === 'restart' || beganEarlier === true) return;
  counts.timed++;
  const seconds = (endedWallMs - beganWallMs) / 1000;
  counts.seconds += seconds;
  for (const [at, bound] of bounds.entries()) {
    if (seconds <= bound) counts.within[at] = (counts.within[at] ?? 0) + 1;
  }
}

function countAction({ actions: counted }: Counts, record: EventRecord): void {
  const fact = eventOf(record);
  if (fact?.event === 'action') counted.set(fact.action, (counted.get(fact.action) ?? 0) + 1);
}
