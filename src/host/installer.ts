/** Installs, configures and removes the modules of this server. */
import { HoldfastError } from '../errors.ts';
import {
  installPackage,
  packagedConfig,
  packageModule,
  readUserconfig,
  uninstallModule,
} from '../module/package.ts';
import type { Configured, Entry } from './configured.ts';
import type { Draft, Prepared, StoredConfig } from './desk.ts';
import type { ConfigReview, EventRecord, ModuleStatus } from './face.ts';
import type { NodeParts } from './node-parts.ts';
import { orderer } from './order.ts';
import { findPrerequisites } from './prerequisites.ts';
import { formerVersions, noteVersion } from './versions.ts';

export interface InstallerPorts extends Pick<NodeParts, 'paths' | 'name' | 'fabric' | 'alerts'> {
  readonly modules: Map<string, Entry>;
  readonly configured: Configured;
  /** Throws HF-AGENT-003 if the module is not installed. */
  readonly entry: (name: string) => Entry;
  /** Reads a module from the disk and adds it to `modules`. */
  readonly read: (name: string) => Promise<Entry>;
  readonly status: (name: string) => ModuleStatus;
  /** Ends the announcements of a module in the heartbeats. */
  readonly silence: (name: string) => void;
  /** Forgets why a module does not start. */
  readonly forget: (name: string) => void;
  readonly greetAll: () => void;
  readonly record: (
    module: string,
    kind: EventRecord['kind'],
    text: string,
    data: Readonly<Record<string, unknown>>,
  ) => void;
}

/** Maximum number of modules on a node, because heartbeats have room for 32. */
const modulesMax = 32;

export class Installer {
  readonly #ports: InstallerPorts;

  constructor(ports: InstallerPorts) {
    this.#ports = ports;
  }

  async install(name: string, archive: Uint8Array, replace: boolean): Promise<ModuleStatus> {
    const known = this.#ports.modules.get(name);
    if (known?.hosted?.stopped === false) {
      throw new HoldfastError('HF-AGENT-006', { module: name, what: 'scripts' });
    }
    if (known === undefined && this.#ports.modules.size >= modulesMax) {
      throw new HoldfastError('HF-AGENT-011', { max: modulesMax });
    }
    const xml = packagedConfig(name, archive);
    await installPackage(this.#ports.paths, name, archive, replace);
    this.#ports.record(name, 'config', `module ${name} installed`, { replace });
    const entry = known ?? (await this.#ports.read(name));
    // A template that still has to be filled in is installed anyway; `config` reports what is
    // missing.
    if ((await this.review(name, null)).errors.length === 0) return this.apply(name, null);
    entry.hosted = null;
    entry.installed = xml;
    this.#ports.greetAll();
    return this.#ports.status(name);
  }

  async package(name: string): Promise<Uint8Array> {
    this.#ports.entry(name);
    return packageModule(this.#ports.paths, name);
  }

  async uninstall(name: string): Promise<void> {
    const { hosted, record } = this.#ports.entry(name);
    if (hosted !== null && !hosted.stopped) {
      throw new HoldfastError('HF-AGENT-029', { module: name });
    }
    await uninstallModule(this.#ports.paths, name);
    record.close();
    this.#ports.modules.delete(name);
    hosted?.abandon();
    this.#ports.silence(name);
    this.#ports.forget(name);
    this.#ports.fabric.releaseSlot(name);
    this.#ports.alerts.clearModule(name, this.#ports.modules.keys());
    this.#ports.greetAll();
    this.#ports.record(name, 'config', `module ${name} uninstalled`, {});
  }

  needs(name: string, draft: Draft, doIt: boolean): Promise<Prepared> {
    return findPrerequisites(this.#ports, name, draft, doIt);
  }

  async stored(name: string): Promise<StoredConfig> {
    const { paths, entry } = this.#ports;
    const { xml: inForce } = entry(name).record.value;
    const xml = await readUserconfig(paths, name);
    return { xml, inForce, versions: await formerVersions(paths, name, inForce) };
  }

  async review(name: string, xml: string | null, isDraft = false): Promise<ConfigReview> {
    if (xml === null || !isDraft) this.#ports.entry(name);
    const text = xml ?? (await readUserconfig(this.#ports.paths, name));
    const { errors, warnings } = this.#ports.configured.review(name, text);
    const records = (list: readonly HoldfastError[]) => list.map((one) => one.toRecord());
    return { errors: records(errors), warnings: records(warnings) };
  }

  async apply(name: string, xml: string | null): Promise<ModuleStatus> {
    const entry = this.#ports.entry(name);
    const installed = await readUserconfig(this.#ports.paths, name);
    const text = xml ?? installed;
    const { config, errors, warnings } = this.#ports.configured.review(name, text);
    if (config === null) {
      const refusal = errors[0] ?? new HoldfastError('HF-AGENT-004', { module: name });
      this.#ports.record(name, 'refusal', `configuration refused: ${refusal.line()}`, {
        errors: errors.length,
      });
      throw refusal;
    }
    const { xml: former } = entry.record.value;
    await this.#ports.configured.order(name, entry, config, { text, installed });
    const version = { xml: text, wallMs: Date.now(), by: orderer()?.person ?? '' };
    await noteVersion(this.#ports.paths, name, version, former);
    for (const warning of warnings) this.#ports.record(name, 'config', warning.line('warning'), {});
    this.#ports.greetAll();
    this.#ports.record(name, 'config', 'configuration applied', { signature: config.signature });
    return this.#ports.status(name);
  }
}
