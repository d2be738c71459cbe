/** Carries out the steps of `sync` on the server that is made equal. */
import { existsSync } from 'node:fs';
import { appendFile, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { listedUnits } from '../../checkers/listed-units.ts';
import { isPrimary } from '../../contract/primary.ts';
import { contentsIn } from '../../sync/candidate.ts';
import { runTask, syncFolderOf, syncHome } from '../../sync/run.ts';
import { type Made, SyncStore } from '../../sync/store.ts';
import { journalBeside } from '../../sync/tasks.ts';
import { overridesOf } from '../../machine/unit-files.ts';
import { fullUnitName } from '../../core/checks/unit-properties.ts';
import { replicatedDirsOf } from '../../config/conflicts.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { isModuleName } from '../../module/name.ts';
import { systemctl } from '../../protect/commands.ts';
import { statesOf } from '../../protect/local-server.ts';
import { makePrivateFolder } from '../../system/durable.ts';
import { Turns } from '../../system/keyed-queue.ts';
import { configOf, leftOut, ownNames, recordOf, statusOf, type SyncParts } from './parts.ts';
import type { Applied, Member, SyncStep, SyncStepOf } from './steps.ts';

/** With these, waiting would not make a rehearsal possible. */
const unfit = ['HF-DRILL-001', 'HF-DRILL-003', 'HF-DRILL-005', 'HF-DRILL-012', 'HF-DRILL-014'];

export class Target {
  readonly #parts: SyncParts;
  readonly #turns = new Turns(Infinity);
  /** The id of each module's staged change. */
  readonly #staged = new Map<string, string | null>();

  constructor(parts: SyncParts) {
    this.#parts = parts;
  }

  /** Completes what a crash has interrupted. Never rejects. */
  async resume(): Promise<void> {
    const { paths } = this.#parts;
    for (const module of (await readdir(syncHome(paths)).catch(() => [])).filter(isModuleName)) {
      await this.#complete(module).catch((error: unknown) =>
        this.#record(module, `an interrupted sync fails: ${messageOf(error)}`),
      );
    }
  }

  async #complete(module: string): Promise<void> {
    const { paths } = this.#parts;
    const isRenumbering = existsSync(journalBeside(syncFolderOf(paths, module)));
    if (!isRenumbering && this.#store(module).unfinished().length === 0) return;
    this.#audit(module, await runTask(paths, module, 'resume', {}));
    this.#record(module, 'an interrupted sync has been completed');
  }

  async describe(module: string): Promise<Member> {
    const status = statusOf(this.#parts, module);
    const record = await recordOf(this.#parts, module);
    const hasNeverRun = status?.state === 'STOP' && this.#hasNoCopy(module);
    const isNew = status === null || record?.stage === 'joining' || hasNeverRun;
    const hasRecord = record !== undefined;
    return { node: this.#parts.agent.node, names: ownNames(this.#parts), status, isNew, hasRecord };
  }

  carryOut(step: SyncStep): Promise<object> {
    if (step.step === 'describe') return this.describe(step.module);
    if (step.step === 'compare' && step.purpose !== 'stage') return this.#compare(step);
    return this.#turns.take(step.module, async (): Promise<object> => {
      this.#refusePrimary(step.module);
      if (step.step === 'compare') return this.#compare(step);
      if (step.step === 'install') return this.#install(step);
      if (step.step === 'renumber') return this.#renumber(step);
      if (this.#staged.get(step.module) !== step.id)
        throw new HoldfastError('HF-SYNC-005', { path: this.#store(step.module).staged });
      return step.step === 'upload' ? this.#upload(step) : this.#apply(step);
    });
  }

  #refusePrimary(module: string): void {
    if (isPrimary(statusOf(this.#parts, module)))
      throw new HoldfastError('HF-SYNC-004', { module, node: this.#parts.agent.node });
  }

  #hasNoCopy(module: string): boolean {
    const config = configOf(this.#parts, module);
    const { state, pair } = statusOf(this.#parts, module) ?? {};
    const dirs = config === undefined ? [] : replicatedDirsOf(config);
    if (state !== 'STOP' || pair?.copy !== 'none' || pair.promised > 0) return false;
    return dirs.length > 0 && !dirs.some((dir) => existsSync(join(dir, '.holdfast-copy')));
  }

  /** Until its first copy, the directories of a module hold this server's own files. */
  #surroundings(module: string) {
    const { agent } = this.#parts;
    const all = agent.configs().map((config) => ({
      module: config.name,
      dirs: this.#hasNoCopy(config.name) ? [] : replicatedDirsOf(config),
      units: config.service.mode === 'light' ? [] : listedUnits(config).map(fullUnitName),
    }));
    const others = all.filter((one) => one.module !== module);
    return { node: agent.node, others, replicas: all.flatMap(({ dirs }) => dirs) };
  }

  async #compare({ module, ...step }: SyncStepOf<'compare'>) {
    if (step.purpose === 'stage') await this.#complete(module);
    const config = configOf(this.#parts, module);
    const { ignored: own = [], compared: named = [] } = config?.inspect ?? {};
    const shown = (config ? listedUnits(config) : []).map(fullUnitName).flatMap(overridesOf);
    const ignored = [...own, ...(await leftOut(this.#parts))];
    const order = { ...step, ...this.#surroundings(module), ignored, configured: { shown, named } };
    const look = (inUse: readonly string[]) =>
      runTask(this.#parts.paths, module, 'difference', { ...order, inUse });
    const first = await look([]);
    const inUse = first.id === null || step.choices.overwrite ? [] : await this.#inUse(module);
    const difference = inUse.length === 0 ? first : await look(inUse);
    if (step.purpose === 'stage') this.#staged.set(module, difference.id);
    return difference;
  }

  /** Returns the files of the other modules that serve here. */
  async #inUse(module: string): Promise<string[]> {
    const { agent } = this.#parts;
    const files: string[] = [];
    for (const one of agent.status().modules) {
      if (one.name !== module && (isPrimary(one) || (one.mode === 'farm' && one.state === 'UP')))
        files.push(...(await agent.observation.keptEqual(one.name)).paths);
    }
    return files;
  }

  async #install({ module, lacks }: SyncStepOf<'install'>) {
    const { replicas } = this.#surroundings(module);
    const config = configOf(this.#parts, module);
    try {
      await runTask(this.#parts.paths, module, 'install', { lacks, replicas });
    } finally {
      // A package enables its units, but only the module may start them.
      if (config) await systemctl('disable', (await statesOf(listedUnits(config))).enabled);
    }
    this.#audit(
      module,
      lacks.map(({ name }) => ({ action: 'install', path: name })),
    );
    this.#record(module, `sync has installed ${lacks.map(({ name }) => name).join(', ')}`);
    return {};
  }

  async #renumber({ module, renumberings }: SyncStepOf<'renumber'>) {
    const { paths } = this.#parts;
    makePrivateFolder(syncFolderOf(paths, module));
    const order = { ...this.#surroundings(module), renumberings };
    const failed = await runTask(paths, module, 'renumber', order);
    for (const { kind, name, from, to } of renumberings)
      this.#record(module, `sync has renumbered the ${kind} ${name} from ${from} to ${to}`);
    this.#audit(
      module,
      renumberings.map(({ kind, name }) => ({ action: `renumber-${kind}`, path: name })),
    );
    return { failed };
  }

  async #upload({ module, parts }: SyncStepOf<'upload'>) {
    const folder = contentsIn(this.#store(module).staged);
    for (const { checksum, data } of parts)
      await appendFile(join(folder, checksum), Buffer.from(data, 'base64'), { mode: 0o600 });
    return {};
  }

  async #apply({ module, rehearsal, source }: SyncStepOf<'apply'>): Promise<Applied> {
    const isStandby = statusOf(this.#parts, module)?.state === 'SECOND';
    if (rehearsal === 'required' || (rehearsal === 'ifPossible' && isStandby)) {
      const result = await this.#rehearse(module, source);
      if (rehearsal === 'required' || result.outcome !== 'impossible') return result;
    }
    return { outcome: 'unrehearsed', keptIn: await this.#commit(module, source) };
  }

  async #rehearse(module: string, source?: string): Promise<Applied> {
    const { drills } = this.#parts;
    let committing: Promise<string | null> | undefined;
    const commit = async () => void (await (committing = this.#commit(module, source)));
    const { outcome, reason, text } = await drills
      .rehearseChange(module, this.#store(module).staged, commit)
      .catch((error: unknown) => {
        if (!(error instanceof HoldfastError)) throw error;
        return { outcome: 'interrupted', reason: error as HoldfastError, text: error.message };
      });
    if (committing !== undefined) return { outcome: 'rehearsed', keptIn: await committing };
    if (unfit.includes(reason?.code ?? '')) return { outcome: 'impossible', reason: text };
    return { outcome: outcome === 'failed' ? 'failed' : 'postponed', reason: text };
  }

  async #commit(module: string, source?: string): Promise<string | null> {
    this.#refusePrimary(module);
    this.#staged.delete(module);
    const { keptIn, made } = await runTask(this.#parts.paths, module, 'commit', {});
    this.#audit(module, made, source);
    const kept = keptIn === null ? '' : `, and has kept the former files in ${keptIn}`;
    this.#record(module, `sync has changed this server${kept}`);
    return keptIn;
  }

  #audit(module: string, made: readonly Made[], source?: string): void {
    for (const one of made)
      this.#parts.auditChange?.({ module, ...one, ...(source && { source }) });
  }

  #store(module: string): SyncStore {
    return new SyncStore(syncFolderOf(this.#parts.paths, module));
  }

  #record(module: string, text: string): void {
    this.#parts.journal.append({ module, kind: 'config', text, data: {} });
  }
}
