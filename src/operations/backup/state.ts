/** Keeps the record of one module's backups, and shares it and their running work with the other servers. */
import { type Repository, repositoryOf } from '../../backup/repository.ts';
import type { BackupConfig } from '../../config/model.ts';
import {
  type BackupProgress,
  type BackupStatus,
  type BackupWork,
  backupWorkKinds,
} from '../../contract/backup.ts';
import { HoldfastError } from '../../errors.ts';
import { DurableFile } from '../../system/store.ts';
import { within } from '../../system/time-limit.ts';
import { type BackupPorts, membersOf, News } from './ports.ts';
import * as records from '../../backup/record.ts';
import type { BackupRecord, Facts } from '../../backup/record.ts';

export type ReportProgress = (progress: BackupProgress) => void;

/** How long a result waits for the disk and for the other servers. */
const spreadMs = 3000;
/** Changes are sent at once. This interval is for a server that has missed one. */
const exchangeMs = 60_000;
/** Work is reported every second, and counts as ended if its server stops doing so. */
const workLastsMs = 15_000;
const operationKinds = {
  backup: 'backup',
  prune: 'prune',
  rehearsal: 'backupRehearsal',
  restore: 'restore',
} as const;

/** It belongs to one repository. Work that outlasts a change of that cannot affect the next one. */
export class BackupState {
  readonly module: string;
  isOverdue = false;
  /** False if the last change of the record has not reached the disk. */
  isStored = true;
  readonly #ports: BackupPorts;
  readonly #file: DurableFile<BackupRecord>;
  readonly #closing = new AbortController();
  readonly #heard = new Map<string, { atMs: number; work: readonly BackupWork[] }>();
  #record: BackupRecord;
  #exchanges = 0;
  #hasToldWork = false;
  #exchangedMs = Number.NEGATIVE_INFINITY;

  private constructor(
    ports: BackupPorts,
    module: string,
    file: DurableFile<BackupRecord>,
    record: BackupRecord,
  ) {
    [this.#ports, this.module, this.#file, this.#record] = [ports, module, file, record];
  }

  static async open(ports: BackupPorts, module: string, repository: string): Promise<BackupState> {
    const path = records.recordPath(ports.paths, module);
    const { file, stored } = await DurableFile.open(path, records.recordKind);
    const former = stored.value ?? records.newRecord('', 0);
    const state = new BackupState(ports, module, file, former);
    const kept =
      former.repository === repository ? former : records.newRecord(repository, Date.now());
    await state.change(() => records.withRejected(kept, [...former.rejected, ...former.open]));
    return state;
  }

  get record(): BackupRecord {
    return this.#record;
  }

  /** Aborts when the module no longer has this repository. */
  get signal(): AbortSignal {
    return this.#closing.signal;
  }

  close(): void {
    const { module } = this;
    const reason = 'its repository was changed';
    const values = { module, reason, node: this.#ports.agent.node };
    this.#closing.abort(new HoldfastError('HF-BACKUP-217', values));
  }

  /** Throws HF-BACKUP-201 if the module no longer has this repository. */
  get config(): BackupConfig {
    const { backup } = this.#ports.table.hosted(this.module).config;
    if (backup?.repository === this.#record.repository) return backup;
    throw new HoldfastError('HF-BACKUP-201', { module: this.module });
  }

  get repository(): Repository {
    const user = { ...this.#ports, module: this.module, node: this.#ports.agent.node };
    return repositoryOf(user, this.config, this.#record.rejected);
  }

  /** The work of all servers. */
  get work(): readonly BackupWork[] {
    const theirs = [...this.#heard].flatMap(([node, { atMs, work }]) =>
      performance.now() - atMs < workLastsMs && this.#ports.isConnected(node) ? work : [],
    );
    return [...this.#ownWork, ...theirs];
  }

  get #ownWork(): BackupWork[] {
    const { table, agent } = this.#ports;
    return table.operations.list(this.module).flatMap((operation) => {
      const kind = backupWorkKinds.find((one) => operationKinds[one] === operation.kind);
      const progress = operation.progress ?? { step: 'preparing', doneBytes: 0, totalBytes: null };
      const about = { node: agent.node, beganWallMs: operation.startedWallMs };
      return kind === undefined ? [] : { kind, ...about, ...progress };
    });
  }

  /** True while a backup runs or has only just ended. One that takes long has not been missed. */
  get isSaving(): boolean {
    const hasJustEnded = Math.abs(Date.now() - (this.#record.stamps['sizes'] ?? 0)) < workLastsMs;
    return hasJustEnded || this.work.some(({ kind }) => kind === 'backup');
  }

  status({ repository, everyMs, keep, rehearseEveryMs } = this.config): BackupStatus {
    const { sinceWallMs, facts } = this.#record;
    const { latest, failure, lastProof, lastPassedProof } = facts;
    return {
      ...{ repository, everyMs, keep, rehearseEveryMs, sinceWallMs, latest, failure },
      ...{ isOverdue: this.isOverdue, lastProof, lastPassedProof, work: this.work },
    };
  }

  /** A full system disk is no reason to do without backups, so this never rejects. */
  async change(edit: (record: BackupRecord) => BackupRecord): Promise<void> {
    const before = this.#record;
    this.#record = edit(before);
    if (this.signal.aborted || JSON.stringify(before) === JSON.stringify(this.#record)) return;
    const written = await within(spreadMs, this.#file.write(this.#record), () => null);
    this.isStored = written?.ok === true;
    if (written?.ok === false) this.#ports.record(this.module, written.error.line());
  }

  /** Stores facts, and tells the other servers. */
  async note(facts: Partial<Facts>): Promise<void> {
    await this.change((record) => records.withFacts(record, facts, Date.now()));
    await this.exchange();
  }

  /** Shows work in the status of all servers while it lasts. */
  async during<T>(kind: BackupWork['kind'], work: (report: ReportProgress) => Promise<T>) {
    const wanted = { kind: operationKinds[kind], modules: [this.module] };
    try {
      return await this.#ports.table.operations.run(wanted, ({ report }) => work(report));
    } finally {
      await this.exchange();
    }
  }

  news(): News {
    return { node: this.#ports.agent.node, record: this.#record, work: this.#ownWork };
  }

  async hear({ node, record, work }: News): Promise<void> {
    this.#heard.set(node, { atMs: performance.now(), work });
    await this.change((own) => records.merged(own, record));
  }

  /** Never rejects. A server that does not answer learns everything from a later exchange. */
  async exchange(): Promise<void> {
    const { table, agent, ask, isConnected } = this.#ports;
    const config = table.get(this.module)?.hosted?.config;
    if (config === undefined || this.signal.aborted) return;
    const others = membersOf(this.#ports, config).filter((node) => node !== agent.node);
    const connected = others.filter(isConnected);
    const step = { step: 'exchange', news: this.news() } as const;
    if (connected.length > 0) this.#exchangedMs = performance.now();
    this.#exchanges++;
    const answers = Promise.allSettled(
      connected.map(async (node) => this.hear(News.parse(await ask(node, this.module, step)))),
    ).finally(() => this.#exchanges--);
    await within(spreadMs, answers, () => null);
  }

  async exchangeIfDue(): Promise<void> {
    if (this.#exchanges > 0) return;
    const hadWork = this.#hasToldWork;
    this.#hasToldWork = this.#ownWork.length > 0;
    const isLate = performance.now() - this.#exchangedMs > exchangeMs;
    if (hadWork || this.#hasToldWork || isLate) await this.exchange();
  }
}
