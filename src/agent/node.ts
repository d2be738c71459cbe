/**
 * The agent of a node, as the API sees it. The state belongs to ModuleTable, ActiveCluster, Lifecycle, Runners and
 * Installer. This class connects them, and orders the steps that concern several of them.
 */
import { endRace } from '../arbiter/bucket-race.ts';
import {
  accessTo,
  bucketSecretUsers,
  checkNewBucket,
  joinRace,
  type Tester,
} from '../arbiter/bucket-setup.ts';
import { parseClusterConfig } from '../config/cluster.ts';
import type { ClusterConfig, ModuleConfig } from '../config/model.ts';
import { moduleDirs } from '../module/name.ts';
import { listModules, recoverModules, writeUserconfig } from '../module/package.ts';
import { scriptWarnings } from '../module/script-check.ts';
import { readUserlogs } from '../module/userlog.ts';
import { providerSecretUsers } from '../provider/credentials.ts';
import type { SecretUser } from '../system/secret.ts';
import { version } from '../system/version.ts';
import { RestoreGate } from './mirror/restore-gate.ts';
import { Configured } from './installed/active-config.ts';
import { detectionStatus } from './heartbeats/statistics.ts';
import { Exchange } from './heartbeats/exchange.ts';
import type {
  Agent,
  ModuleStatus,
  ModuleVerb,
  NodeStatus,
  MaintenanceOrder,
  RunningService,
} from '../contract/agent.ts';
import { Proofs } from './drill/proofs.ts';
import { Rehearsals } from './drill/rehearsal.ts';
import { FarmOrders } from './module/farm-orders.ts';
import type { Hosted } from './hosted-module.ts';
import { Installer } from './configuration/installer.ts';
import { type NodeContext, nodeContext, type NodeParts } from './node-parts.ts';
import { agentMetrics } from './metrics/node-metrics.ts';
import type { Mirrors } from './mirror/mirrors.ts';
import { numbersOf } from './state/module-numbers.ts';
import { ReleaseWatch } from '../machine/running-release.ts';
import { timingChains } from './policy/deadlines.ts';
import { runningServices, withModules } from '../machine/discovery.ts';
import { startUpkeep } from './upkeep/upkeep.ts';
import type { Inspection } from '../contract/protection.ts';
import type { TimingQuery, TimingRow, DetectionStatus } from '../contract/timing.ts';
import { backupSecretUsers } from '../backup/secrets.ts';
import { ActiveCluster } from './configuration/active-cluster.ts';
import { inspectModule } from './inspection/inspect.ts';
import { Lifecycle } from './lifecycle.ts';
import { ModuleTable } from './installed/module-table.ts';
import { Observation } from './observation/service.ts';
import { noticeMsOf } from './farm/notice.ts';
import { inspectHealthPort } from './inspection/health-port.ts';
import { OfferFitness } from './offers/fitness.ts';
import { Offers } from './offers/service.ts';
import { PathProbes } from './path/service.ts';
import { Providers } from './provider/service.ts';
import { protectionPorts } from './protection/ports.ts';
import { ProtectionService } from './protection/service.ts';
import { RouteWatch } from './route/service.ts';
import { Runners } from './runners.ts';

type Review = (module: string, inspection: Inspection) => Promise<Inspection>;
type CheckWord = readonly [resource: string, state: 'up' | 'down', reason: string];

export class HostNode implements Agent {
  readonly node: string;
  readonly release: ReleaseWatch = new ReleaseWatch(() => this.status().modules);
  readonly protection: ProtectionService;
  readonly observation: Observation;
  readonly proofs: Proofs;
  readonly restoreGate: RestoreGate;
  readonly #context: NodeContext;
  readonly #table: ModuleTable;
  readonly #cluster: ActiveCluster;
  readonly #exchange: Exchange;
  readonly #lifecycle: Lifecycle;
  readonly #mirrors: Mirrors;
  readonly #groups: Runners['groups'];
  readonly #farms: FarmOrders;
  readonly #rehearsals: Rehearsals;
  readonly #configured: Configured;
  readonly #installer: Installer;
  readonly #providers: Providers;
  readonly #probes: PathProbes;
  readonly #routes: RouteWatch;
  readonly #offers: Offers;
  #review: Review = async (_, inspection) => inspection;
  readonly #startedWallMs = Date.now();

  constructor(parts: NodeParts) {
    this.node = parts.name;
    this.#cluster = new ActiveCluster(parts);
    const modules = (this.#table = new ModuleTable(parts.name));
    const context = (this.#context = nodeContext(parts, modules, () => this.cluster().config));
    const clusterOf = (module: string): ClusterConfig => this.#configured.clusterOf(module);
    this.#routes = new RouteWatch({ ...context, offered: (name) => this.#offers.offered(name) });
    const exchange = (this.#exchange = new Exchange({
      ...context,
      clusterOf,
      isUnrouted: (config) => this.#routes.startsBarred(config),
      onBind: (lan, errno) => this.#lifecycle.starts.onBind(lan, errno),
      numbers: () => numbersOf(modules, parts.me),
    }));
    const lifecycle = (this.#lifecycle = new Lifecycle(context, exchange));
    const onLearned = (module: string): void => this.protection.makeDue(module);
    const observation = (this.observation = new Observation({ ...context, onLearned }));
    this.#offers = this.#openOffers();
    const { changed } = this.#offers;
    const movers = (this.#providers = new Providers({ ...context, makeDue: onLearned }));
    const startGate = (this.restoreGate = new RestoreGate(parts.name));
    const runners = new Runners(
      { ...context, changed, clusterOf, exchange, movers, observation, startGate },
      lifecycle,
    );
    this.#mirrors = runners.mirrors;
    this.#groups = runners.groups;
    this.#farms = new FarmOrders(context);
    this.#rehearsals = new Rehearsals(context);
    this.proofs = new Proofs(context);
    const configured = (this.#configured = new Configured({
      ...context,
      modules,
      cluster: () => this.cluster(),
      addresses: () => parts.fabric.link.addresses(),
      scripts: (name, mode) => scriptWarnings(moduleDirs(parts.paths, name).bin, name, mode),
      store: (name, xml) => writeUserconfig(parts.paths, name, xml),
      host: (config, record) => runners.host(config, record),
      isOther: (hosted, config) => runners.isOther(hosted, config),
    }));
    this.#installer = new Installer({ ...context, modules, configured, exchange, lifecycle });
    const judging = {
      ...protectionPorts(context),
      status: (name: string) => lifecycle.status(name),
    };
    const onChange = (): void => queueMicrotask(() => this.protection.step());
    this.#probes = new PathProbes({ ...judging, ...context, onChange });
    this.protection = new ProtectionService({
      ...judging,
      probes: this.#probes,
      proofs: this.proofs,
      onOrder: (module) => this.#providers.doubt(module),
      inspect: async (module) => {
        const found = await this.inspect(module, (hasChanged) =>
          this.protection.noteRestart(module, hasChanged),
        );
        return this.#review(module, await this.proofs.complete(module, found));
      },
    });
  }

  #openOffers(): Offers {
    const context = this.#context;
    const fitness = new OfferFitness({
      ...context,
      nodeName: (node) => this.#exchange.nodeName(node),
      risksOf: (module) => this.protection.risks(module).risks,
      inspect: (config) => inspectHealthPort(config, context.fabric.link, true),
      changed: () => this.#offers.changed(),
    });
    return new Offers({ ...context, fitness, leaseHeld: (name) => this.#exchange.leaseHeld(name) });
  }

  /**
   * Reads the modules, takes over those that a previous agent left running, and starts those that
   * should run.
   */
  async load(): Promise<void> {
    const { paths, beat, fabric, record } = this.#context;
    const { starts, maintenance } = this.#lifecycle;
    beat.onEvents((events) => this.#exchange.onBeat(events));
    starts.open();
    await this.#exchange.whenPeersKnown();
    for (const done of await recoverModules(paths)) record(null, 'config', done);
    const reboots = await this.#lifecycle.openReboots();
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
      if (entry.hosted !== null && starts.isDue(entry, reboots.hasRebooted)) {
        booting.push(entry.hosted);
      }
    }
    // All in one turn: until every module is back, a table would count as installed although the
    // device does not have it.
    for (const hosted of adopted) {
      hosted.adopt();
      record(hosted.name, 'transition', 'taken over from the previous agent');
    }
    fabric.release();
    this.#offers.start();
    this.#groups.start();
    for (const { name } of adopted) await this.#configured.renew(name, this.#table.entry(name));
    maintenance.resume();
    this.#exchange.greetAll();
    startUpkeep({
      ...this.#context,
      greetAll: () => this.#exchange.greetAll(),
      record: (text, data) => record(null, 'alert', text, data),
    });
    reboots.start();
    for (const { name, config } of booting) starts.atBoot(name, config.service.bootDelayMs);
    this.#installer.findUpdates();
    this.observation.start();
    this.#probes.start();
    this.#routes.start();
    this.protection.start();
  }

  status(): NodeStatus {
    const modules = [...this.#table.keys()]
      .sort()
      .map((name) => this.#offers.added(this.protection.added(this.#lifecycle.status(name))));
    const status = {
      node: this.node,
      id: this.#context.me,
      version,
      clusterSignature: this.cluster().config.signature,
      startedWallMs: this.#startedWallMs,
      modules,
      peers: this.#context.peerTable.status(this.#context.beat.stats()),
      alerts: this.#context.alerts.list(),
      operations: this.#table.operations.list(),
      alertChannels: this.cluster().config.alerts?.channels.map(({ name }) => name) ?? [],
      ...(this.release.last === null ? {} : { release: this.release.last }),
    };
    return this.#context.explainAlerts?.(status) ?? status;
  }

  async command(module: string, verb: ModuleVerb): Promise<ModuleStatus> {
    const hosted = this.#table.hosted(module);
    this.#context.record(module, 'command', verb, { event: 'order', order: verb, verb });
    if (verb === 'start') await this.#mirrors.checkStart(hosted);
    await this.#mirrors.prepareCommand(hosted, verb);
    // This is stored first, so that a reboot during the command continues with what was ordered.
    const isStart = verb === 'start' || verb === 'stopstart' || verb === 'restart';
    await this.#lifecycle.want(module, isStart);
    if (isStart && hosted.stopped) this.#lifecycle.starts.check(module);
    await hosted.command(verb);
    return hosted.status();
  }

  // Orders that only mirrors or only farms accept.
  readonly prim: Agent['prim'] = (...order) => this.#mirrors.prim(...order);
  readonly drain: Agent['drain'] = (...order) => this.#farms.drain(...order);
  readonly power: Agent['power'] = (...order) => this.#farms.power(...order);
  readonly second: Agent['second'] = (...order) => this.#mirrors.second(...order);
  /** @see MovePorts.agent */
  readonly swap = (module: string, sync: boolean, force = false, mayReturn = sync) =>
    this.#groups.swap(module, sync, force, {
      check: (name) => this.protection.checkSwap(name),
      prepare: (name) => this.#mirrors.prepareSwap(name),
      swap: async (name) => this.#farms.swap(name) ?? this.#mirrors.swap(name, sync, mayReturn),
      status: (name) => this.protection.added(this.#lifecycle.status(name)),
    });
  readonly failover: Agent['failover'] = (...order) => this.#mirrors.failover(...order);
  readonly resync: Agent['resync'] = (...order) => this.#mirrors.resync(...order);
  readonly verify: Agent['verify'] = (...order) => this.#mirrors.verify(...order);
  readonly rehearse: Rehearsals['run'] = (...order) => this.#rehearsals.run(...order);

  readonly installModule: Agent['installModule'] = (...what) => this.#installer.install(...what);
  readonly updateModule: Agent['updateModule'] = (...what) => this.#installer.update(...what);
  readonly packageModule: Agent['packageModule'] = (name) => this.#installer.package(name);
  readonly uninstallModule: Agent['uninstallModule'] = (name) => this.#installer.uninstall(name);
  readonly reviewConfig: Agent['reviewConfig'] = (...what) => this.#installer.review(...what);
  readonly storedConfig: Agent['storedConfig'] = (name) => this.#installer.stored(name);
  readonly prerequisites: Agent['prerequisites'] = (...what) => this.#installer.needs(...what);
  readonly applyConfig: Agent['applyConfig'] = (...what) => this.#installer.apply(...what);

  async maintain(module: string, order: MaintenanceOrder | null): Promise<ModuleStatus> {
    await this.#lifecycle.maintenance.order(module, this.#table.entry(module), order);
    return this.#lifecycle.status(module);
  }

  async setResource(module: string, ...word: CheckWord): Promise<ModuleStatus> {
    const hosted = this.#table.hosted(module);
    hosted.supervisor.setResource(...word);
    return hosted.status();
  }

  async processes(): Promise<readonly RunningService[]> {
    return withModules(await runningServices(), this.configs());
  }

  readonly events: Agent['events'] = (options) => this.#context.journal.query(options);
  readonly onEvent: Agent['onEvent'] = (listener) => this.#context.journal.onEvent(listener);

  async log(module: string | null, lines: number): Promise<readonly string[]> {
    if (module === null) return this.#context.logger.tail(lines);
    this.#table.entry(module);
    return readUserlogs(moduleDirs(this.#context.paths, module).log, lines);
  }

  readonly why: Agent['why'] = (module) => this.#lifecycle.why(module);

  /** Finds out what on this server would endanger a module after a failure. */
  readonly inspect = (module: string, onRestart?: (hasChanged: boolean) => void) =>
    inspectModule(
      { ...this.#context, providers: this.#providers, observation: this.observation, onRestart },
      module,
    );

  balancerNoticeMs(module: string): number {
    return noticeMsOf(this.#table.hosted(module).config);
  }

  /** Lets `sync`, which is loaded later, add to the inspections on which the verdict rests. */
  reviewInspections(review: Review): void {
    this.#review = review;
  }

  timing(query: TimingQuery): readonly TimingRow[] {
    return timingChains(this.cluster().config, this.#table.values(), query);
  }

  detection(): DetectionStatus {
    return detectionStatus(this.cluster().config, this.#context.me, this.#context.beat);
  }

  readonly metrics: Agent['metrics'] = () => agentMetrics(this, this.#context);

  get table(): ModuleTable {
    return this.#table;
  }

  /** Returns the configurations that are in force. */
  configs(): readonly ModuleConfig[] {
    return [...this.#table.allHosted()].map(([, { config }]) => config);
  }

  /** Returns what needs secrets on this server, apart from the channels for alerts. */
  secretUsers(): readonly SecretUser[] {
    return [
      ...bucketSecretUsers(this.cluster().config, this.#tester()),
      ...this.configs().flatMap(providerSecretUsers),
      ...this.configs().flatMap((config) => backupSecretUsers(this.#context, config)),
    ];
  }

  cluster(): { readonly xml: string; readonly config: ClusterConfig } {
    return this.#cluster.current;
  }

  readonly checkCluster: Agent['checkCluster'] = (xml) =>
    this.#configured.lossesIn(this.#readCluster(xml));

  async checkArbiter(xml: string): Promise<void> {
    const { config } = parseClusterConfig(xml);
    if (config !== null) await checkNewBucket(this.cluster().config, config, this.#tester());
  }

  readonly retestArbiter = (): Promise<void> => this.#mirrors.retestArbiter();

  readonly raceForArbiter = (xml: string, id: string) =>
    joinRace(parseClusterConfig(xml).config, this.#tester(), id);

  async endArbiterRace(xml: string, id: string): Promise<void> {
    try {
      await endRace(accessTo(parseClusterConfig(xml).config, this.#tester()), id);
    } catch {
      // Without credentials, the tiny object stays.
    }
  }

  #tester(): Tester {
    const { node, fabric, secretOf } = this.#context;
    return { node, clusterId: fabric.clusterId, secretOf };
  }

  async applyCluster(xml: string): Promise<void> {
    const { fabric, peerTable, record, onShutdown } = this.#context;
    const config = this.#readCluster(xml);
    const isInForce = await this.#cluster.replace(xml, config, async (former) => {
      peerTable.setCluster(config);
      this.#lifecycle.starts.follow(config);
      fabric.setCluster(config);
      this.#exchange.setCluster(former);
      this.#lifecycle.admission.setNodes(new Set(config.nodes.map(({ id }) => id)));
      // The powers and networks of a module depend on the nodes, so the modules are read again.
      for (const [name, entry] of this.#table) await this.#configured.renew(name, entry);
      this.#exchange.greetAll();
      record(null, 'config', 'cluster.xml applied', { signature: config.signature });
    });
    if (isInForce) return;
    record(null, 'config', 'this server has a new id, so its agent restarts');
    onShutdown(true);
  }

  /** Throws HF-CONFIG-…, HF-AGENT-006, -012 or -013 if this node could not put all of a cluster.xml in force. */
  #readCluster(xml: string): ClusterConfig {
    const all = [...this.#table.allHosted()];
    const isIdle = all.every(([, hosted]) => hosted.stopped);
    const config = this.#cluster.parse(xml, isIdle);
    for (const [, hosted] of all) this.#mirrors.checkArbiter(hosted, config);
    return config;
  }

  readonly shutdown: Agent['shutdown'] = async () => this.#context.onShutdown(false);
  readonly stopAll = (): Promise<void> => this.#lifecycle.stopAll();

  /** Ends this process only. The applications and the kernel continue for the next agent. */
  abandon(): void {
    this.#offers.abandon();
    for (const entry of this.#table.values()) entry.hosted?.abandon();
  }
}
