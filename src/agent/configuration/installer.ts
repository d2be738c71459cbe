/** Installs, updates, configures and removes the modules of this server. */
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { alertId } from '../../messages/alert-ids.ts';
import type { ModuleConfig } from '../../config/model.ts';
import { HoldfastError } from '../../errors.ts';
import { errnoOf } from '../../system/durable.ts';
import { exchangeFiles, type FileChange } from '../../module/exchange.ts';
import { moduleDirs } from '../../module/name.ts';
import {
  hasPackage,
  installPackage,
  packageChanges,
  packagedConfig,
  packageModule,
  readUserconfig,
  remember,
  uninstallModule,
} from '../../module/package.ts';
import { checksumOf } from '../../presets/module-files.ts';
import type { Configured, Entry } from '../installed/active-config.ts';
import type { Draft, Prepared, StoredConfig } from '../../contract/configuration.ts';
import type { ConfigReview, ModuleStatus } from '../../contract/agent.ts';
import { chooseNumber, numbersOf } from '../state/module-numbers.ts';
import type { NodeContext } from '../node-parts.ts';
import { orderer } from '../journal/order-context.ts';
import { findPrerequisites } from './prerequisites.ts';
import { RecordFile } from '../state/module-record.ts';
import type { Amendment, ModuleUpdate } from '../../contract/module-update.ts';
import { unifiedDiff } from '../templates/merge.ts';
import { Origins } from '../templates/origins.ts';
import { lacksRequests, watchTemplate } from '../templates/history.ts';
import { planPresetUpdate, presetConflicts } from '../templates/preset-update.ts';
import { planUpdate, type Situation, unsafeScripts } from '../templates/update-plan.ts';
import { formerVersions, noteVersion } from './config-history.ts';
import { tryReady } from '../app/health-gate.ts';
import { Turns } from '../../system/keyed-queue.ts';
import type { ModuleTable } from '../installed/module-table.ts';
import type { Exchange } from '../heartbeats/exchange.ts';
import type { Lifecycle } from '../lifecycle.ts';

export interface InstallerPorts extends Omit<NodeContext, 'modules'> {
  readonly modules: ModuleTable;
  readonly configured: Configured;
  readonly exchange: Pick<Exchange, 'silence' | 'greetAll'>;
  readonly lifecycle: Pick<Lifecycle, 'status' | 'starts'>;
}

/** Maximum number of modules on a node, because heartbeats have room for 32. */
const modulesMax = 32;

export class Installer {
  readonly #ports: InstallerPorts;
  readonly #origins: Origins;
  /** Work on the files of a module never overlaps, however long it takes. */
  readonly #turns = new Turns(Infinity);

  constructor(ports: InstallerPorts) {
    this.#ports = ports;
    this.#origins = new Origins(ports.paths);
  }

  /** Reads a module from the disk and adds it to `modules`. */
  async read(name: string): Promise<Entry> {
    const { paths, alerts, modules, me, peerTable } = this.#ports;
    const path = join(moduleDirs(paths, name).state, 'active.json');
    const record = await RecordFile.open(path, (error) =>
      alerts.set(
        alertId('record', { module: name }),
        error !== null,
        'critical',
        error?.line() ?? '',
      ),
    );
    const installed = await readUserconfig(paths, name).catch(() => '');
    const entry: Entry = { record, hosted: null, installed };
    modules.set(name, entry);
    if (record.value.number === 0) {
      await record.change({
        number: chooseNumber(name, numbersOf(modules, me), peerTable.numbers()),
      });
    }
    return entry;
  }

  /** Finds out in the background which modules are older than their templates. */
  findUpdates(): void {
    for (const name of this.#ports.modules.keys())
      void this.#turns.take(name, () => this.#compare(name));
  }

  install(name: string, archive: Uint8Array, replace: boolean): Promise<ModuleStatus> {
    return this.#turns.take(name, async () => {
      if (await this.#has(name, archive)) {
        return { ...this.#ports.lifecycle.status(name), changed: false };
      }
      const isRunning = this.#ports.modules.get(name)?.hosted?.stopped === false;
      if (isRunning && replace) await this.#replaceRunning(name, archive);
      else await this.#install(name, archive, replace);
      await this.#compare(name, true);
      return this.#ports.lifecycle.status(name);
    });
  }

  update(name: string, isDryRun: boolean, amend?: Amendment): Promise<ModuleUpdate> {
    return this.#turns.take(name, () => this.#update(name, isDryRun, amend));
  }

  uninstall(name: string): Promise<void> {
    return this.#turns.take(name, () => this.#uninstall(name));
  }

  apply(name: string, xml: string | null): Promise<ModuleStatus> {
    return this.#turns.take(name, async () => {
      await this.#apply(name, xml);
      return this.#ports.lifecycle.status(name);
    });
  }

  /** Returns whether installing an archive would change neither the files nor the configuration in force. */
  async #has(name: string, archive: Uint8Array): Promise<boolean> {
    const entry = this.#ports.modules.get(name);
    if (entry === undefined || !(await hasPackage(this.#ports.paths, name, archive))) return false;
    if (entry.hosted === null) return (await this.review(name, null)).errors.length > 0;
    return entry.record.value.xml === packagedConfig(name, archive);
  }

  async #install(name: string, archive: Uint8Array, replace: boolean): Promise<void> {
    const known = this.#ports.modules.get(name);
    if (known === undefined && this.#ports.modules.size >= modulesMax) {
      throw new HoldfastError('HF-AGENT-011', { max: modulesMax });
    }
    const xml = packagedConfig(name, archive);
    await installPackage(this.#ports.paths, name, archive, replace);
    this.#ports.record(name, 'config', `module ${name} installed`, { replace });
    const entry = known ?? (await this.read(name));
    // A template that still has to be filled in is installed anyway; `config` reports what is
    // missing.
    if ((await this.review(name, null)).errors.length === 0) return this.#apply(name, null);
    entry.hosted = null;
    entry.installed = xml;
    this.#ports.exchange.greetAll();
  }

  async #replaceRunning(name: string, archive: Uint8Array): Promise<void> {
    const changes = await packageChanges(this.#ports.paths, name, archive);
    await this.#exchange(name, changes, packagedConfig(name, archive));
    this.#ports.record(name, 'config', `module ${name} installed`, { replace: true });
  }

  /** Sets `updateAvailable` and `unsafeScripts`, and remembers the origin of files that are new. Never rejects. */
  async #compare(name: string, isNew = false): Promise<void> {
    try {
      const entry = this.#ports.modules.entry(name);
      const situation = await this.#origins.situation(name, entry.record.value.xml, isNew);
      if (isNew && situation !== null) await this.#origins.remember(name, situation.origin);
      const plan = situation && (await this.#plan(situation));
      entry.updateAvailable = plan?.available || lacksRequests(situation?.inForce ?? null);
      entry.unsafeScripts = plan === null ? [] : unsafeScripts(plan);
    } catch (error) {
      this.#ports.logger.info(
        `cannot compare module ${name} with its template: ${errnoOf(error)}`,
        { module: name },
      );
    }
  }

  /** Plans the update of the files that come from the template, and of those from presets. */
  async #plan(situation: Situation, amend?: Amendment) {
    const { root } = moduleDirs(this.#ports.paths, situation.name);
    const plan = planUpdate(situation, amend);
    const presets = await planPresetUpdate(root, situation.origin.template !== watchTemplate);
    return {
      ...plan,
      source: checksumOf(JSON.stringify([situation.present, presets.present])),
      installed: { ...situation.installed, ...presets.installed },
      errors: [...plan.errors, ...presetConflicts(situation.name, presets)],
      steps: [...presets.steps, ...plan.steps],
      available: plan.available || presets.steps.some(({ action }) => action !== 'kept'),
    };
  }

  async #update(name: string, isDryRun: boolean, amend?: Amendment): Promise<ModuleUpdate> {
    const entry = this.#ports.modules.entry(name);
    const situation = await this.#origins.situation(name, entry.record.value.xml);
    if (situation === null) throw new HoldfastError('HF-MODULE-050', { name });
    const { origin, present } = situation;
    const plan = await this.#plan(situation, amend);
    const { installed, steps, inForce, available, errors: conflicts } = plan;
    entry.updateAvailable = available || lacksRequests(situation.inForce);
    entry.unsafeScripts = unsafeScripts(plan);
    const xml = inForce === situation.inForce ? null : inForce;
    const errors = [
      ...conflicts,
      ...(xml === null ? [] : this.#ports.configured.review(name, xml).errors),
    ];
    const files = steps.map(({ text, ...step }) => {
      const own = installed[step.path];
      const isShown = own !== undefined && text !== null && step.action !== 'replaced';
      return { ...step, diff: isShown ? unifiedDiff(step.path, own, text) : '' };
    });
    const { template } = present;
    const changed = available && !isDryRun;
    if (changed) {
      if (errors[0] !== undefined) throw errors[0];
      const changes = steps
        .filter(({ action }) => action !== 'kept')
        .map(({ path, text }) => ({ path, data: text }));
      // After a crash, the new files would no longer tell what the configuration in force was made from.
      await this.#origins.remember(name, origin);
      await this.#exchange(name, changes, xml);
      const data = { template, files: changes.map(({ path }) => path) };
      this.#ports.record(
        name,
        'config',
        `module ${name} updated from the template ${template}`,
        data,
      );
      await this.#origins.remember(name, present);
      await this.#compare(name);
    }
    return {
      module: name,
      template,
      source: plan.source,
      available,
      changed,
      files,
      errors: errors.map((one) => one.toRecord()),
    };
  }

  /** Changes files of a module and, unless `xml` is null, its configuration in force. Changes nothing if it rejects. */
  async #exchange(name: string, changes: readonly FileChange[], xml: string | null): Promise<void> {
    const { paths, configured, name: node } = this.#ports;
    const entry = this.#ports.modules.entry(name);
    const next = xml === null ? null : this.#reviewed(name, xml).config;
    const config = next ?? entry.hosted?.config;
    const formerFile = await readUserconfig(paths, name);
    const answers = (): boolean =>
      this.#ports.lifecycle.status(name).resources[`${config?.service.mode}.ready`] === 'up';
    const isServing = entry.hosted?.stopped === false && answers();
    await exchangeFiles(paths, name, changes, async () => {
      // A gate that does not fit the running application would have it restarted.
      const reason = isServing && config !== undefined ? await tryReady(config, node, paths) : null;
      if (reason !== null) throw new HoldfastError('HF-MODULE-053', { name, node, reason });
      const file = await readUserconfig(paths, name);
      if (file !== formerFile) await remember(moduleDirs(paths, name), formerFile);
      if (next !== null && !isDeepStrictEqual(next, entry.hosted?.config))
        await configured.take(name, entry, next);
      entry.installed = file;
    });
    const { xml: former } = entry.record.value;
    if (xml === null || next === null) return;
    await configured.accepted(name, entry, xml);
    await this.#announce(name, next, xml, former);
  }

  async package(name: string): Promise<Uint8Array> {
    this.#ports.modules.entry(name);
    return packageModule(this.#ports.paths, name);
  }

  async #uninstall(name: string): Promise<void> {
    const { hosted, record } = this.#ports.modules.entry(name);
    if (hosted !== null && !hosted.stopped) {
      throw new HoldfastError('HF-AGENT-029', { module: name });
    }
    await uninstallModule(this.#ports.paths, name);
    record.close();
    this.#ports.modules.delete(name);
    hosted?.abandon();
    this.#ports.exchange.silence(name);
    this.#ports.lifecycle.starts.forget(name);
    this.#ports.fabric.releaseSlot(name);
    this.#ports.alerts.clearModule(name, this.#ports.modules.keys());
    this.#ports.exchange.greetAll();
    this.#ports.record(name, 'config', `module ${name} uninstalled`, {});
  }

  needs(name: string, draft: Draft, doIt: boolean): Promise<Prepared> {
    return findPrerequisites(this.#ports, name, draft, doIt);
  }

  async stored(name: string): Promise<StoredConfig> {
    const { paths, modules } = this.#ports;
    const { xml: inForce } = modules.entry(name).record.value;
    const xml = await readUserconfig(paths, name);
    return { xml, inForce, versions: await formerVersions(paths, name, inForce) };
  }

  async review(name: string, xml: string | null, isDraft = false): Promise<ConfigReview> {
    if (xml === null || !isDraft) this.#ports.modules.entry(name);
    const text = xml ?? (await readUserconfig(this.#ports.paths, name));
    const { errors, warnings } = this.#ports.configured.review(name, text);
    const records = (list: readonly HoldfastError[]) => list.map((one) => one.toRecord());
    return { errors: records(errors), warnings: records(warnings) };
  }

  async #apply(name: string, xml: string | null): Promise<void> {
    const entry = this.#ports.modules.entry(name);
    const installed = await readUserconfig(this.#ports.paths, name);
    const text = xml ?? installed;
    const { config, warnings } = this.#reviewed(name, text);
    const { xml: former } = entry.record.value;
    await this.#ports.configured.order(name, entry, config, { text, installed });
    for (const warning of warnings) this.#ports.record(name, 'config', warning.line('warning'), {});
    await this.#announce(name, config, text, former);
  }

  /** Records and throws the first error of a configuration that cannot be put in force. */
  #reviewed(
    name: string,
    text: string,
  ): { config: ModuleConfig; warnings: readonly HoldfastError[] } {
    const { config, errors, warnings } = this.#ports.configured.review(name, text);
    if (config === null) {
      const refusal = errors[0] ?? new HoldfastError('HF-AGENT-004', { module: name });
      this.#ports.record(name, 'refusal', `configuration refused: ${refusal.line()}`, {
        errors: errors.length,
      });
      throw refusal;
    }
    return { config, warnings };
  }

  /** Tells the history, the other servers and the journal that a configuration has come into force. */
  async #announce(
    name: string,
    config: ModuleConfig,
    xml: string,
    former: string | null,
  ): Promise<void> {
    const version = { xml, wallMs: Date.now(), by: orderer()?.person ?? '' };
    await noteVersion(this.#ports.paths, name, version, former);
    this.#ports.exchange.greetAll();
    this.#ports.record(name, 'config', 'configuration applied', { signature: config.signature });
  }
}
