/**
 * Tracks which configuration of each module is in force. A userconfig.xml has a meaning only together with a
 * cluster.xml, so the two are stored as a pair. If the configuration of a module is no longer valid in the
 * current cluster, or would require a stop, the module continues with the previous pair, even across restarts of
 * the agent.
 */
import { alertId } from '../../messages/alert-ids.ts';
import { type Parsed, parseClusterConfig } from '../../config/cluster.ts';
import { broughtBy, sharedHealth } from '../../config/conflicts.ts';
import type { BackupConfig, ClusterConfig, ModuleConfig } from '../../config/model.ts';
import { parseModuleConfig } from '../../config/module.ts';
import { checkReach, type OwnAddress } from '../../config/reach.ts';
import { HoldfastError } from '../../errors.ts';
import type { Alerts } from '../alerts/active-alerts.ts';
import type { BackupStatus } from '../../contract/backup.ts';
import type { DrillReport } from '../../contract/protection.ts';
import type { Hosted } from '../hosted-module.ts';
import type { RecordFile } from '../state/module-record.ts';
import type { ModuleLoss } from '../../contract/agent.ts';
import { dependencyFaults } from '../../config/dependencies.ts';

/** An installed module. */
export interface Entry {
  readonly record: RecordFile;
  /**
   * The userconfig.xml at the time of installation or when the agent started. It may have errors.
   */
  installed: string;
  /** Null if there is no valid configuration yet. */
  hosted: Hosted | null;
  /** True if `module update` would bring something new. */
  updateAvailable?: boolean;
  unsafeScripts?: readonly string[];
  /** The drills that count for the verdict. */
  lastDrills?: readonly DrillReport[];
  /** Missing until the record of the backups has been read. */
  backupStatus?: (config: BackupConfig) => BackupStatus | undefined;
}

export interface ConfiguredPorts {
  readonly node: string;
  readonly modules: ReadonlyMap<string, Entry>;
  readonly cluster: () => { readonly xml: string; readonly config: ClusterConfig };
  /** Returns the addresses of this server's devices. */
  readonly addresses: () => readonly OwnAddress[];
  /** Returns what is wrong with the scripts of a module. */
  readonly scripts: (
    module: string,
    mode: ModuleConfig['service']['mode'],
  ) => readonly HoldfastError[];
  /** Stores a text as the userconfig.xml of a module. */
  readonly store: (module: string, xml: string) => Promise<void>;
  readonly alerts: Pick<Alerts, 'set' | 'clear'>;
  readonly host: (config: ModuleConfig, record: RecordFile) => Promise<Hosted>;
  /** Returns whether the configuration requires a different kind of module than the current one. */
  readonly isOther: (hosted: Hosted, config: ModuleConfig) => boolean;
  readonly record: (
    module: string,
    kind: 'config' | 'refusal' | 'transition',
    text: string,
  ) => void;
}

/**
 * Adds to a cluster the networks, and the servers on them, that the previous cluster had and this
 * one lacks.
 */
function withLansOf(present: ClusterConfig, former: ClusterConfig): ClusterConfig {
  const kept = former.lans.map((was) => {
    const now = present.lans.find(({ name }) => name === was.name);
    if (now === undefined) return was;
    const missing = was.nodes.filter(({ node }) => !now.nodes.some((at) => at.node === node));
    return { ...now, nodes: [...now.nodes, ...missing] };
  });
  const added = present.lans.filter(({ name }) => !kept.some((lan) => lan.name === name));
  return { ...present, lans: [...kept, ...added] };
}

/**
 * How often to check whether a module that must be stopped for its new configuration has been
 * stopped.
 */
const lookMs = 1000;

export class Configured {
  readonly #ports: ConfiguredPorts;
  /** Modules that must be stopped for their new configuration. */
  readonly #waiting = new Set<Entry>();

  constructor(ports: ConfiguredPorts) {
    this.#ports = ports;
  }

  /**
   * Reads a userconfig.xml and checks it against those of the other modules, by default for the
   * current cluster.
   */
  parse(name: string, xml: string, cluster: ClusterConfig = this.#ports.cluster().config) {
    const { node } = this.#ports;
    const env = { ...process.env, HOLDFAST_NODE: node };
    const parsed = parseModuleConfig(xml, { name, cluster, env });
    if (parsed.config === null) return parsed;
    const conflicts = broughtBy(parsed.config, this.#others(name));
    return conflicts.length === 0
      ? parsed
      : { ...parsed, config: null, errors: [...parsed.errors, ...conflicts] };
  }

  /**
   * Returns all problems of a userconfig.xml before a command puts it in force. A configuration
   * that is already in force and continues after a restart is only parsed, because a network that
   * is down, for example, is no reason to refuse it.
   */
  review(name: string, xml: string): Parsed<ModuleConfig> {
    const { modules, cluster, addresses, scripts } = this.#ports;
    const { config, errors, warnings } = this.parse(name, xml);
    if (config === null) return { config, errors, warnings };
    const reach = checkReach(config, cluster().config, addresses(), 'userconfig.xml');
    const beside = broughtBy(config, this.#others(name), sharedHealth);
    const what = modules.get(name)?.hosted?.stopNeeded(config) ?? null;
    const running =
      what === null ? [] : [new HoldfastError('HF-AGENT-006', { module: name, what })];
    const unmet = dependencyFaults(config, this.#others(name), 'userconfig.xml');
    const all = [...errors, ...reach.errors, ...unmet, ...running];
    const noted = [
      ...warnings,
      ...reach.warnings,
      ...beside,
      ...scripts(name, config.service.mode),
    ];
    return { config: all.length === 0 ? config : null, errors: all, warnings: noted };
  }

  /** Returns the current configurations of the other modules on this node. */
  #others(name: string): readonly ModuleConfig[] {
    return [...this.#ports.modules].flatMap(([other, { hosted }]) =>
      other === name || hosted === null ? [] : [hosted.config],
    );
  }

  /**
   * Returns the current cluster as the configuration of a module sees it. A configuration that was
   * made for a previous cluster.xml also names the networks of that file. If they have been renamed
   * or removed since, they keep their old addresses here.
   */
  clusterOf(name: string): ClusterConfig {
    const present = this.#ports.cluster();
    const xml = this.#ports.modules.get(name)?.record.value.cluster ?? present.xml;
    const former = xml === present.xml ? null : parseClusterConfig(xml).config;
    return former === null ? present.config : withLansOf(present.config, former);
  }

  /** Restores the previous configuration when the agent starts; `renew` follows. */
  async restore(name: string, entry: Entry): Promise<void> {
    const { xml, cluster } = entry.record.value;
    if (xml === null) return;
    const isStale = cluster !== null && cluster !== this.#ports.cluster().xml;
    const former = isStale ? parseClusterConfig(cluster).config : null;
    const config =
      (former === null ? null : this.parse(name, xml, former).config) ??
      this.parse(name, xml).config;
    if (config === null) return;
    entry.hosted = await this.#ports.host(config, entry.record);
    // Older versions did not store the cluster.
    if (cluster === null) await entry.record.change({ cluster: this.#ports.cluster().xml });
  }

  /**
   * Applies the module's configuration to the current cluster. If that is not possible, the
   * previous one stays in force.
   */
  async renew(name: string, entry: Entry): Promise<void> {
    const { xml, cluster } = entry.record.value;
    const present = this.#ports.cluster();
    if (xml === null) return;
    if (entry.hosted !== null && cluster === present.xml) {
      this.#tell(name, entry, null);
      return;
    }
    const { config, errors } = this.parse(name, xml);
    let why: HoldfastError | null = errors[0] ?? null;
    if (config !== null) why = await this.#try(name, entry, config);
    if (why === null) await entry.record.change({ cluster: present.xml });
    else if (why.code === 'HF-AGENT-006') this.#renewOnceStopped(name, entry);
    this.#tell(name, entry, why);
  }

  /** Puts a configuration in force. Throws HF-AGENT-006 if the module must be stopped for that. */
  async take(name: string, entry: Entry, config: ModuleConfig): Promise<void> {
    const { host, isOther, record } = this.#ports;
    const former = entry.hosted;
    if (former !== null && !(former.stopped && isOther(former, config))) {
      former.setConfig(config);
      return;
    }
    former?.abandon();
    entry.hosted = await host(config, entry.record);
    // Without a valid configuration nothing monitored the module, but it may have been running
    // anyway.
    if (!(await entry.hosted.findFormer())) return;
    entry.hosted.adopt();
    record(name, 'transition', 'it was still running, and is monitored again');
  }

  /**
   * Puts a reviewed configuration in force. If it cannot be stored, it is not put in force either,
   * because the module would return to its previous configuration after a restart.
   * @param installed the userconfig.xml on disk; `text` is the one that was reviewed.
   */
  async order(
    name: string,
    entry: Entry,
    config: ModuleConfig,
    { text, installed }: { readonly text: string; readonly installed: string },
  ): Promise<void> {
    const { store } = this.#ports;
    if (text !== installed) await store(name, text);
    try {
      await this.take(name, entry, config);
    } catch (error) {
      if (text !== installed) await store(name, installed).catch(() => undefined);
      throw error;
    }
    entry.installed = text;
    await this.accepted(name, entry, text);
  }

  /** Records that the module's current configuration was accepted. */
  async accepted(name: string, entry: Entry, xml: string): Promise<void> {
    await entry.record.change({ xml, cluster: this.#ports.cluster().xml });
    this.#tell(name, entry, null);
  }

  /**
   * Returns the modules that have a valid configuration now but would have none in another cluster.
   */
  lossesIn(next: ClusterConfig): readonly ModuleLoss[] {
    return [...this.#ports.modules].flatMap(([name, { record }]) => {
      const { xml } = record.value;
      if (xml === null || this.parse(name, xml).config === null) return [];
      const [error] = this.parse(name, xml, next).errors;
      return error === undefined ? [] : [{ module: name, error: error.toRecord() }];
    });
  }

  async #try(name: string, entry: Entry, config: ModuleConfig): Promise<HoldfastError | null> {
    try {
      await this.take(name, entry, config);
      return null;
    } catch (error) {
      if (error instanceof HoldfastError) return error;
      throw error;
    }
  }

  #renewOnceStopped(name: string, entry: Entry): void {
    if (this.#waiting.has(entry)) return;
    this.#waiting.add(entry);
    const look = (): void => {
      this.#waiting.delete(entry);
      if (this.#ports.modules.get(name) !== entry) return;
      if (entry.hosted?.stopped === false) this.#renewOnceStopped(name, entry);
      else void this.renew(name, entry);
    };
    setTimeout(look, lookMs).unref();
  }

  #tell(name: string, entry: Entry, why: HoldfastError | null): void {
    const { alerts, record } = this.#ports;
    const reason = why?.line() ?? '';
    const isKept = entry.hosted !== null;
    const kept = `${name} continues with its previous configuration: ${reason}`;
    const none = `${name} has no valid configuration, and what still runs of it is not monitored: ${reason}`;
    alerts.set(alertId('cluster', { module: name }), why !== null && isKept, 'warning', kept);
    alerts.set(alertId('config', { module: name }), why !== null && !isKept, 'critical', none);
    if (why !== null) record(name, 'refusal', isKept ? kept : none);
  }
}
