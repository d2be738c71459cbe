/** Takes each backup to the secondary, starts those that are due, and raises their alerts. */
import { setTimeout as delay } from 'node:timers/promises';
import { zonedTime } from '../../backup/human-time.ts';
import type { Repository } from '../../backup/repository.ts';
import { replicatedDirsOf } from '../../config/conflicts.ts';
import type { Backup, BackupOrder, BackupProof, BackupSetup } from '../../contract/backup.ts';
import type { BackupStatus } from '../../contract/backup.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { alertId } from '../../messages/alert-ids.ts';
import { Turns } from '../../system/keyed-queue.ts';
import type { Entry } from '../../agent/installed/active-config.ts';
import { unordered } from '../../agent/journal/order-context.ts';
import { poll } from '../../system/timers.ts';
import { BackupJob } from './job.ts';
import { type BackupPorts, type BackupStep, pairOf, type StepAnswers } from './ports.ts';
import { continued } from '../../backup/record.ts';
import { BackupRehearsals } from './rehearsals.ts';
import {
  intervalAfter,
  isDue,
  isOverdue,
  isPruneDue,
  mayStillRun,
  retentionFailure,
} from '../../backup/schedule.ts';
import { Setup } from './setup.ts';
import { BackupState, type ReportProgress } from './state.ts';

interface Opened {
  readonly entry: Entry;
  readonly repository: string;
  readonly state: Promise<BackupState>;
}

const lookMs = 1000;
const sweepMs = 60_000;
/** The time that a takeover gets before the remains of the backup that it has ended are removed. */
const settleMs = 5000;
const alertNames = ['backupMissed', 'backupFailed', 'backupRetention', 'backupProof'] as const;

export class Backups {
  readonly #ports: BackupPorts;
  readonly #setup: Setup;
  readonly #rehearsals: BackupRehearsals;
  readonly #opened = new Map<string, Opened>();
  readonly #jobs = new Turns(Infinity);
  readonly #changes = new Turns();
  readonly #scheduled = new Set<BackupState>();
  readonly #listings = new Map<object, Promise<readonly Backup[]>>();

  constructor(ports: BackupPorts) {
    this.#ports = ports;
    this.#setup = new Setup(ports);
    this.#rehearsals = new BackupRehearsals(ports, (module) => this.isStandby(module));
  }

  /** Call this once the modules are loaded. */
  start(): void {
    poll(() => this.look(), lookMs);
    poll(() => this.#rehearsals.sweep(), sweepMs);
  }

  /** Rejects with HF-BACKUP-201 if the module has no repository, as the other methods do. */
  async status(module: string): Promise<BackupStatus> {
    return (await this.#state(module)).status();
  }

  async repository(module: string): Promise<Repository> {
    return (await this.#state(module)).repository;
  }

  /** Reads the backups from the repository, newest first. Concurrent callers share one restic. */
  async list(module: string): Promise<readonly Backup[]> {
    const state = await this.#state(module);
    // Each new backup changes this key, so nobody gets a list from before their backup.
    const key = state.record.facts.sizes;
    const listing =
      this.#listings.get(key) ??
      new BackupJob(this.#ports, state).list().finally(() => this.#listings.delete(key));
    this.#listings.set(key, listing);
    return listing;
  }

  /** Has the secondary start the application on the latest backup. */
  async rehearse(module: string): Promise<BackupProof> {
    const { agent, table, ask, isConnected } = this.#ports;
    const state = await this.#state(module);
    const others = pairOf(this.#ports, table.hosted(module).config).filter(
      (node) => node !== agent.node && isConnected(node),
    );
    for (const node of this.isStandby(module) ? [] : others) {
      const { proof } = await ask(node, module, { step: 'rehearse' });
      if (proof !== null) return proof;
    }
    return this.#rehearsals.run(state);
  }

  /** Saves the directories of this server as they are. The application must be stopped. */
  async savePresent(module: string, report: ReportProgress, signal?: AbortSignal): Promise<Backup> {
    const job = new BackupJob(this.#ports, await this.#state(module));
    return job.save('beforeRestore', report, signal);
  }

  /** Has the secondary make a backup. One that is under way does not count, since it is older. */
  async now(module: string): Promise<Backup> {
    const { agent, table, ask, isConnected } = this.#ports;
    const state = await this.#state(module);
    if (this.isStandby(module)) return this.#inTurn(state);
    const pair = pairOf(this.#ports, table.hosted(module).config);
    const other = pair.find((node) => node !== agent.node && isConnected(node));
    if (other === undefined) throw new HoldfastError('HF-BACKUP-210', { module });
    return ask(other, module, { step: pair.includes(agent.node) ? 'save' : 'now' });
  }

  /** Changes the settings on all servers. With null, it turns backups off. */
  set(module: string, order: BackupOrder | null): Promise<BackupSetup> {
    return this.#changes.take(module, async () => {
      const former = (await this.#opened.get(module)?.state)?.record;
      const outcome = await this.#setup.change(module, order);
      // The repository may have backups already, or may have been created anew.
      const found = outcome.needsListing ? await this.list(module) : [];
      if (former && outcome.isNewRepository)
        await (await this.#state(module)).change((record) => continued(record, former, found));
      if (order !== null) await (await this.#state(module)).exchange();
      await unordered(() => this.look());
      const { changed, isNewRepository } = outcome;
      return { changed, isNewRepository, status: order && (await this.status(module)) };
    });
  }

  async step(module: string, step: BackupStep): Promise<StepAnswers[BackupStep['step']]> {
    if (step.step === 'now') return this.now(module);
    if (step.step === 'save') return this.#inTurn(await this.#state(module));
    if (step.step === 'rehearse')
      return { proof: this.isStandby(module) ? await this.rehearse(module) : null };
    if (step.step !== 'exchange') return this.#setup.answer(module, step);
    const state = await this.#state(module);
    await state.hear(step.news);
    this.#judge(state);
    return state.news();
  }

  /** Returns whether this server is the secondary, and in sync. */
  isStandby(module: string): boolean {
    const hosted = this.#ports.table.get(module)?.hosted;
    if (!hosted || !pairOf(this.#ports, hosted.config).includes(this.#ports.agent.node))
      return false;
    const { state, readiness, replica } = hosted.status();
    return state === 'SECOND' && readiness === 'Ready' && replica?.peerState === 'connected';
  }

  /** Follows the configuration, renews the alerts, and starts what is due. Never rejects. */
  async look(): Promise<void> {
    const { table, record } = this.#ports;
    for (const module of this.#opened.keys()) this.#closeIfOutdated(module);
    for (const [module, { hosted }] of table) {
      if (hosted?.config.backup === undefined) continue;
      try {
        const state = await this.#state(module);
        void state.exchangeIfDue();
        if (!this.#scheduled.has(state) && this.#isDue(state)) this.#schedule(state);
        this.#rehearsals.runIfDue(state);
        this.#judge(state);
      } catch (error) {
        record(module, `the schedule of backups was not checked: ${messageOf(error)}`);
      }
    }
  }

  #state(module: string): Promise<BackupState> {
    this.#closeIfOutdated(module);
    const { table } = this.#ports;
    const repository = table.hosted(module).config.backup?.repository;
    if (repository === undefined) throw new HoldfastError('HF-BACKUP-201', { module });
    const known = this.#opened.get(module);
    if (known !== undefined) return known.state;
    const entry = table.entry(module);
    const opening = BackupState.open(this.#ports, module, repository).then((state) => {
      entry.backupStatus = (config) =>
        config.repository === repository ? state.status(config) : undefined;
      // The previous agent may have ended in the middle of its work.
      if (state.record.rejected.length > 0 || state.record.facts.latest) this.#cleanUp(state);
      return state;
    });
    this.#opened.set(module, { entry, repository, state: opening });
    return opening;
  }

  #closeIfOutdated(module: string): void {
    const [known, entry] = [this.#opened.get(module), this.#ports.table.get(module)];
    if (known === undefined) return;
    if (known.entry === entry && known.repository === entry.hosted?.config.backup?.repository)
      return;
    this.#opened.delete(module);
    void known.state.then((state) => state.close());
    for (const name of alertNames) this.#ports.alerts.clear(alertId(name, { module }));
  }

  #isDue({ module, config: { everyMs }, record, work }: BackupState): boolean {
    if (everyMs === null || work.some(({ kind }) => kind !== 'rehearsal')) return false;
    const { agent, table, clusterId } = this.#ports;
    const { latest } = record.facts;
    const dirs = replicatedDirsOf(table.hosted(module).config);
    const waitMs = latest?.cluster === clusterId ? intervalAfter(latest, dirs, everyMs) : everyMs;
    return isDue(record, waitMs, agent.node, Date.now()) && this.isStandby(module);
  }

  #schedule(state: BackupState): void {
    const backUpIfDue = async (): Promise<void> => {
      // The other server may have made it, and so may whoever had this repository before.
      await state.exchange();
      if (state.record.facts.latest === null) await this.list(state.module).catch(() => null);
      if (this.#isDue(state)) await this.#backUp(state);
    };
    this.#scheduled.add(state);
    this.#jobs
      .take(state.module, backUpIfDue)
      // The job has recorded its failure.
      .catch(() => null)
      .finally(() => this.#scheduled.delete(state));
  }

  #inTurn(state: BackupState): Promise<Backup> {
    return this.#jobs.take(state.module, () => this.#backUp(state));
  }

  async #backUp(state: BackupState): Promise<Backup> {
    const { module } = state;
    if (!this.isStandby(module)) throw new HoldfastError('HF-BACKUP-210', { module });
    const job = new BackupJob(this.#ports, state);
    try {
      const backup = await state.during('backup', (report) => job.backUp(report));
      if (state.config.keep !== 'all' && isPruneDue(state.record, Date.now())) this.#prune(state);
      return backup;
    } catch (error) {
      this.#cleanUp(state);
      throw error;
    } finally {
      if (!state.signal.aborted) this.#judge(state);
    }
  }

  /** If this fails, the next backup does the same, and reports its failure. */
  #cleanUp(state: BackupState): void {
    const job = new BackupJob(this.#ports, state);
    delay(settleMs, null, { ref: false })
      .then(() => this.#jobs.take(state.module, () => job.cleanUp()))
      .catch(() => null);
  }

  /** Pruning locks the repository, so it ends when somebody else needs that, or this server. */
  #prune(state: BackupState): void {
    if (state.work.length > 0) return;
    const abort = new AbortController();
    const timer = setInterval(() => {
      if (state.work.length > 1 || !this.isStandby(state.module)) abort.abort();
    }, lookMs);
    const job = new BackupJob(this.#ports, state);
    void state
      .during('prune', (report) => {
        report({ step: 'freeing space', doneBytes: 0, totalBytes: null });
        return job.prune(abort.signal);
      })
      .finally(() => clearInterval(timer));
  }

  #judge(state: BackupState): void {
    const { module, record, config } = state;
    const { latest, failure } = record.facts;
    const nowMs = Date.now();
    const isRunning = state.isSaving || this.#scheduled.has(state);
    state.isOverdue =
      config.everyMs !== null &&
      isOverdue(record, config.everyMs, nowMs) &&
      (state.isOverdue || !isRunning || !mayStillRun(record, config.everyMs, nowMs));
    const since = () => zonedTime(latest?.wallMs ?? record.sinceWallMs);
    const growth = config.keep === 'all' ? null : retentionFailure(record, nowMs);
    const messages = {
      backupMissed: state.isOverdue ? `${module} has had no backup since ${since()}` : null,
      backupFailed: failure && `the last backup of ${module} has failed: ${failure.error.message}`,
      backupProof: this.#rehearsals.trouble(state),
      backupRetention: growth && `old backups of ${module} stay: ${growth.error.message}`,
    };
    for (const name of alertNames) {
      const message = messages[name];
      this.#ports.alerts.set(alertId(name, { module }), message !== null, 'warning', message ?? '');
    }
  }
}
