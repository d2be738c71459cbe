/** Carries out the steps of `protect` and `unprotect` on this server. Those that undo something can be repeated. */
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, symlink } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { unordered } from '../agent/journal/order-context.ts';
import { listedUnits } from '../checkers/listed-units.ts';
import { isAutomaticPrimary } from '../contract/primary.ts';
import { CronJobs, type Remainder } from '../machine/jobs/cron-jobs.ts';
import { refuseHolders } from '../agent/mirror/engine/directory-holders.ts';
import { hasNftables } from '../agent/mirror/vip/reply-source.ts';
import { closeSync } from '../sync/run.ts';
import { removeOnly } from '../agent/watch/remove.ts';
import { readNote } from '../backup/restore-note.ts';
import { hasNamesake } from '../cluster/modules/first-start.ts';
import { stopOn } from '../cluster/modules/undo.ts';
import { allClientAddrsOf } from '../config/arrival.ts';
import { replicatedDirsOf } from '../config/conflicts.ts';
import { parseModuleConfig } from '../config/module.ts';
import { volumesOf } from '../config/volumes.ts';
import type { Agent, ModuleStatus } from '../contract/agent.ts';
import { fullUnitName } from '../core/checks/unit-properties.ts';
import type { SyncChange } from '../contract/answers/audit.ts';
import { HoldfastError } from '../errors.ts';
import { checkModuleName, moduleDirs } from '../module/name.ts';
import { searchHolders } from '../native/replica.ts';
import { tryReleaseScript } from '../presets/ask.ts';
import { readPresets } from '../presets/catalogue.ts';
import { ifMissing, syncDirectory } from '../system/durable.ts';
import { Turns } from '../system/keyed-queue.ts';
import type { Paths } from '../system/paths.ts';
import { makeFolders } from '../system/safe-path.ts';
import { DurableFile } from '../system/store.ts';
import { inSubprocess } from '../system/subprocess.ts';
import { within } from '../system/time-limit.ts';
import { run, systemctl } from './commands.ts';
import { ExtensionSteps } from './extension-steps.ts';
import {
  adoptGuest,
  forgetGuest,
  makeGuestFolders,
  reloadLibvirt,
  resumeGuest,
} from './guest-files.ts';
import { installNameLibrary, isNameFile } from './host-name.ts';
import { filledIn, formerTexts, restoreFiles, writeFiles } from './preset-files.ts';
import { type ProtectRecord, recordKind, type UnitStates } from './record.ts';
import {
  bringBack,
  createMissing,
  deleteCopy,
  filesIn,
  quarantineName,
  setAside,
  unmark,
} from './set-aside.ts';
import type { Step, StepOf } from './steps.ts';
import type { survey, SurveyOrder } from './survey.ts';
import { addLinks, isBootMask, linkedFiles, missingLinks, removeLinks } from './unit-links.ts';
import { statesOf, withHelpers, withoutLostTimers } from './unit-states.ts';
import {
  finishCopy,
  giveBack,
  plannedVolumes,
  clearStore,
  refuseMounts,
  type Shortage,
  shortageOf,
  withConfiguredVolumes,
} from './volume-files.ts';

export { statesOf };

export type ServerSurvey = Awaited<ReturnType<LocalServer['survey']>>;

/** The answer to every step but the survey. */
export interface ServerState {
  readonly node: string;
  readonly status: ModuleStatus | null;
  readonly record: Pick<ProtectRecord, 'id' | 'isDone' | 'ending'> | null;
  readonly notes: readonly string[];
  /** A server that cannot extend a module omits this. */
  readonly isExtending?: boolean;
  readonly isHalfRestored?: boolean;
  /** Present if the files of a volume that is mounted here would not fit into its directory. */
  readonly shortage?: Shortage | undefined;
}

export const surveyMs = 180_000;

const dirsOf = ({ plan }: ProtectRecord): string[] => plan.directories.map(({ path }) => path);

const storesOf = ({ plan }: ProtectRecord): string[] =>
  plannedVolumes(plan).map(({ store }) => store);
/** Returns the directories that make way for a copy. */
const placesOf = (record: ProtectRecord): string[] => [...dirsOf(record), ...storesOf(record)];

/** A disk that fails must not keep a module from being removed. */
async function hasRestoreNote(record: ProtectRecord): Promise<boolean> {
  return (await within(5000, readNote(placesOf(record)), () => null).catch(() => null)) !== null;
}

/** Runs the scripts that presets have for that, and returns why they have failed. */
async function afterRelease({ preset, units }: ProtectRecord['plan']): Promise<string[]> {
  // A preset that has become unreadable must not keep a module from being removed.
  const presets = await readPresets(preset?.split(', ') ?? []).catch(() => []);
  const failures = presets
    .filter(({ scripts }) => 'after_release' in scripts)
    .map((one) => tryReleaseScript(one, { units, isServing: true }));
  return (await Promise.all(failures)).filter((why) => why !== null);
}

async function relink({ links }: ProtectRecord): Promise<void> {
  for (const { path, target } of links) if (!existsSync(path)) await symlink(target, path);
}

async function reloadFor({ plan, files, links, keptLinks = [] }: ProtectRecord): Promise<void> {
  if (plan.guest !== undefined) await reloadLibvirt();
  if (files.length + links.length + keptLinks.length > 0) await run('systemctl', 'daemon-reload');
}

/** Guards the jobs of a record, and takes its units out of the boot. Can be repeated. */
export async function claim({ state }: Paths, record: ProtectRecord, isSource: boolean) {
  const { plan, jobs } = record;
  if (jobs?.hostName) await installNameLibrary();
  if (jobs !== undefined) await CronJobs.take(state, plan.module, jobs, isSource);
  const keptLinks = missingLinks(record.keptLinks);
  await addLinks(keptLinks);
  await systemctl('disable', (await statesOf(plan.units)).enabled);
  await relink(record);
}

export class LocalServer {
  readonly #agent: Agent;
  readonly #paths: Paths;
  readonly #auditChange: ((change: SyncChange) => void) | undefined;
  readonly #folder: string;
  readonly #turns = new Turns(Infinity);

  constructor(agent: Agent, paths: Paths, auditChange?: (change: SyncChange) => void) {
    this.#auditChange = auditChange;
    this.#agent = agent;
    this.#paths = paths;
    this.#folder = join(paths.state, 'protect');
  }

  async records(): Promise<ProtectRecord[]> {
    const files = (await ifMissing(readdir(this.#folder), [])).filter((name) =>
      name.endsWith('.json'),
    );
    const all = await Promise.all(files.map((name) => this.#read(name.slice(0, -'.json'.length))));
    return all.filter((record) => record !== null);
  }

  /** Describes the installed modules by their configuration in force. */
  modules() {
    const cluster = this.#agent.cluster().config;
    const all = this.#agent.status().modules.map(async ({ name, mode }) => {
      const xml = (await this.#agent.storedConfig(name)).inForce ?? '';
      const { config } = parseModuleConfig(xml, { name, cluster });
      const units = config === null ? [] : listedUnits(config).map(fullUnitName);
      return {
        name,
        units,
        vips: config === null ? [] : allClientAddrsOf(config),
        dirs: config === null ? [] : replicatedDirsOf(config),
        volumes: config === null ? [] : volumesOf(config),
        ignored: config?.inspect?.ignored ?? [],
        compared: config?.inspect?.compared ?? [],
        ack: config?.rfs?.ack ?? null,
        vars: config?.user?.vars ?? {},
        timing: config?.heart?.timing ?? null,
        readyPort: config?.ready?.port || null,
        readyPath: config?.ready?.path ?? null,
        isWatch: mode === 'light' && units.length === 1 && config?.vip === null,
      };
    });
    return Promise.all(all);
  }

  /** Returns the text of a file in the bin/ of a module, or an empty one. */
  script(module: string, file: string): Promise<string> {
    return ifMissing(readFile(join(moduleDirs(this.#paths, module).bin, file), 'utf8'), '');
  }

  async survey(order: SurveyOrder) {
    const modules = await this.modules();
    const replicated = modules.flatMap(({ dirs }) => dirs);
    const found = await inSubprocess<typeof survey>('survey', { ...order, replicated }, surveyMs);
    // An earlier version omits those that it lacks: the step `jobs`, UDP_REPLY_PORTS, or `Extension.inner`.
    const abilities: { movesJobs?: boolean; rewritesReplies?: boolean; widens?: boolean } = {
      movesJobs: true,
      widens: true,
      rewritesReplies: await hasNftables(),
    };
    return {
      ...found,
      ...abilities,
      modules,
      node: this.#agent.node,
      services: await this.#agent.processes(),
    };
  }

  /** Resolves with null if the module leaves the cron jobs alone, or is ending. */
  withJobs<T>(module: string, work: (jobs: CronJobs) => Promise<T>): Promise<T | null> {
    return this.#turns.take(module, async () => {
      const jobs = await CronJobs.open(this.#paths.state, module);
      return jobs !== null && (await this.#read(module))?.ending === null ? work(jobs) : null;
    });
  }

  /** Throws HF-PROTECT-024 if `unprotect` has come in between. */
  withExtension(module: string, work: (steps: ExtensionSteps) => Promise<void>): Promise<void> {
    return this.#turns.take(module, async () => {
      const record = await this.#read(module);
      if (record?.ending !== null) throw new HoldfastError('HF-PROTECT-024', { module });
      await work(this.#extensionSteps(record));
    });
  }

  /** Does nothing unless the module is complete, and no `unprotect` has begun. */
  unlessEnding(module: string, work: () => Promise<void>): Promise<void> {
    return this.#turns.take(module, async () => {
      const record = await this.#read(module);
      if (record?.isDone === true && record.ending === null) await work();
    });
  }

  async carryOut(step: Step): Promise<ServerState | ServerSurvey> {
    if (step.step === 'survey') return this.survey(step.order);
    const { module } = step;
    const notes =
      step.step === 'state' ? [] : await this.#turns.take(module, () => this.#change(step));
    const found = await this.#read(module);
    const record = found && { id: found.id, isDone: found.isDone, ending: found.ending };
    const status = this.#status(module);
    return {
      node: this.#agent.node,
      status,
      shortage: await shortageOf(status?.replica?.volumes ?? []),
      record,
      notes,
      isExtending: found?.open !== undefined,
      isHalfRestored: found?.isDone === true && (await hasRestoreNote(found)),
    };
  }

  async #change(step: Exclude<Step, StepOf<'survey' | 'state'>>): Promise<readonly string[]> {
    const { module } = step;
    const record = await this.#read(module);
    if (step.step === 'take' || step.step === 'reserve') {
      const isReserved = record?.stage === 'reserved' && record.id === step.assignment.id;
      if (record !== null && !isReserved) throw new HoldfastError('HF-PROTECT-024', { module });
      await (step.step === 'take' ? this.#take(step) : this.#reserve(step));
    } else if (step.step === 'join') await this.#join(step, record);
    else if (record === null) return [];
    else if (step.step === 'members')
      await this.#write({
        ...record,
        nodes: step.nodes,
        plan: { ...record.plan, servers: step.servers },
      });
    else if (step.step === 'start') await this.#start(record);
    else if (step.step === 'commit') await this.#write({ ...record, isDone: true });
    else if (step.step === 'jobs') return this.#acceptJobs(record, step);
    else if (step.step === 'extend') await this.#extensionSteps(record).adopt(step.extension);
    else if (step.step === 'stop') await this.#stop(record);
    else if (step.step === 'decide') await this.#write({ ...record, ending: step.ending });
    else return this.#release(await this.#withVolumes({ ...record, ending: step.ending }));
    return [];
  }

  async #reserve({ assignment }: StepOf<'reserve'>): Promise<void> {
    const before = await statesOf([...assignment.plan.units, ...assignment.everywhere]);
    const untouched = { aside: null, files: [], links: [], keptLinks: [], watches: [] };
    await this.#write({
      ...assignment,
      ...untouched,
      before,
      stage: 'reserved',
      isDone: false,
      ending: null,
    });
  }

  async #join(step: StepOf<'join'>, former: ProtectRecord | null): Promise<void> {
    const { module, assignment, archive } = step;
    if (former !== null && (former.id !== assignment.id || former.ending !== null))
      throw new HoldfastError('HF-PROTECT-024', { module });
    const isInstalled = this.#status(module)?.mode === assignment.plan.mode;
    if (former === null && isInstalled) {
      await stopOn(this.#agent, module);
      await this.#agent.uninstallModule(module);
    }
    // Half of `take` is undone first, so that the next record describes the server as it was.
    const isHalfTaken = former?.stage === 'joining' && former.aside === null && !isInstalled;
    if (isHalfTaken)
      await this.#release({ ...former, ending: { keeper: null, copy: 'deleted' } }, true);
    if (former === null || isHalfTaken) await this.#take(step);
    else if (!isInstalled)
      await this.#agent.installModule(module, Buffer.from(archive, 'base64'), false);
    const taken = await this.#read(module);
    if (taken !== null && this.#status(module)?.state === 'STOP')
      await this.#start({ ...taken, plan: assignment.plan, nodes: assignment.nodes });
    const started = await this.#read(module);
    if (started !== null) await this.#write({ ...started, stage: undefined });
  }

  /** Installs the module, and takes the units out of the boot. They keep running. */
  async #take({
    step,
    module,
    assignment,
    archive,
    lan,
    files: wanted,
  }: StepOf<'take' | 'join'>): Promise<void> {
    const agent = this.#agent;
    const { plan, everywhere } = assignment;
    const files = await filledIn(wanted, plan, {
      cluster: agent.cluster().config,
      node: agent.node,
      lan,
    });
    const units = await withHelpers(plan.units);
    const watching = (await this.modules()).filter(
      (one) => one.isWatch && one.units.some((unit) => units.includes(unit)),
    );
    if (this.#status(module) !== null && !watching.some(({ name }) => name === module)) {
      throw new HoldfastError('HF-MODULE-003', { name: module });
    }
    const before = await statesOf([...plan.units, ...everywhere]);
    const record: ProtectRecord = {
      ...assignment,
      keptLinks: missingLinks(assignment.keptLinks),
      // A server that fails to join must not undo the module on the others.
      isDone: step === 'join',
      ...(step === 'join' && { stage: 'joining' }),
      ending: null,
      aside: null,
      before,
      files: await formerTexts(files),
      links: await linkedFiles(before.enabled),
      watches: [],
    };
    for (const { name } of watching) {
      const packed = Buffer.from(await agent.packageModule(name)).toString('base64');
      record.watches.push({
        name,
        archive: packed,
        wasStarted: this.#status(name)?.state !== 'STOP',
      });
    }
    await this.#write(record);
    for (const { name } of watching) await removeOnly(agent, this.#paths, name);
    await claim(this.#paths, record, plan.servers[0] === agent.node);
    await writeFiles(files);
    await reloadFor(record);
    await systemctl('enable', everywhere);
    await systemctl(files.length > 0 ? 'restart' : 'start', everywhere);
    await agent.installModule(module, Buffer.from(archive, 'base64'), false);
  }

  #extensionSteps(record: ProtectRecord): ExtensionSteps {
    return new ExtensionSteps(record, {
      agent: this.#agent,
      paths: this.#paths,
      write: (next) => this.#write(next),
      claim: (wider, isSource) => claim(this.#paths, wider, isSource).then(() => reloadFor(wider)),
    });
  }

  async #acceptJobs({ ending }: ProtectRecord, { module, shares, force }: StepOf<'jobs'>) {
    const jobs = await CronJobs.open(this.#paths.state, module);
    // The sender may not know yet that it has been replaced.
    if (jobs === null || ending !== null || isAutomaticPrimary(this.#status(module)))
      throw new HoldfastError('HF-PROTECT-024', { module });
    return jobs.accept(shares, force);
  }

  async #releaseJobs({ plan }: ProtectRecord, remainder: Remainder): Promise<string[]> {
    const jobs = await CronJobs.open(this.#paths.state, plan.module);
    return ((await jobs?.release(remainder)) ?? []).map(
      (path) =>
        `Its cron jobs in ${path} keep their guard on ${this.#agent.node}, and do not run there.`,
    );
  }

  async #start(record: ProtectRecord): Promise<void> {
    const { module, mode, servers, units, guest } = record.plan;
    await systemctl('stop', await withHelpers(units));
    if (guest !== undefined && servers[0] === this.#agent.node) await adoptGuest(guest);
    if (dirsOf(record).length > 0) refuseHolders(module, await searchHolders(dirsOf(record)));
    if (mode === 'farm') await this.#agent.command(module, 'start');
    else if (servers[0] === this.#agent.node) await this.#lead(record);
    else await this.#follow(record);
  }

  async #lead({ plan }: ProtectRecord): Promise<void> {
    const { module } = plan;
    for (const volume of plannedVolumes(plan)) {
      refuseMounts(volume.dir, this.#agent.node);
      await finishCopy(volume);
    }
    try {
      await unordered(() => this.#agent.prim(module, false, false));
    } catch (error) {
      // The arbiter remembers an earlier mirror of this name, which no server has any more.
      if (!hasNamesake(this.#status(module), this.#agent.node)) throw error;
      await unordered(() => this.#agent.prim(module, false, true));
    }
  }

  async #follow(record: ProtectRecord): Promise<void> {
    await createMissing(record.folders);
    if (record.plan.guest !== undefined) makeGuestFolders(record.plan.guest);
    for (const store of storesOf(record)) makeFolders(store, 0o700);
    if (record.aside?.isReplaced !== true) {
      const folder = record.aside?.folder ?? quarantineName(Date.now());
      await this.#write({ ...record, aside: { folder, filled: [], isReplaced: false } });
      for (const dir of placesOf(record)) await setAside(dir, folder, record.notReplicated);
      const filled = placesOf(record).filter((dir) => existsSync(filesIn(dir, folder)));
      await this.#write({ ...record, aside: { folder, filled, isReplaced: true } });
    }
    await this.#agent.second(record.plan.module, dirsOf(record).length > 0 ? 'fullsync' : 'plain');
  }

  async #stop({ plan }: ProtectRecord): Promise<void> {
    const status = this.#status(plan.module);
    // A module of `watch` may have the same name.
    if (status?.mode !== plan.mode) return;
    await stopOn(this.#agent, plan.module);
  }

  /** Notes which volumes the module has by now, before its configuration is gone. */
  async #withVolumes(record: ProtectRecord): Promise<ProtectRecord> {
    const { module: name, mode } = record.plan;
    const stored = await this.#agent.storedConfig(name).catch(() => null);
    const cluster = this.#agent.cluster().config;
    const { config } = parseModuleConfig(stored?.inForce ?? '', { name, cluster });
    if (config?.service.mode !== mode) return record;
    const directories = withConfiguredVolumes(record.plan.directories, config);
    const next = { ...record, plan: { ...record.plan, directories } };
    if (!isDeepStrictEqual(directories, record.plan.directories)) await this.#write(next);
    return next;
  }

  async #release(record: ProtectRecord, keepsSync = false): Promise<readonly string[]> {
    const { plan, ending, before, everywhere } = record;
    const { node } = this.#agent;
    await this.#stop(record);
    if (this.#status(plan.module)?.mode === plan.mode)
      await this.#agent.uninstallModule(plan.module);
    for (const dir of [...dirsOf(record), ...(record.open?.extension.dirs ?? [])])
      await unmark(dir);
    const dirs = dirsOf(record).join(', ');
    const copies = plan.directories.map(({ path, volume }) => volume?.store ?? path).join(', ');
    const isKeeper = ending?.keeper === node;
    if (plan.guest !== undefined && !isKeeper) await forgetGuest(plan.guest);
    const isAsBefore = !isKeeper && (dirs === '' || (await this.#returnFiles(record)));
    const name = record.jobs?.hostName?.name ?? hostname();
    const notes: string[] = [];
    for (const volume of plannedVolumes(plan)) {
      if (isKeeper) await giveBack(volume);
      for (const path of await clearStore(volume.store))
        notes.push(
          `${path} on ${node} still holds a former copy of the volume ${volume.dir}, or its quarantine.`,
        );
    }
    for (const { path, former } of record.files) {
      if (!isAsBefore && name !== hostname() && isNameFile(path, plan.module)) {
        notes.push(`${path} stays on ${node}, because the data needs the host name ${name}.`);
        continue;
      }
      if (!isAsBefore && !isKeeper && isBootMask(path)) {
        notes.push(`${path} stays on ${node}, and keeps that unit out of the boot.`);
        continue;
      }
      await restoreFiles([{ path, former }]);
    }
    // Its own data needs its own configuration. Without data, only what `protect` brought is undone.
    const revert = dirs === '' ? 'ifPrepared' : 'always';
    const spared = isAsBefore ? await this.#filesOfModules() : [];
    const closing = { revert: isAsBefore ? revert : 'never', spared } as const;
    for (const one of keepsSync ? [] : await closeSync(this.#paths, plan.module, closing))
      this.#auditChange?.({ module: plan.module, ...one });
    await relink(record);
    await removeLinks(record.keptLinks ?? []);
    await reloadFor(record);
    await systemctl(
      'disable',
      everywhere.filter((unit) => !before.enabled.includes(unit)),
    );
    await systemctl(
      'stop',
      everywhere.filter((unit) => !before.active.includes(unit)),
    );
    if (record.files.length > 0) await systemctl('try-restart', everywhere);
    if (isKeeper && plan.guest !== undefined)
      notes.push(...(await resumeGuest(plan.guest, record.isDone)));
    else if (isKeeper) notes.push(...(await this.#resume(record, record.serving)));
    else if (isAsBefore) {
      const copy =
        copies !== '' && record.aside !== null && ending?.copy === 'quarantined'
          ? ` Its copy is in .holdfast-quarantine in ${copies}, which you may delete.`
          : '';
      notes.push(`${node} is as it was before.${copy}`, ...(await this.#resume(record, before)));
    } else
      notes.push(
        `${plan.guest ? 'The guest is not defined' : 'The services stay stopped and disabled'} on ${node}, because its copy in ${copies} may be outdated.`,
      );
    // The first server's own jobs are the very ones that the keeper now runs.
    const hasOwn = isAsBefore && (node !== plan.servers[0] || ending?.keeper === null);
    const remainder = hasOwn ? 'own' : 'guarded';
    notes.push(...(await this.#releaseJobs(record, isKeeper ? 'present' : remainder)));
    const outcome = await (
      await DurableFile.open(this.#file(plan.module), recordKind)
    ).file.remove();
    if (!outcome.ok) throw outcome.error;
    await syncDirectory(this.#folder);
    return notes;
  }

  /** Returns what the installed modules replicate or keep equal. */
  async #filesOfModules(): Promise<string[]> {
    const files: string[] = [];
    for (const { name, dirs } of await this.modules()) {
      // A module without a valid configuration has no such list, and must not hold up this one.
      const equal = await this.#agent.observation?.keptEqual(name).catch(() => undefined);
      files.push(...dirs, ...(equal?.paths ?? []));
    }
    return files;
  }

  /** Returns true if the directories contain this server's own files again. */
  async #returnFiles(record: ProtectRecord): Promise<boolean> {
    const { aside, ending, notReplicated } = record;
    if (ending === null || ending.copy === 'stays') return false;
    if (aside === null) return true;
    if (aside.isReplaced) {
      // The quarantine may have been purged.
      if (!aside.filled.every((dir) => existsSync(filesIn(dir, aside.folder)))) return false;
      const folder =
        [0, 1000]
          .map((ms) => quarantineName(Date.now() + ms))
          .find((name) => name !== aside.folder) ?? '';
      for (const dir of placesOf(record).filter((one) => !record.unmoved?.includes(one))) {
        await (ending.copy === 'deleted'
          ? deleteCopy(dir, notReplicated)
          : setAside(dir, folder, notReplicated));
      }
      await this.#write({ ...record, aside: { ...aside, isReplaced: false } });
    }
    for (const dir of placesOf(record)) await bringBack(dir, aside.folder);
    return true;
  }

  /** Gives the units back to systemd, and to the modules of `watch`. */
  async #resume({ watches, ending, plan }: ProtectRecord, states: UnitStates): Promise<string[]> {
    const { enabled, active } = await withoutLostTimers(states);
    const { node } = this.#agent;
    await systemctl('enable', enabled);
    await systemctl('reset-failed', active).catch(() => undefined);
    try {
      await systemctl('start', active);
    } catch (error) {
      if (node === (ending?.keeper ?? plan.servers[0])) throw error;
      return [`${active.join(', ')} does not start on ${node}.`];
    }
    for (const { name, archive, wasStarted } of watches) {
      if (this.#status(name) === null)
        await this.#agent.installModule(name, Buffer.from(archive, 'base64'), false);
      if (wasStarted) await this.#agent.command(name, 'start');
    }
    return afterRelease(plan);
  }

  #status(module: string): ModuleStatus | null {
    return this.#agent.status().modules.find(({ name }) => name === module) ?? null;
  }

  #file(module: string): string {
    checkModuleName(module);
    return join(this.#folder, `${module}.json`);
  }

  async #read(module: string): Promise<ProtectRecord | null> {
    const record = await DurableFile.inspect(this.#file(module), recordKind);
    if (record === null) return null;
    const { nodes } = this.#agent.cluster().config;
    const servers = record.plan.servers.map(
      (name, at) => nodes.find(({ id }) => id === record.nodes[at])?.name ?? name,
    );
    return { ...record, plan: { ...record.plan, servers } };
  }

  async #write(record: ProtectRecord): Promise<void> {
    await mkdir(this.#folder, { recursive: true, mode: 0o700 });
    await syncDirectory(this.#paths.state);
    const { file } = await DurableFile.open(this.#file(record.plan.module), recordKind);
    const outcome = await file.write(record);
    if (!outcome.ok) throw outcome.error;
  }
}
