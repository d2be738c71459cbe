/**
 * The agent of a node: the modules of this server, the parts that they share, and the commands for them. It
 * connects these parts, but leaves all decisions to core.
 */
import { parseClusterConfig } from '../config/cluster.ts';
import type { ClusterConfig, ModuleConfig } from '../config/model.ts';
import { HoldfastError } from '../errors.ts';
import { moduleDirs } from '../module/name.ts';
import { listModules, recoverModules, writeUserconfig } from '../module/package.ts';
import { scriptWarnings } from '../module/script-check.ts';
import { readUserlogs } from '../module/userlog.ts';
import { version } from '../system/version.ts';
import { Admission } from './peers/admission.ts';
import { storeCluster } from './configuration/cluster-file.ts';
import { openCheckPorts } from './app/check-ports.ts';
import type { CheckPorts } from './app/checks.ts';
import { Configured, type Entry } from './configuration/active-config.ts';
import { detectionStatus } from './heartbeats/statistics.ts';
import { Exchange } from './peers/exchange.ts';
import type {
  Agent,
  EventRecord,
  ModuleStatus,
  ModuleVerb,
  NodeStatus,
  MaintenanceOrder,
  RunningService,
} from '../contract/agent.ts';
import { FarmOrders } from './farm/orders.ts';
import { type Hosted, withoutConfig } from './hosted-module.ts';
import { Installer } from './configuration/installer.ts';
import { MaintenanceOrders } from './app/maintenance.ts';
import type { NodeParts } from './node-parts.ts';
import { agentMetrics } from './metrics/node-metrics.ts';
import { Mirrors } from './mirror/mirrors.ts';
import { HostedModule } from './module/runner.ts';
import type { ModulePorts } from './module/ports.ts';
import { numbersOf } from './configuration/module-numbers.ts';
import type { RecordFile } from './state/module-record.ts';
import { Reboots } from './reboot/reboots.ts';
import { withoutOldRefusals } from './mirror/automatic/refusal-expiry.ts';
import { ReleaseWatch } from './upgrade/running-release.ts';
import { RuntimeFile } from './state/runtime.ts';
import { timingChains } from './configuration/deadlines.ts';
import { runningServices, withModules } from './watch/discovery.ts';
import { Starts } from './pending-starts.ts';
import { startUpkeep } from './network/upkeep.ts';
import type { TimingQuery, TimingRow, DetectionStatus } from '../contract/timing.ts';
import { sentenceOf, whyFields } from '../messages/wording.ts';

type CheckWord = readonly [resource: string, state: 'up' | 'down', reason: string];

const refusedAlert = 'cluster.refused';

export class HostNode implements Agent {
  readonly node: string;
  readonly release: ReleaseWatch = new ReleaseWatch(() => this.status().modules);
  readonly #parts: NodeParts;
  readonly #modules = new Map<string, Entry>();
  readonly #configured: Configured;
  readonly #installer: Installer;
  readonly #exchange: Exchange;
  readonly #mirrors: Mirrors;
  readonly #checks: CheckPorts;
  readonly #farms: FarmOrders;
  readonly #admission: Admission;
  readonly #maintenance: MaintenanceOrders;
  readonly #startedWallMs = Date.now();
  readonly #starts: Starts;
  #reboots: Reboots | null = null;
  #cluster: ClusterConfig;
  #clusterXml: string;

  constructor(parts: NodeParts) {
    this.#parts = parts;
    this.#checks = openCheckPorts(parts, (module, by) => this.#reboots?.want(module, by));
    this.node = parts.name;
    this.#cluster = parts.cluster.config;
    this.#clusterXml = parts.cluster.xml;
    this.#starts = new Starts({
      ...parts,
      link: parts.fabric.link,
      cluster: () => this.#cluster,
      hosted: (module) => this.#modules.get(module)?.hosted ?? null,
      modules: () => this.#hostedModules(),
      refusal: () => this.#admission.refusal,
      isRebooting: () => this.#reboots?.isUnderWay === true,
      record: (module, kind, text, data) => this.#record(module, kind, text, data),
      alert: (id, on, severity, message) => parts.alerts.set(id, on, severity, message),
    });
    this.#exchange = new Exchange({
      ...parts,
      onBind: (lan, errno) => this.#starts.onBind(lan, errno),
      node: parts.name,
      cluster: () => this.#cluster,
      clusterOf: (module) => this.#configured.clusterOf(module),
      modules: () => this.#hostedModules(),
      module: (module) => this.#modules.get(module)?.hosted ?? null,
      numbers: () => numbersOf(this.#modules, parts.me),
      record: (module, kind, text, data) => this.#record(module, kind, text, data),
    });
    this.#mirrors = new Mirrors({
      ...parts,
      checks: this.#checks,
      node: parts.name,
      nowMs: () => parts.beat.nowMs(),
      cluster: () => this.#cluster,
      clusterOf: (module) => this.#configured.clusterOf(module),
      hosted: (module) => this.#hosted(module),
      exchange: this.#exchange,
      want: (module) => this.#want(module, true),
      mustTakePart: () => this.#starts.check(null),
      record: (module, kind, text, data) => this.#record(module, kind, text, data),
      alert: (id, on, severity, message) => parts.alerts.set(id, on, severity, message),
    });
    this.#farms = new FarmOrders({
      node: parts.name,
      nowMs: () => parts.beat.nowMs(),
      remote: (node) => parts.remote(node),
      hosted: (module) => this.#hosted(module),
      record: (module, kind, text, data) => this.#record(module, kind, text, data),
    });
    this.#admission = new Admission({
      ...parts,
      nowMs: () => parts.beat.nowMs(),
      nodeName: (node) => this.#exchange.nodeName(node),
      modules: () => this.#hostedModules(),
      start: (module) => this.#starts.atBoot(module, 0),
      record: (kind, text, data) => this.#record(null, kind, text, data),
    });
    this.#maintenance = new MaintenanceOrders({
      ...parts,
      nowMs: () => parts.beat.nowMs(),
      modules: this.#modules,
      record: (module, kind, text) => this.#record(module, kind, text, {}),
    });
    this.#configured = new Configured({
      node: parts.name,
      modules: this.#modules,
      cluster: () => this.cluster(),
      addresses: () => parts.fabric.link.addresses(),
      scripts: (name, mode) => scriptWarnings(moduleDirs(parts.paths, name).bin, name, mode),
      store: (name, xml) => writeUserconfig(parts.paths, name, xml),
      alerts: parts.alerts,
      host: async (config, record) => {
        const hosted = await this.#host(config, record);
        if (record.value.maintenance !== null) hosted.maintain(true);
        return hosted;
      },
      isOther: (hosted, config) => this.#isOther(hosted, config),
      record: (module, kind, text) => this.#record(module, kind, text, {}),
    });
    this.#installer = new Installer({
      ...parts,
      modules: this.#modules,
      configured: this.#configured,
      entry: (name) => this.#entry(name),
      status: (name) => this.#moduleStatus(name),
      silence: (name) => this.#exchange.silence(name),
      forget: (name) => this.#starts.forget(name),
      greetAll: () => this.#exchange.greetAll(),
      record: (module, kind, text, data) => this.#record(module, kind, text, data),
    });
  }

  /**
   * Reads the modules, takes over those that a previous agent left running, and starts those that
   * should run.
   */
  async load(): Promise<void> {
    const { paths, beat, cluster, alerts } = this.#parts;
    const why = cluster.refusal?.line() ?? '';
    const text = `the previous cluster.xml stays in force, because the file on this server has errors: ${why}`;
    alerts.set(refusedAlert, why !== '', 'critical', text);
    beat.onEvents((events) => this.#exchange.onBeat(events));
    this.#starts.open();
    await this.#exchange.whenPeersKnown();
    for (const done of await recoverModules(paths)) this.#record(null, 'config', done, {});
    const reboots = await this.#openReboots();
    const adopted: Hosted[] = [];
    const booting: Hosted[] = [];
    for (const name of await listModules(paths)) {
      const entry = await this.#installer.read(name);
      await this.#configured.restore(name, entry);
      if (entry.hosted !== null && (await entry.hosted.findFormer())) {
        adopted.push(entry.hosted);
        continue;
      }
      await this.#configured.renew(name, entry);
      if (entry.hosted !== null && this.#starts.isDue(entry, reboots.hasRebooted)) {
        booting.push(entry.hosted);
      }
    }
    // All in one turn: until every module is back, a table would count as installed although the
    // device does not have it.
    for (const hosted of adopted) {
      hosted.adopt();
      this.#record(hosted.name, 'transition', 'taken over from the previous agent', {});
    }
    this.#parts.fabric.release();
    for (const { name } of adopted) await this.#configured.renew(name, this.#entry(name));
    this.#maintenance.resume();
    this.#exchange.greetAll();
    startUpkeep({
      ...this.#parts,
      cluster: () => this.#cluster,
      modules: () => this.#hostedModules(),
      greetAll: () => this.#exchange.greetAll(),
      record: (text, data) => this.#record(null, 'alert', text, data),
    });
    reboots.start();
    for (const { name, config } of booting) this.#starts.atBoot(name, config.service.bootDelayMs);
    this.#installer.findUpdates();
  }

  async #openReboots(): Promise<Reboots> {
    const { beat, journal, logger } = this.#parts;
    this.#reboots = await Reboots.open({
      ...this.#parts,
      nowMs: () => beat.nowMs(),
      modules: () => this.#hostedModules(),
      cancelStarts: () => this.#starts.forgetAll(),
      record: (module, text) => this.#record(module, 'transition', text, {}),
      told: () => Promise.all([journal.flush(), logger.flush()]),
    });
    return this.#reboots;
  }

  status(): NodeStatus {
    const modules = [...this.#modules.keys()].sort().map((name) => this.#moduleStatus(name));
    return {
      node: this.node,
      id: this.#parts.me,
      version,
      clusterSignature: this.#cluster.signature,
      startedWallMs: this.#startedWallMs,
      modules,
      peers: this.#parts.peerTable.status(this.#parts.beat.stats()),
      alerts: this.#parts.alerts.list(),
      alertChannels: this.#cluster.alerts?.channels.map(({ name }) => name) ?? [],
      ...(this.release.last === null ? {} : { release: this.release.last }),
    };
  }

  async command(module: string, verb: ModuleVerb): Promise<ModuleStatus> {
    const hosted = this.#hosted(module);
    this.#record(module, 'command', verb, { event: 'order', order: verb, verb });
    if (verb === 'start') await this.#mirrors.checkStart(hosted);
    // This is stored first, so that a reboot during the command continues with what was ordered.
    const isStart = verb === 'start' || verb === 'stopstart' || verb === 'restart';
    await this.#want(module, isStart);
    if (isStart && hosted.stopped) this.#starts.check(module);
    await hosted.command(verb);
    return hosted.status();
  }

  // Orders that only mirrors or only farms accept.
  readonly prim: Agent['prim'] = (...order) => this.#mirrors.prim(...order);
  readonly drain: Agent['drain'] = (...order) => this.#farms.drain(...order);
  readonly power: Agent['power'] = (...order) => this.#farms.power(...order);
  readonly second: Agent['second'] = (...order) => this.#mirrors.second(...order);
  readonly swap: Agent['swap'] = (...order) => this.#mirrors.swap(...order);
  readonly failover: Agent['failover'] = (...order) => this.#mirrors.failover(...order);
  readonly verify: Agent['verify'] = (...order) => this.#mirrors.verify(...order);

  readonly installModule: Agent['installModule'] = (...what) => this.#installer.install(...what);
  readonly updateModule: Agent['updateModule'] = (...what) => this.#installer.update(...what);
  readonly packageModule: Agent['packageModule'] = (name) => this.#installer.package(name);
  readonly uninstallModule: Agent['uninstallModule'] = (name) => this.#installer.uninstall(name);
  readonly reviewConfig: Agent['reviewConfig'] = (...what) => this.#installer.review(...what);
  readonly storedConfig: Agent['storedConfig'] = (name) => this.#installer.stored(name);
  readonly prerequisites: Agent['prerequisites'] = (...what) => this.#installer.needs(...what);
  readonly applyConfig: Agent['applyConfig'] = (...what) => this.#installer.apply(...what);

  async maintain(module: string, order: MaintenanceOrder | null): Promise<ModuleStatus> {
    await this.#maintenance.order(module, this.#entry(module), order);
    return this.#moduleStatus(module);
  }

  async setResource(module: string, ...word: CheckWord): Promise<ModuleStatus> {
    const hosted = this.#hosted(module);
    hosted.supervisor.setResource(...word);
    return hosted.status();
  }

  async processes(): Promise<readonly RunningService[]> {
    return withModules(await runningServices(), this.configs());
  }

  readonly events: Agent['events'] = (options) => this.#parts.journal.query(options);

  onEvent(listener: (event: EventRecord) => void): () => void {
    return this.#parts.journal.onEvent(listener);
  }

  async log(module: string | null, lines: number): Promise<readonly string[]> {
    if (module === null) return this.#parts.logger.tail(lines);
    this.#entry(module);
    return readUserlogs(moduleDirs(this.#parts.paths, module).log, lines);
  }

  why(module: string): readonly string[] {
    const entry = this.#entry(module);
    const { hosted } = entry;
    if (hosted === null) return [new HoldfastError('HF-AGENT-004', { module }).message];
    const restarted = this.#reboots?.why() ?? [];
    return [
      ...this.#maintenance.why(entry),
      ...this.#starts.why(hosted),
      ...withoutOldRefusals(hosted.why(), module, this.#parts),
      ...restarted,
    ].map(sentenceOf);
  }

  timing(query: TimingQuery): readonly TimingRow[] {
    return timingChains(this.#cluster, this.#modules.values(), query);
  }

  detection(): DetectionStatus {
    return detectionStatus(this.#cluster, this.#parts.me, this.#parts.beat);
  }

  readonly metrics: Agent['metrics'] = () => agentMetrics(this, this.#parts);

  /** Returns the configurations that are in force. */
  configs(): readonly ModuleConfig[] {
    return [...this.#hostedModules()].map(([, { config }]) => config);
  }

  cluster(): { readonly xml: string; readonly config: ClusterConfig } {
    return { xml: this.#clusterXml, config: this.#cluster };
  }

  readonly checkCluster: Agent['checkCluster'] = (xml) =>
    this.#configured.lossesIn(this.#readCluster(xml));

  async applyCluster(xml: string): Promise<void> {
    const { paths, fabric, peerTable } = this.#parts;
    const config = this.#readCluster(xml);
    const former = this.#cluster;
    await storeCluster(paths, xml);
    this.#parts.alerts.clear(refusedAlert);
    if (this.#idIn(config) !== this.#parts.me) {
      this.#record(null, 'config', 'this server has a new id, so its agent restarts', {});
      this.#parts.onShutdown(true);
      return;
    }
    this.#cluster = config;
    this.#clusterXml = xml;
    peerTable.setCluster(config);
    this.#starts.follow(config);
    fabric.setCluster(config);
    this.#exchange.setCluster(former);
    this.#admission.setNodes(new Set(config.nodes.map(({ id }) => id)));
    // Powers and networks of a module depend on the nodes, so the modules are read again for the
    // new cluster.
    for (const [name, entry] of this.#modules) await this.#configured.renew(name, entry);
    this.#exchange.greetAll();
    this.#record(null, 'config', 'cluster.xml applied', { signature: config.signature });
  }

  #idIn(config: ClusterConfig): number | undefined {
    return config.nodes.find(({ name }) => name === this.node)?.id;
  }

  /**
   * Reads a cluster.xml. Throws HF-CONFIG-…, HF-AGENT-006, -012 or -013 if this node could not put
   * all of it in force.
   */
  #readCluster(xml: string): ClusterConfig {
    const file = this.#parts.paths.clusterXml;
    const { config, errors } = parseClusterConfig(xml, { file });
    if (config === null) throw errors[0] ?? new HoldfastError('HF-AGENT-002', { file });
    const id = this.#idIn(config);
    const { me } = this.#parts;
    if (id === undefined) throw new HoldfastError('HF-AGENT-012', { name: this.node });
    // A server that was removed and added again has a new id. If no module is running, the agent
    // restarts to adopt it.
    const isIdle = [...this.#hostedModules()].every(([, hosted]) => hosted.stopped);
    if (id !== me && !isIdle) {
      throw new HoldfastError('HF-AGENT-013', { name: this.node, id: me, next: id });
    }
    for (const [, hosted] of this.#hostedModules()) this.#mirrors.checkArbiter(hosted, config);
    return config;
  }

  /** Returns whether the configuration requires a different kind of module than the current one. */
  #isOther(hosted: Hosted, config: ModuleConfig): boolean {
    const isMirror = config.service.mode === 'mirror';
    if ((hosted.config.service.mode === 'mirror') !== isMirror) return true;
    return isMirror && this.#mirrors.isOther(hosted, config);
  }

  async shutdown(): Promise<void> {
    this.#parts.onShutdown(false);
  }

  /**
   * Stops every module, after it has given up its buckets. Modules that should run are still
   * recorded as such.
   */
  async stopAll(): Promise<void> {
    this.#starts.forgetAll();
    const all = [...this.#modules.values()];
    await Promise.allSettled(all.map(async ({ hosted }) => hosted?.command('stop')));
    await this.#reboots?.end();
  }

  /** Ends this process only. The applications and the kernel continue for the next agent. */
  abandon(): void {
    for (const entry of this.#modules.values()) entry.hosted?.abandon();
  }

  async #host(config: ModuleConfig, record: RecordFile): Promise<Hosted> {
    if (config.service.mode === 'mirror') return this.#mirrors.host(config, record);
    const runtime = new RuntimeFile(this.#parts.paths.run, config.name).read();
    const leaseSlot = this.#parts.fabric.takeSlot(config.name, runtime?.leaseSlot ?? null);
    return new HostedModule(config, this.#modulePorts(config.name, leaseSlot), record);
  }

  #modulePorts(name: string, leaseSlot: number): ModulePorts {
    const { paths, beat, alerts } = this.#parts;
    return {
      paths,
      node: this.node,
      nowMs: () => beat.nowMs(),
      leaseSlot,
      beatBoot: () => String(beat.stats().boot),
      checks: this.#checks,
      openAddresses: this.#parts.openAddresses,
      record: (kind, text, data) => this.#record(name, kind, text, data),
      openFarm: (config, hooks) => this.#exchange.openFarm(config, leaseSlot, hooks),
      closeFarm: (farm) => this.#exchange.closeFarm(farm),
      replayPeers: (farm) => this.#exchange.replayPeers(name, farm),
      silence: () => this.#exchange.silence(name),
      alert: (id, on, message) => alerts.set(id, on, 'warning', message),
      changed: () => {},
    };
  }

  #record(
    module: string | null,
    kind: EventRecord['kind'],
    text: string,
    data: Readonly<Record<string, unknown>>,
  ): void {
    const { seq } = this.#parts.journal.append({ module, kind, text, data });
    this.#parts.logger.info(text, { seq, kind, ...(module === null ? {} : { module }) });
  }

  async #want(name: string, wanted: boolean): Promise<void> {
    this.#starts.order(name, wanted);
    this.#reboots?.order(name);
    const entry = this.#entry(name);
    if (entry.record.value.wanted !== wanted) await entry.record.change({ wanted });
  }

  #moduleStatus(name: string): ModuleStatus {
    const entry = this.#entry(name);
    const { hosted, installed, updateAvailable = false } = entry;
    if (hosted === null)
      return { ...withoutConfig(name, this.why(name), installed), updateAvailable };
    const status = hosted.status();
    const own = withoutOldRefusals(hosted.why(), name, this.#parts);
    const why = [...this.#maintenance.why(entry), ...this.#starts.why(hosted), ...own];
    return {
      ...status,
      ...whyFields(why),
      maintenance: this.#maintenance.status(entry),
      updateAvailable,
    };
  }

  *#hostedModules(): IterableIterator<readonly [string, Hosted]> {
    for (const [name, { hosted }] of this.#modules) if (hosted !== null) yield [name, hosted];
  }

  #entry(name: string): Entry {
    const entry = this.#modules.get(name);
    if (entry !== undefined) return entry;
    throw new HoldfastError('HF-AGENT-003', { module: name, node: this.node });
  }

  #hosted(name: string): Hosted {
    const { hosted } = this.#entry(name);
    if (hosted !== null) return hosted;
    throw new HoldfastError('HF-AGENT-004', { module: name });
  }
}
