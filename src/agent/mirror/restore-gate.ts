/**
 * Stands before `start_prim`, which is the only moment at which a primary can write while its
 * application is stopped. It restores what has been ordered, or what the note in the data says is
 * unfinished, and never lets the application start while that note is there.
 */
import type { carryOutStep, FileStep } from '../../backup/restore-files.ts';
import { readNote, type RestoreNote, restoreNotePaths } from '../../backup/restore-note.ts';
import type { ResticRestore } from '../../backup/restore-repository.ts';
import { restore, type RestoreRepository } from '../../backup/restore.ts';
import { replicatedDirsOf } from '../../config/conflicts.ts';
import type { ModuleConfig } from '../../config/model.ts';
import {
  isUnderWay,
  type RestoreOrder,
  type RestoreStatus,
} from '../../contract/backup-restore.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { inSubprocess } from '../../system/subprocess.ts';
import { unlessAborted } from '../../system/time-limit.ts';
import { timerMs } from '../../system/timers.ts';
import type { StartGate, StartObstacle, StartSignals } from '../app/scripts.ts';

export type RestoreNews = Partial<Omit<RestoreStatus, 'id' | 'module' | 'node' | 'backup'>>;

export interface GatePorts {
  readonly repository: (
    module: string,
    task: Pick<ResticRestore, 'dirs' | 'skip' | 'signal' | 'onProgress'>,
  ) => Promise<RestoreRepository>;
  readonly onPhase: (status: RestoreStatus) => void;
  /** Tests do without the subprocess. */
  readonly files?: (step: FileStep, signal: AbortSignal) => Promise<void>;
}

/** Millions of files take hours. The engine notices a disk that hangs, and the signal then aborts. */
function inOwnProcess(step: FileStep, signal: AbortSignal): Promise<void> {
  // That search also touches the files of other disks, which nothing watches.
  const limitMs = step.step === 'checkNoWriter' ? 120_000 : timerMs(Infinity);
  return inSubprocess<typeof carryOutStep>('restoreStep', step, limitMs, signal);
}

/** The note of a volume lies in its store, where every server sees it without a mount. */
export const noteDirsOf = ({ rfs }: ModuleConfig): string[] =>
  rfs?.directories.map(({ dir }) => dir) ?? [];

const refusalOf = ({ message, hint }: HoldfastError): StartObstacle => ({
  why: `${message}. ${hint}`,
  isRefusal: true,
});

export class RestoreGate implements StartGate {
  /** The backups are loaded after the modules. Only a start that has to restore waits for this. */
  connect: (ports: GatePorts) => void = () => {};
  readonly #ports = new Promise<GatePorts>((resolve) => (this.connect = resolve));
  readonly #node: string;
  /** Orders are kept in memory only: one that has not begun must not strike after a reboot. */
  readonly #orders = new Map<string, RestoreOrder>();
  readonly #statuses = new Map<string, RestoreStatus>();

  constructor(node: string) {
    this.#node = node;
  }

  status(module: string): RestoreStatus | null {
    return this.#statuses.get(module) ?? null;
  }

  why(module: string): readonly string[] {
    const status = this.status(module);
    if (status === null || !isUnderWay(status) || status.phase === 'starting') return [];
    return [`the backup ${status.backup.slice(0, 8)} is being restored`];
  }

  /** Makes the next start on this server carry out an order. */
  expect(module: string, order: RestoreOrder): RestoreStatus {
    this.#orders.set(module, order);
    return this.#open(module, order, null);
  }

  isExpecting(module: string): boolean {
    return this.#orders.has(module);
  }

  /** Takes an order back. Returns false if it is too late for that. */
  withdraw(module: string): boolean {
    return this.#orders.delete(module);
  }

  forget(module: string): void {
    this.#statuses.delete(module);
  }

  report(module: string, news: RestoreNews): void {
    const former = this.status(module);
    if (former === null) return;
    const begins = news.phase && { sinceWallMs: Date.now(), doneBytes: 0, totalBytes: null };
    const status = { ...former, ...begins, ...news };
    this.#statuses.set(module, status);
    if (begins) void this.#ports.then(({ onPhase }) => onPhase(status));
  }

  async pass(config: ModuleConfig, signals: StartSignals): Promise<StartObstacle | null> {
    const dirs = noteDirsOf(config);
    const { name: module } = config;
    const signal = AbortSignal.any([signals.cancelled, signals.leaving]);
    try {
      let note = await unlessAborted(readNote(dirs), signals.cancelled);
      if (note !== 'invalid' && note?.isComplete === true) {
        await this.#files({ step: 'removeNote', dirs }, signal);
        if (!this.isExpecting(module)) {
          this.#open(module, note, note.saved);
          this.report(module, { phase: 'starting' });
        }
        note = null;
      }
      const unfinished = note === 'invalid' ? null : note;
      const order = this.#orders.get(module) ?? (unfinished && { ...unfinished, save: false });
      this.#orders.delete(module);
      if (order !== null) return await this.#restore(config, order, unfinished, signal);
      // Without backups, this is just a file to which some user has given that name.
      if (note === null || config.backup === undefined) return null;
      const path = restoreNotePaths(dirs).join(' or ');
      return refusalOf(new HoldfastError('HF-BACKUP-415', { module, path }));
    } catch (error) {
      const why = `the replicated directories cannot be read: ${messageOf(error)}`;
      return { why: signal.aborted ? 'it was interrupted' : why, isRefusal: false };
    }
  }

  async #restore(
    config: ModuleConfig,
    order: RestoreOrder,
    unfinished: RestoreNote | null,
    signal: AbortSignal,
  ): Promise<StartObstacle | null> {
    const { name: module } = config;
    const dirs = replicatedDirsOf(config);
    const noteDirs = noteDirsOf(config);
    const report = (news: RestoreNews): void => this.report(module, news);
    this.#open(module, order, unfinished?.saved ?? null);
    report({ phase: 'checking' });
    try {
      const skip = config.rfs?.directories[0]?.skip ?? [];
      const task = { dirs, skip, signal, onProgress: report };
      const repository = await (await this.#ports).repository(module, task);
      const files = (step: FileStep): Promise<void> => this.#files(step, signal);
      await restore({ module, dirs, noteDirs, skip, repository, files, report }, order, unfinished);
      report({ phase: 'starting' });
      return null;
    } catch (cause) {
      if (signal.aborted) {
        const isEarly = ['checking', 'saving'].includes(this.status(module)?.phase ?? '');
        const error = new HoldfastError('HF-BACKUP-411', { module }).toRecord();
        report({ phase: 'failed', isPartial: unfinished !== null || !isEarly, error });
        return { why: 'the restore was interrupted', isRefusal: false };
      }
      const note = await unlessAborted(readNote(noteDirs), signal).catch(() => 'invalid');
      // Once files were written, even a note that somebody has removed does not make them whole.
      const hasWritten = ['writing', 'syncing'].includes(this.status(module)?.phase ?? '');
      const isPartial = note !== null || hasWritten;
      const error = errorOf(module, cause, isPartial);
      report({ phase: 'failed', isPartial, error: error.toRecord() });
      return isPartial ? refusalOf(error) : null;
    }
  }

  async #files(step: FileStep, signal: AbortSignal): Promise<void> {
    const { files = inOwnProcess } = await this.#ports;
    signal.throwIfAborted();
    return files(step, signal);
  }

  #open(module: string, { id, backup }: Omit<RestoreOrder, 'save'>, saved: string | null) {
    const status: RestoreStatus = {
      ...{ id, module, node: this.#node, backup, saved, isPartial: false, error: null },
      ...{ phase: 'stopping', sinceWallMs: Date.now(), doneBytes: 0, totalBytes: null },
    };
    this.#statuses.set(module, status);
    return status;
  }
}

/** Each failure must say in which state it has left the data. */
function errorOf(module: string, cause: unknown, isPartial: boolean): HoldfastError {
  const values = { module, reason: messageOf(cause) };
  if (isPartial) return new HoldfastError('HF-BACKUP-408', values);
  const error = new HoldfastError('HF-BACKUP-414', values);
  return cause instanceof HoldfastError ? Object.assign(error, { hint: cause.hint }) : error;
}
