/** Answers questions about the past of this server: takeovers, runs of scripts, figures, and quarantined files. */
import { join } from 'node:path';
import { lastChangeOf, type RoleChange } from '../../core/history/role-change.ts';
import { type Takeover, takeoversOf } from '../../core/history/takeover-timing.ts';
import { inSubprocess } from '../../system/subprocess.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { moduleDirs } from '../../module/name.ts';
import { listRuns, readRun, type ScriptRun } from '../../module/runs.ts';
import type { Paths } from '../../system/paths.ts';
import type { Agent, ModuleStatus } from '../../contract/agent.ts';
import { Figures, type History, type Span, spans } from './time-series.ts';
import { FiguresFile } from './time-series-file.ts';
import { checkPlace } from '../mirror/quarantine/location.ts';
import type { QuarantineView, restoreFiles, viewQuarantine } from '../mirror/quarantine/listing.ts';
import { memoryUsed, Sampling, type SamplingPorts, seriesNamed, type Usage } from './sampling.ts';
import { TrafficBook } from '../network/traffic.ts';

export interface HistoryPorts extends SamplingPorts {
  readonly paths: Paths;
  readonly agent: SamplingPorts['agent'] & Pick<Agent, 'node' | 'events'>;
}

/** More records than the journal keeps in memory. */
const allRecords = 100_000;
/** How long the disk of a mirror may take to answer, and how long files may take to be copied back. */
const diskMs = 20_000;
const restoreMs = 30 * 60_000;

/** Returns the time of day, and the date unless it is today: "23:00:57 on 2026-12-24". */
function timeAndDay(wallMs: number): string {
  const then = new Date(wallMs);
  const time = then.toTimeString().slice(0, 8);
  if (then.toDateString() === new Date().toDateString()) return time;
  const local = new Date(wallMs - then.getTimezoneOffset() * 60_000);
  return `${time} on ${local.toISOString().slice(0, 10)}`;
}

export class NodeHistory {
  /** When clients reached the virtual IPs. agent/network/idle-alert.ts keeps it up to date. */
  readonly traffic: TrafficBook;
  readonly #ports: HistoryPorts;
  readonly #figures = new Figures();
  readonly #file: FiguresFile;
  #sampling: Sampling | null = null;
  /** Ends with the last question about a quarantine. */
  #asked: Promise<unknown> = Promise.resolve();

  constructor(ports: HistoryPorts) {
    this.#ports = ports;
    this.#file = new FiguresFile(join(ports.paths.state, 'figures'));
    this.traffic = new TrafficBook(join(ports.paths.state, 'traffic.json'));
  }

  /** Begins to collect figures, for as long as the process runs. */
  async start(): Promise<void> {
    const slot = Math.floor(Date.now() / spans['7d'].stepMs);
    await this.#file.load(slot, (summary) => this.#figures.restore(summary, seriesNamed));
    const sampling = new Sampling(this.#ports, this.#ports.paths.state);
    this.#sampling = sampling;
    this.#collect(sampling);
    setInterval(() => this.#collect(sampling), spans['1h'].stepMs).unref();
  }

  #collect(sampling: Sampling): void {
    const { agent, bootMs } = this.#ports;
    try {
      const done = this.#figures.add(sampling.take(), Date.now(), bootMs());
      if (done === null) return;
      this.#figures.keepOnly(new Set(['', ...agent.status().modules.map(({ name }) => name)]));
      void this.#file.append(done);
    } catch {
      // A device may disappear while its counters are read. That is a gap, and must not end the agent.
    }
  }

  /** Returns the figures of a module, or of this server if `module` is null. Throws HF-MODULE-002. */
  history(module: string | null, span: Span): History {
    if (module !== null) this.#module(module);
    return this.#figures.history(module ?? '', span, Date.now());
  }

  usage(): Usage {
    return this.#sampling?.usage() ?? { processor: null, memory: memoryUsed(), disks: [] };
  }

  /** Returns the takeovers of a module that the journal still contains, newest first. Throws HF-MODULE-002. */
  takeovers(module: string): readonly Takeover[] {
    const { agent } = this.#ports;
    const { mode } = this.#module(module);
    const events = agent.events({ after: 0, limit: allRecords, module: null });
    const clock = (wallMs: number): string => new Date(wallMs).toTimeString().slice(0, 8);
    return takeoversOf(events, { module, mode, node: agent.node, clock }).toReversed();
  }

  /** Returns the last change of roles that the journal of this server contains. Throws HF-MODULE-002. */
  lastChange(module: string): RoleChange | null {
    const { agent } = this.#ports;
    const { mode } = this.#module(module);
    const events = agent.events({ after: 0, limit: allRecords, module: null });
    return lastChangeOf(events, { module, mode, node: agent.node, clock: timeAndDay });
  }

  /** Returns the last runs of the module's scripts, newest first. Throws HF-MODULE-002. */
  runs(module: string): readonly ScriptRun[] {
    this.#module(module);
    return listRuns(moduleDirs(this.#ports.paths, module));
  }

  /** Returns one run with its output. Rejects with HF-MODULE-002 or -034. */
  async run(module: string, id: string): Promise<ScriptRun> {
    this.#module(module);
    const run = await readRun(moduleDirs(this.#ports.paths, module), Number(id));
    if (run === null) throw new HoldfastError('HF-MODULE-034', { name: module, id });
    return run;
  }

  /**
   * Returns the quarantine of a mirror on this server, with the files in `folder` if it is not null. Rejects with
   * HF-MIRROR-004 or -025.
   */
  async quarantine(module: string, folder: string | null): Promise<readonly QuarantineView[]> {
    const status = this.#module(module);
    // One after the other: a disk that does not respond holds each process that asks it.
    const found = this.#asked.then(() =>
      inSubprocess<typeof viewQuarantine>(
        'quarantine',
        { paths: this.#ports.paths, status, folder },
        diskMs,
      ),
    );
    this.#asked = found.catch(() => null);
    return found.catch((cause: unknown) => this.#refuse(module, cause));
  }

  /**
   * Copies files back to where they were. `paths` are names from the list; none means all. Rejects with HF-MIRROR-021
   * to -025.
   */
  async restore(
    module: string,
    folder: string,
    paths: readonly string[],
  ): Promise<readonly string[]> {
    const status = this.#module(module);
    checkPlace(status, null);
    const order = { paths: this.#ports.paths, status, folder, files: paths };
    return inSubprocess<typeof restoreFiles>('restore', order, restoreMs).catch((cause: unknown) =>
      this.#refuse(module, cause),
    );
  }

  #refuse(module: string, cause: unknown): never {
    if (cause instanceof HoldfastError) throw cause;
    throw new HoldfastError('HF-MIRROR-025', { module, reason: messageOf(cause) }, null, cause);
  }

  #module(name: string): ModuleStatus {
    const found = this.#ports.agent.status().modules.find((one) => one.name === name);
    if (found === undefined) throw new HoldfastError('HF-MODULE-002', { name });
    return found;
  }
}
