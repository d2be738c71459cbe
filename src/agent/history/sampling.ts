/** Reads the figures of this server and its modules that are kept over time (time-series.ts). */
import { readFileSync } from 'node:fs';
import { freemem, totalmem } from 'node:os';
import { engineStatus } from '../../native/engine-status.ts';
import { bucketCount } from '../../core/farm/types.ts';
import { execute } from '../../system/spawn.ts';
import type { FarmDevice } from '../network/device.ts';
import type { Agent, EventRecord, ModuleStatus, ReplicaStatus } from '../../contract/agent.ts';
import type { Sample, Series, Values } from './time-series.ts';
import { eventOf } from '../../messages/legacy.ts';

export interface SamplingPorts {
  readonly agent: Pick<Agent, 'status' | 'detection' | 'onEvent'>;
  readonly devices: () => readonly Pick<FarmDevice, 'modules' | 'traffic'>[];
  readonly bootMs: () => number;
}

/** How busy a server is, and how full its disks are. */
export interface Usage {
  /** In percent, during the last 5 s. Null until the second measurement. */
  readonly processor: number | null;
  /** In percent. */
  readonly memory: number;
  /**
   * The file systems of the replicated directories, and that of Holdfast's own state, whose `module` is null. They are
   * measured every minute, and every 5 s while somebody asks. A disk that does not respond is missing.
   */
  readonly disks: readonly {
    readonly module: string | null;
    readonly dir: string;
    readonly usedBytes: number;
    readonly freeBytes: number;
  }[];
}

const mean = { way: 'mean' } as const;
const restarts: Series = { name: 'restarts', title: 'Automatic actions', unit: '', way: 'sum' };

/** The series of each kind of module, and of the server. */
export const catalogue = {
  mirror: [
    { name: 'syncMean', title: 'Wait for a synced write, mean', unit: 'ms', ...mean },
    { name: 'syncP50', title: 'Wait for a synced write, median', unit: 'ms', ...mean },
    { name: 'syncP99', title: 'Wait for a synced write, 99th percentile', unit: 'ms', way: 'max' },
    { name: 'lag', title: 'Changes that the secondary may lack', unit: 'bytes', way: 'max' },
    { name: 'written', title: 'Changes sent to the secondary', unit: 'bytes per s', ...mean },
    { name: 'resync', title: 'Resynchronisation', unit: 'bytes per s', ...mean },
    restarts,
  ],
  farm: [
    { name: 'share', title: 'Share of all clients', unit: '%', ...mean },
    { name: 'packets', title: 'Packets answered here', unit: 'per s', ...mean },
    { name: 'dropped', title: 'Packets left to other servers', unit: 'per s', ...mean },
    restarts,
  ],
  float: [{ name: 'held', title: 'Time as the holder', unit: '%', ...mean }, restarts],
  light: [restarts],
  server: [
    { name: 'processor', title: 'Processor', unit: '%', ...mean },
    { name: 'memory', title: 'Memory', unit: '%', ...mean },
    { name: 'lost', title: 'Heartbeats lost', unit: 'per s', ...mean },
  ],
} as const satisfies Record<string, readonly Series[]>;

const diskPrefix = 'disk:';
const diskSeries = (directory: string): Series => ({
  name: `${diskPrefix}${directory}`,
  title: `Disk of ${directory}`,
  unit: '%',
  way: 'mean',
});

/** Returns the description of a stored series. One that this version does not know is shown by its name. */
export function seriesNamed(_owner: string, name: string): Series {
  if (name.startsWith(diskPrefix)) return diskSeries(name.slice(diskPrefix.length));
  const known = Object.values(catalogue)
    .flat()
    .find((one) => one.name === name);
  return known ?? { name, title: name, unit: '', way: 'mean' };
}

/** More than an engine has. */
const durationsMax = 1000;

/** Disks fill slowly, so not every round looks at them. */
const disksEach = 12;

export class Sampling {
  readonly #ports: SamplingPorts;
  /** The last values of counters, by their names. */
  #before = new Map<string, number>();
  #now = new Map<string, number>();
  #beforeMs = 0;
  readonly #syncs = new Map<string, ReadonlyMap<number, number>>();
  readonly #actions = new Map<string, number>();
  readonly #stateDir: string | null;
  #disks: Usage['disks'] = [];
  #processor: number | null = null;
  #isAsked = false;
  #isLooking = false;
  #round = 0;

  constructor(ports: SamplingPorts, stateDir: string | null = null) {
    this.#stateDir = stateDir;
    this.#ports = ports;
    ports.agent.onEvent((event) => this.#onEvent(event));
  }

  /** Returns the latest figures, and lets the next round look at the disks again. */
  usage(): Usage {
    this.#isAsked = true;
    return { processor: this.#processor, memory: memoryUsed(), disks: this.#disks };
  }

  /** Returns the figures since the last call. */
  take(): Sample {
    const { agent, bootMs } = this.#ports;
    const nowMs = bootMs();
    const seconds = (nowMs - this.#beforeMs) / 1000;
    const { modules } = agent.status();
    const sample = new Map<string, { series: readonly Series[]; values: Values }>();
    for (const module of modules) {
      const values = {
        ...this.#tried(module, seconds),
        restarts: this.#actions.get(module.name) ?? 0,
      };
      sample.set(module.name, { series: catalogue[module.float ? 'float' : module.mode], values });
    }
    this.#actions.clear();
    if (this.#round++ % disksEach === 0 || this.#isAsked) void this.#lookAtDisks(modules);
    this.#isAsked = false;
    const disks = this.#replicated.map(({ dir }) => diskSeries(dir));
    sample.set('', { series: [...catalogue.server, ...disks], values: this.#server(seconds) });
    this.#before = this.#now;
    this.#now = new Map();
    this.#beforeMs = nowMs;
    return sample;
  }

  get #replicated(): Usage['disks'] {
    return this.#disks.filter(({ module }) => module !== null);
  }

  #onEvent(record: EventRecord): void {
    const { module } = record;
    if (module === null || eventOf(record)?.event !== 'action') return;
    this.#actions.set(module, (this.#actions.get(module) ?? 0) + 1);
  }

  /** Returns the increase of a counter, or null if it is new or has begun again. */
  #rise(name: string, value: number): number | null {
    const before = this.#before.get(name);
    if (Number.isFinite(value)) this.#now.set(name, value);
    return before === undefined || !(value >= before) ? null : value - before;
  }

  #rate(name: string, value: number, seconds: number): number | null {
    const rise = this.#rise(name, value);
    return rise === null ? null : rise / seconds;
  }

  #tried(module: ModuleStatus, seconds: number): Values {
    try {
      return this.#valuesOf(module, seconds);
    } catch {
      return {}; // A device may disappear while its counters are read.
    }
  }

  #valuesOf({ name, farm, float, replica }: ModuleStatus, seconds: number): Values {
    if (replica !== null) return this.#replica(name, replica, seconds);
    if (float !== undefined) return { held: float.role === 'holder' ? 100 : 0 };
    if (farm === null) return {};
    const buckets = farm.groups.reduce((sum, group) => sum + group.buckets, 0);
    const share =
      farm.groups.length === 0 ? null : (100 * buckets) / bucketCount / farm.groups.length;
    const own = this.#ports.devices().filter((device) => device.modules().includes(name));
    const traffic = own.map((device) => device.traffic(name));
    const places = traffic.map(({ place }) => place).join();
    const sum = (key: 'accepted' | 'dropped') => traffic.reduce((all, one) => all + one[key], 0);
    return {
      share,
      packets: this.#rate(`${name} ${places} accepted`, sum('accepted'), seconds),
      dropped: this.#rate(`${name} ${places} dropped`, sum('dropped'), seconds),
    };
  }

  #replica(name: string, { role, engine }: ReplicaStatus, seconds: number): Values {
    const status = engineStatus(engine);
    if (role !== 'prim') return {};
    const before = this.#syncs.get(name);
    const counts = countsOf(status.syncCounts ?? '');
    this.#syncs.set(name, counts);
    const isRunning = (status.resync ?? 0) > 0;
    const syncs = this.#rise(`${name} syncs`, status.syncs ?? Number.NaN);
    const waitedUs = this.#rise(`${name} waited`, status.syncTotalUs ?? Number.NaN);
    return {
      syncMean: syncs === null || syncs === 0 || waitedUs === null ? null : waitedUs / syncs / 1000,
      syncP50: quantileMs(before, counts, 0.5),
      syncP99: quantileMs(before, counts, 0.99),
      lag: status.ringUsed ?? Number.NaN,
      written: this.#rate(`${name} sent`, status.bytesSent ?? Number.NaN, seconds),
      resync: isRunning ? (status.resyncRate ?? Number.NaN) : 0,
    };
  }

  #server(seconds: number): Values {
    const lost = this.#ports.agent
      .detection()
      .peers.flatMap(({ lans }) => lans)
      .reduce((sum, lan) => sum + lan.lost, 0);
    const [busy, all] = processorTicks();
    const rise = { busy: this.#rise('busy', busy), all: this.#rise('all', all) };
    const isKnown = rise.busy !== null && rise.all !== null && rise.all > 0;
    this.#processor = isKnown ? (100 * (rise.busy ?? 0)) / (rise.all ?? 1) : null;
    return {
      processor: this.#processor,
      memory: memoryUsed(),
      lost: this.#rate('lost', lost, seconds),
      ...Object.fromEntries(
        this.#replicated.map(({ dir, usedBytes, freeBytes }) => [
          `${diskPrefix}${dir}`,
          (100 * usedBytes) / (usedBytes + freeBytes),
        ]),
      ),
    };
  }

  /**
   * A mirror's engine answers for its directories, and may hang with its disk. A thread of this process that waited for
   * it would also hold up the end of the agent, so `stat` asks. There is only one question at a time.
   */
  async #lookAtDisks(modules: readonly ModuleStatus[]): Promise<void> {
    if (this.#isLooking) {
      this.#disks = [];
      return;
    }
    const places = [
      ...modules.flatMap(placesOf),
      ...(this.#stateDir === null
        ? []
        : [{ module: null, dir: this.#stateDir, real: this.#stateDir }]),
    ];
    if (places.length === 0) {
      this.#disks = [];
      return;
    }
    this.#isLooking = true;
    const paths = places.map(({ real }) => real);
    const { stdout } = await execute('stat', ['-f', '-c', '%S %b %f %a %n', '--', ...paths]);
    const lines = [...stdout.matchAll(/^(\d+) (\d+) (\d+) (\d+) (.+)$/gm)];
    this.#disks = places.flatMap(({ module, dir, real }) => {
      const line = lines.find((one) => one[5] === real) ?? [];
      const [, unit = 0, blocks = 0, free = 0, left = 0] = line.map(Number);
      // As `df` counts: what only root may use is neither used nor free.
      const [usedBytes, freeBytes] = [unit * (blocks - free), unit * left];
      return usedBytes + freeBytes > 0 ? { module, dir, usedBytes, freeBytes } : [];
    });
    this.#isLooking = false;
  }
}

/** A primary's mount reports the smaller space of both servers, so the disk is reached through the engine's descriptor. */
function placesOf({ name: module, replica }: ModuleStatus) {
  const { worker = 0, rootFds = [] } = engineStatus(replica?.engine);
  return (replica?.directories ?? []).map((dir, at) => {
    const fd = worker > 0 ? rootFds[at] : undefined;
    return { module, dir, real: fd === undefined ? dir : `/proc/${worker}/fd/${fd}` };
  });
}

/** Returns the part of the memory that is in use, in percent. */
export const memoryUsed = (): number => 100 * (1 - freemem() / totalmem());

/** Returns how long the processors have been busy, and all of their time, in ticks. */
function processorTicks(): readonly [number, number] {
  try {
    const [line = ''] = readFileSync('/proc/stat', 'latin1').split('\n', 1);
    // user nice system idle iowait irq softirq steal; guests are included in user and nice.
    const ticks = line.trim().split(/\s+/).slice(1, 9).map(Number);
    const all = ticks.reduce((sum, part) => sum + part, 0);
    return [all - (ticks[3] ?? 0) - (ticks[4] ?? 0), all];
  } catch {
    return [Number.NaN, Number.NaN];
  }
}

/** Reads the counts of durations from the engine, "BUCKET:COUNT,…" (native/common/times.h). */
export function countsOf(text: string): ReadonlyMap<number, number> {
  const pairs = text === '' ? [] : text.split(',', durationsMax);
  return new Map(pairs.map((pair) => pair.split(':').map(Number) as [number, number]));
}

/** Returns the quantile of the durations that were added between two readings, or null if there were none. */
export function quantileMs(
  before: ReadonlyMap<number, number> | undefined,
  now: ReadonlyMap<number, number>,
  part: number,
): number | null {
  if (before === undefined) return null;
  const added = [...now].map(
    ([bucket, count]) => [bucket, count - (before.get(bucket) ?? 0)] as const,
  );
  // The engine was restarted and counts from 0.
  if (added.some(([, count]) => count < 0) || before.size > now.size) return null;
  const all = added.reduce((sum, [, count]) => sum + count, 0);
  let left = Math.floor(part * (all - 1));
  for (const [bucket, count] of added) {
    left -= count;
    // The upper end of the bucket, as in Histogram::quantile.
    if (left < 0 && count > 0) return (((bucket % 4) + 5) * 2 ** Math.floor(bucket / 4)) / 4 / 1e6;
  }
  return null;
}
