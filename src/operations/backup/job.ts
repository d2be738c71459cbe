/** Makes one backup on this server, and removes the old ones. */
import { randomBytes } from 'node:crypto';
import { lstat } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { hasCode, removeStaleLocks } from '../../backup/restic.ts';
import { restoreNotePaths } from '../../backup/restore-note.ts';
import * as snapshots from '../../backup/snapshots.ts';
import { bytesText } from '../../config/values.ts';
import { volumesOf } from '../../config/volumes.ts';
import { type Backup, type BackupFailure, shortId } from '../../contract/backup.ts';
import { lackOfData } from '../../core/protection/risks.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { controlSocket } from '../../agent/mirror/engine/process.ts';
import type { BackupPorts } from './ports.ts';
import { rememberedMax, withRejected } from '../../backup/record.ts';
import { noteDirsOf } from '../../agent/mirror/restore-gate.ts';
import type { BackupState, ReportProgress } from './state.ts';

/** A repository that hangs must not prevent all later backups. */
const stallMs = 3600_000;
/** How often, and at what interval, a backup tries again while another program holds a lock. */
const patience = { tries: 12, everyMs: 5000 };

export class BackupJob {
  readonly #ports: BackupPorts;
  readonly #state: BackupState;

  constructor(ports: BackupPorts, state: BackupState) {
    this.#ports = ports;
    this.#state = state;
  }

  /** Returns the backups, newest first. The repository corrects what the servers remember. */
  async list(): Promise<Backup[]> {
    const state = this.#state;
    const before = state.record.facts.latest;
    const listed = await snapshots.listBackups(state.repository);
    const sizes = new Map(state.record.facts.sizes);
    const all = listed.map((one) => ({ ...one, bytes: sizes.get(shortId(one)) ?? one.bytes }));
    const latest = all.find(({ kind }) => kind === 'regular') ?? null;
    const isWrong = before === null ? latest !== null : all.every(({ id }) => id !== before.id);
    // A backup that is under way records itself, with its size, once it has proved to be whole.
    const isUnderWay = state.work.some(
      ({ kind, node, beganWallMs }) =>
        kind === 'backup' && node === latest?.node && beganWallMs <= latest.wallMs,
    );
    if (isWrong && !isUnderWay && state.record.facts.latest === before)
      await state.note({ latest });
    return all;
  }

  /** Backs up a view of this secondary, and records the outcome. */
  async backUp(report: ReportProgress): Promise<Backup> {
    const state = this.#state;
    const latest = await this.save('regular', report).catch(async (cause: unknown) => {
      const error = this.#explained(cause);
      this.#ports.record(state.module, `backup failed: ${error.message}`);
      await state.note({ failure: this.#failureOf(error) });
      throw error;
    });
    await state.note({ latest, failure: null });
    // A restore may need any backup. Without the record, the next agent would reject this one.
    if (!state.isStored || (await this.#isRestoring())) return latest;
    report({ step: 'removing old backups', doneBytes: 0, totalBytes: null });
    await this.#retain('forgetFailure', () =>
      snapshots.forgetExpired(state.repository, this.#ports.clusterId, state.config.keep),
    );
    return latest;
  }

  async #isRestoring(): Promise<boolean> {
    const dirs = noteDirsOf(this.#ports.table.hosted(this.#state.module).config);
    const notes = await Promise.allSettled(restoreNotePaths(dirs).map((path) => lstat(path)));
    const isUnfinished = notes.some(({ status }) => status === 'fulfilled');
    return isUnfinished || this.#state.work.some(({ kind }) => kind === 'restore');
  }

  /** Before a restore, the application is stopped, so the directories are read without a view. */
  async save(kind: Backup['kind'], report: ReportProgress, signal?: AbortSignal): Promise<Backup> {
    const state = this.#state;
    const { module } = state;
    const { agent, contentsOf, clusterId: cluster, record } = this.#ports;
    const risks = kind === 'regular' ? (agent.protection?.risks(module).risks ?? []) : [];
    const lack = lackOfData(risks, agent.node);
    if (lack) throw new HoldfastError('HF-BACKUP-220', { module, reason: lack.text });
    const [contents, earlier] = await Promise.all([contentsOf(module), this.list()]);
    const attempt = `${Date.now().toString(36)}${randomBytes(3).toString('hex')}`;
    await state.change((one) => ({ ...one, open: [...one.open, attempt] }));
    const order = { ...contents, kind, cluster, attempt, earlier };
    const bytes = await this.#write(order, report, signal).catch(async (error: unknown) => {
      await state.change((one) => withRejected(one, [attempt]));
      throw error;
    });
    await state.change((one) => ({ ...one, open: one.open.filter((name) => name !== attempt) }));
    const backup = { ...(await snapshots.backupFrom(state.repository, attempt)), bytes };
    const sizes = state.record.facts.sizes.slice(1 - rememberedMax);
    await state.note({ sizes: [...sizes, [shortId(backup), bytes]] });
    record(module, `backup ${shortId(backup)} made: ${bytesText(bytes)}`);
    return backup;
  }

  async #write(order: snapshots.SaveOrder, report: ReportProgress, given?: AbortSignal) {
    const { module, repository } = this.#state;
    const stall = new AbortController();
    const signal = AbortSignal.any([this.#state.signal, stall.signal, given ?? []].flat());
    const giveUp = () => stall.abort(this.#explained('it has made no progress for an hour'));
    const timer = setTimeout(giveUp, stallMs);
    let doneBytes = 0;
    const onProgress: ReportProgress = (progress) => {
      if (progress.doneBytes !== doneBytes) timer.refresh();
      doneBytes = progress.doneBytes;
      report(progress);
    };
    const volumes = volumesOf(this.#ports.table.hosted(module).config);
    const view = { module, control: controlSocket(this.#ports.paths, module), volumes };
    const options = { signal, ...(order.kind === 'regular' && { view, isBackground: true }) };
    try {
      for (let tries = 1; ; tries++) {
        try {
          return await snapshots.saveSnapshot(repository, { ...order, onProgress }, options);
        } catch (error) {
          if (!hasCode(error, 'HF-BACKUP-206') || tries === patience.tries) throw error;
        }
        report({ step: 'waiting for a lock', doneBytes: 0, totalBytes: null });
        await delay(patience.everyMs);
      }
    } finally {
      clearTimeout(timer);
    }
  }

  /** Removes what a killed restic has left. Only its own server can tell that its lock is stale. */
  async cleanUp(): Promise<void> {
    await removeStaleLocks(this.#state.repository, this.#state.signal);
    await snapshots.forgetRejected(this.#state.repository);
  }

  /** It gives way when `signal` aborts, and is then repeated after the next backup. */
  prune(signal: AbortSignal): Promise<void> {
    const state = this.#state;
    return this.#retain('pruneFailure', async () => {
      try {
        await snapshots.prune(state.repository, signal);
        await state.note({ prunedWallMs: Date.now() });
      } catch (error) {
        if (signal.aborted) return removeStaleLocks(state.repository);
        // One that has used up its time must not hold back the next backup as well.
        if (!hasCode(error, 'HF-BACKUP-206')) await state.note({ prunedWallMs: Date.now() });
        throw error;
      }
    });
  }

  async #retain(fact: 'forgetFailure' | 'pruneFailure', work: () => Promise<void>): Promise<void> {
    const before = this.#state.record.facts[fact];
    try {
      await work();
      if (before !== null) await this.#state.note({ [fact]: null });
    } catch (error) {
      await this.#state.note({ [fact]: this.#failureOf(this.#explained(error), before?.wallMs) });
    }
  }

  #explained(cause: unknown): HoldfastError {
    if (cause instanceof HoldfastError) return cause;
    const where = { module: this.#state.module, node: this.#ports.agent.node };
    return new HoldfastError('HF-BACKUP-217', { ...where, reason: messageOf(cause) });
  }

  #failureOf(error: HoldfastError, wallMs = Date.now()): BackupFailure {
    return { node: this.#ports.agent.node, wallMs, error: error.toRecord() };
  }
}
