/** Proves the latest backup by starting the application on it, on the secondary. */
import type { Repository } from '../../backup/repository.ts';
import { removeAbandoned } from '../../backup/scratch.ts';
import { listBackups } from '../../backup/snapshots.ts';
import { type Backup, type BackupProof, shortId } from '../../contract/backup.ts';
import { RestPeriods } from '../../core/schedule.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { Turns } from '../../system/keyed-queue.ts';
import { drillOf } from '../../agent/drill/settings.ts';
import type { BackupPorts } from './ports.ts';
import { isProofDue, proofTrouble, replaces, retryAfterMs } from '../../backup/proof-schedule.ts';
import { scratchOf, type Started, withStartedBackup } from './start.ts';
import type { BackupState, ReportProgress } from './state.ts';

type Result = Pick<Started, 'outcome' | 'recoveryMs' | 'error'> & { readonly backup: Backup };

const lookMs = 100;
/** A scheduled rehearsal waits until the secondary has been at rest for this long. */
const restMs = 60_000;
const stallMs = 3600_000;
/** The time that a takeover gets before the extracted files are removed. */
const lingerMs = 5000;
/** A backup that cannot be read is of no more use than one that does not start. */
const unreadable = /^HF-BACKUP-(?:20[2-5]|304|311)$/;

const endedBy = (cause: string) => new HoldfastError('HF-BACKUP-317', { cause });

/** A new backup may displace the latest one just after that has been chosen. */
async function hasExpired(repository: Repository, { id, wallMs }: Backup): Promise<boolean> {
  const all = await listBackups(repository).catch(() => []);
  return all.every((one) => one.id !== id) && all.some((one) => one.wallMs > wallMs);
}

export class BackupRehearsals {
  readonly #ports: BackupPorts;
  readonly #isStandby: (module: string) => boolean;
  /** A server has room for one extracted backup at a time. */
  readonly #turns = new Turns(Infinity);
  readonly #rests = new RestPeriods<BackupState>(restMs);
  #pending = 0;

  constructor(ports: BackupPorts, isStandby: (module: string) => boolean) {
    this.#ports = ports;
    this.#isStandby = isStandby;
  }

  /** Removes what killed commands and former agents have extracted. */
  async sweep(): Promise<void> {
    const { paths, table } = this.#ports;
    const dirs = [...table].flatMap(([, { hosted }]) =>
      hosted?.config.backup ? scratchOf(paths, hosted.config) : [],
    );
    for (const dir of new Set([paths.state, ...dirs])) await removeAbandoned(dir);
  }

  /** Resolves with the proof, whatever its outcome. Rejects with HF-BACKUP-304 or -318. */
  run(state: BackupState): Promise<BackupProof> {
    this.#pending++;
    return this.#turns.take('', () => this.#prove(state)).finally(() => this.#pending--);
  }

  runIfDue(state: BackupState): void {
    const { module, config } = state;
    const { table, record } = this.#ports;
    const everyMs = config.rehearseEveryMs;
    if (everyMs === null || !this.#isFit(module)) return;
    const rests =
      this.#isStandby(module) &&
      table.operations.activityOf(module) === undefined &&
      !table.hosted(module).status().maintenance;
    if (!this.#rests.allows(state, rests, everyMs, performance.now()) || this.#pending > 0) return;
    if (!isProofDue(state.status(), Date.now())) return;
    // Not every attempt leaves a proof.
    this.#rests.putOff(state, retryAfterMs(everyMs), performance.now());
    this.run(state).catch((error: unknown) =>
      record(module, `the rehearsal of a backup did not begin: ${messageOf(error)}`),
    );
  }

  /** Returns the message of the alert, or null. */
  trouble(state: BackupState): string | null {
    const { module } = state;
    return this.#isFit(module) ? proofTrouble(module, state.status(), Date.now()) : null;
  }

  #isFit(module: string): boolean {
    return drillOf(this.#ports.table.hosted(module).config) !== undefined;
  }

  async #prove(state: BackupState): Promise<BackupProof> {
    const { module } = state;
    if (!this.#isStandby(module)) throw new HoldfastError('HF-BACKUP-318', { module });
    return state.during('rehearsal', async (report) => {
      const { backup, outcome, recoveryMs, error } = await this.#startLatest(state, report);
      const proof: BackupProof = {
        ...{ backupId: backup.id, backupWallMs: backup.wallMs, node: this.#ports.agent.node },
        ...{ endedWallMs: Date.now(), outcome, recoveryMs, error: error?.toRecord() ?? null },
      };
      const why = error === null ? '' : `: ${error.message}`;
      this.#ports.record(module, `rehearsal of backup ${shortId(backup)} ${outcome}${why}`);
      const passed = outcome === 'passed' && { lastPassedProof: proof };
      if (replaces(proof, state.record.facts.lastProof))
        await state.note({ lastProof: proof, ...passed });
      return proof;
    });
  }

  async #startLatest(state: BackupState, report: ReportProgress): Promise<Result> {
    const { module, repository } = state;
    const { paths, table } = this.#ports;
    const { signal, onProgress, timer } = this.#watch(state, report);
    let backup: Backup | null = state.record.facts.latest;
    try {
      const latest = (await listBackups(repository, signal)).find(({ kind }) => kind === 'regular');
      if (latest === undefined) throw new HoldfastError('HF-BACKUP-304', { module });
      backup = latest;
      const order = {
        ...{ paths, repository, backup, signal, onProgress, lingerMs, runsProbe: true },
        ...{ config: table.hosted(module).config, ...this.#experience(state) },
      };
      return { backup, ...(await withStartedBackup(order, (started) => started)) };
    } catch (error) {
      if (backup === null || !(error instanceof HoldfastError)) throw error;
      const hasFailed = unreadable.test(error.code) && !(await hasExpired(repository, backup));
      const outcome = hasFailed ? 'failed' : 'interrupted';
      return { backup, outcome, recoveryMs: null, error };
    } finally {
      clearInterval(timer);
    }
  }

  /** Returns what tells a fault of the backup from one of the sandbox. */
  #experience({ module, record }: BackupState) {
    const { table, proofOf } = this.#ports;
    const proof = proofOf(module);
    const hasPassedDrill = (table.entry(module).lastDrills ?? []).some(
      ({ kind, outcome }) => kind === 'rehearsal' && outcome === 'passed',
    );
    return {
      hasPassed: hasPassedDrill || record.facts.lastPassedProof !== null,
      ...(proof && { use: proof.useOrder, obstacle: proof.obstacle }),
    };
  }

  /** The signal aborts when this server has more urgent work, or the repository hangs. */
  #watch(state: BackupState, report: ReportProgress) {
    const abort = new AbortController();
    let last = { doneBytes: 0, byMs: performance.now() + stallMs };
    const onProgress: ReportProgress = (progress) => {
      const { doneBytes, totalBytes } = progress;
      // The start has a limit of its own.
      if (totalBytes === null) last = { doneBytes, byMs: Infinity };
      else if (doneBytes > last.doneBytes) last = { doneBytes, byMs: performance.now() + stallMs };
      report(progress);
    };
    const timer = setInterval(() => {
      if (state.signal.aborted) abort.abort(endedBy('a change of the repository'));
      if (!this.#isStandby(state.module)) abort.abort(endedBy('a takeover, a resync or a stop'));
      if (performance.now() > last.byMs) abort.abort(endedBy('an hour without progress'));
    }, lookMs);
    return { signal: abort.signal, onProgress, timer };
  }
}
