/**
 * Exchanges information between the modules of this node and the other nodes: it receives heartbeat events and
 * peer messages, and sends announcements and messages.
 */
import { alertId } from '../../messages/alert-ids.ts';
import type { ClusterConfig, ModuleConfig } from '../../config/model.ts';
import type { FarmNews } from '../../core/farm/types.ts';
import { systemErrorText } from '../../errors/words.ts';
import type { Beat, BeatEvent } from '../../native/beat.ts';
import type { Alerts } from '../alerts/active-alerts.ts';
import type { Message as PairMessage } from '../../core/mirror/types.ts';
import { parseFarmMessage } from '../../system/codec.ts';
import type { PeerChannel, NewEvent } from '../../contract/agent.ts';
import { type Fabric, moduleKey } from '../network/fabric.ts';
import { Farm } from '../farm/runner.ts';
import type { AutomaticIntake } from '../hosted-module.ts';
import { type Heard, Inquiries, parseInquiry } from './inquiries.ts';
import { afterHurry, hurry } from '../../system/hurry.ts';
import type { Logger } from '../../system/logger.ts';
import { addNews, type News, newsFor } from './farm-updates.ts';
import { FarmLinks } from '../farm/link-watch.ts';
import { clusterTimes } from '../farm/timing.ts';
import type { ModuleNumbers } from '../state/module-numbers.ts';
import { helloSchema, ownHello, standsIn } from '../peers/greeting.ts';
import { silentText } from './lease-text.ts';
import { LostHeartbeats } from './lost-heartbeats.ts';
import type { FarmHooks } from '../module/ports.ts';
import { RegisterCalls } from '../mirror/automatic/register-calls.ts';
import { ReturningPeers } from '../network/neighbour-refresh.ts';
import type { PeerNews } from '../peers/peer-heartbeats.ts';
import { parsePairMessage } from '../mirror/automatic/wire.ts';
import { lansOf, type PeerTable, reachText } from '../peers/peers.ts';
import { suspectMs } from '../policy/deadlines.ts';
import { type SwitchPortParts, SwitchPorts } from '../switch-port/service.ts';
import { readyMembers } from '../tunnel/members.ts';
import { TunnelWatches } from '../tunnel/watch.ts';
import { usesTunnel } from '../../config/tunnel.ts';

export interface ExchangePorts extends Pick<SwitchPortParts, 'paths'> {
  readonly me: number;
  readonly node: string;
  readonly beat: Beat;
  readonly fabric: Fabric;
  readonly channel: PeerChannel;
  readonly peerTable: PeerTable;
  /**
   * Called with an errno if the heartbeat socket of this node's `lan`-th network cannot be opened,
   * and with 0 when it is open.
   */
  readonly onBind: (lan: number, errno: number) => void;
  readonly alerts: Alerts;
  readonly logger: Logger;
  readonly cluster: () => ClusterConfig;
  /** @see Configured.clusterOf */
  readonly clusterOf: (module: string) => ClusterConfig;
  /**
   * Returns the modules that have a configuration, with the part of each that receives news of
   * other nodes.
   */
  readonly modules: () => Iterable<readonly [string, Listener]>;
  readonly module: (module: string) => Listener | null;
  /** @see RouteWatch.startsBarred */
  readonly isUnrouted?: (config: ModuleConfig) => boolean;
  readonly numbers: () => ModuleNumbers;
  readonly record: (module: string | null, ...event: NewEvent) => void;
}

/**
 * The part of a module that receives news: its farm, if it takes part in one, or the module itself
 * if it is an automatic mirror.
 */
interface Listener {
  readonly config: Pick<ModuleConfig, 'fileSignature'>;
  readonly farm: Farm | null;
  readonly pair: AutomaticIntake | null;
}

export class Exchange {
  readonly #ports: ExchangePorts;
  /** Keys of modules whose lease has expired, with the reason. */
  readonly #lapsed = new Map<number, string>();
  #onPeerNews: () => void = () => {};
  readonly #inquiries: Inquiries;
  readonly #lostHeartbeats: LostHeartbeats;
  readonly #links: FarmLinks;
  readonly #tunnels: TunnelWatches;
  readonly #returning: ReturningPeers;

  /**
   * Sends questions to the register on another node, and answers questions to the one on this node.
   */
  readonly registers: RegisterCalls;
  readonly switchPorts: SwitchPorts;

  constructor(ports: ExchangePorts) {
    this.#ports = ports;
    this.switchPorts = new SwitchPorts(ports);
    this.#tunnels = new TunnelWatches({
      tunnel: ports.fabric.tunnel,
      alerts: ports.alerts,
      nodeName: (node) => this.nodeName(node),
      members: (module) => readyMembers(ports.cluster(), ports.peerTable, module),
    });
    this.#returning = new ReturningPeers(ports.fabric.link);
    this.registers = new RegisterCalls((node, message) => ports.channel.send(node, message));
    ports.channel.onMessage((from, message) => this.#onMessage(from, message));
    ports.channel.onSignature(({ id }, signature) => ports.peerTable.onSignature(id, signature));
    ports.channel.onConnection((node, connected) => this.#onConnection(node, connected));
    this.#lostHeartbeats = new LostHeartbeats({
      ...ports,
      nodeName: (node) => this.nodeName(node),
      farms: () => [...ports.modules()].flatMap(([, { farm }]) => (farm === null ? [] : [farm])),
    });
    this.#links = new FarmLinks({
      linklessOf: (node, module) => ports.peerTable.linklessOf(node, module),
      changed: () => this.greetAll(),
      alerts: ports.alerts,
      farms: () =>
        [...ports.modules()].flatMap(([name, { farm }]) =>
          farm?.running === true ? [[name, farm] as const] : [],
        ),
    });
    this.#inquiries = new Inquiries({
      channel: ports.channel,
      nowMs: () => ports.beat.nowMs(),
      timing: () => ({ ...clusterTimes(ports), drainTimeoutMs: 0 }),
      understands: (node) => standsIn(ports.beat) && ports.peerTable.answers(node),
      boot: () => ports.beat.stats().boot,
      announced: () => ports.fabric.announced(),
      beating: () => ports.fabric.beating(),
      modulesOf: (node) => ports.peerTable.modulesOf(node),
      onSpoken: (nodes) => {
        ports.fabric.setSpoken(nodes);
        this.#lostHeartbeats.setSpoken(nodes);
      },
      onNews: (heard) => {
        const news: News = new Map();
        for (const item of heard) this.#feed(item, news);
        this.#dispatch(news);
      },
    });
    ports.fabric.onAnnounced(() => this.#inquiries.onAnnounced());
    ports.fabric.links.subscribe((event) => {
      if (event.kind === 'addr' && !event.added) ports.channel.leaveAddress(event.addr);
    });
  }

  /**
   * Returns the farm of a module with its device open, but not yet started. Throws HF-AGENT-008.
   */
  openFarm(
    config: ModuleConfig,
    leaseSlot: number,
    hooks: FarmHooks,
    create = (...parts: ConstructorParameters<typeof Farm>) => new Farm(...parts),
  ): Farm {
    const { beat, fabric, channel, me } = this.#ports;
    const cluster = this.#ports.cluster();
    const { lans } = this.#ports.clusterOf(config.name);
    const devices = fabric.devicesFor(config, this.#ports.node, lans);
    // The device's MAC address may not have been known when this server last introduced itself.
    this.greetAll();
    const farm = create(
      config,
      cluster.nodes.map((node) => node.id),
      { ...clusterTimes(this.#ports), drainTimeoutMs: config.drainTimeoutMs },
      {
        me,
        nodeName: (id) => this.nodeName(id),
        rulesOf: (node) => this.#ports.peerTable.rulesOf(node, config.name),
        alertRules: (error) => {
          const text = error === null ? '' : `${error.line()}. ${error.hint}`;
          this.#ports.alerts.set(
            alertId('rules', { module: config.name }),
            error !== null,
            'critical',
            text,
          );
        },
        nowMs: () => beat.nowMs(),
        devices,
        link: fabric.link,
        leaseSlot,
        announce: ({ flags, viewEpoch, viewMembers, serving }) =>
          fabric.announce(config.name, {
            key: moduleKey(config.name),
            flags,
            viewEpoch,
            viewMembers,
            leaseSlots: serving ? [leaseSlot] : [],
            lease: { rule: 'view' },
          }),
        send: (to, message) => {
          channel.send(to, { kind: 'farm', module: config.name, message });
        },
        record: (kind, text, data) =>
          this.#ports.record(config.name, kind, this.#named(text), data),
        watchPorts: (changed) =>
          this.switchPorts.watch(config, devices, () => {
            this.#links.look();
            changed();
          }),
        watchTunnel: (onRound) =>
          usesTunnel(config) ? this.#tunnels.watch(config.name, onRound) : undefined,
        persist: hooks.persist,
        changed: hooks.changed,
      },
    );
    // A farm that replaces one that was barred must not open it.
    farm.bar('stranded', this.#lostHeartbeats.isStranded);
    farm.bar('route', this.#ports.isUnrouted?.(config) ?? false);
    return farm;
  }

  /**
   * Adapts to another cluster.xml. There will be no more news of nodes that it lacks, so farms that
   * continue with their previous configuration are told that these nodes are gone. Otherwise they
   * would wait for them forever.
   */
  setCluster(former: ClusterConfig): void {
    const nodes = new Set(this.#ports.cluster().nodes.map(({ id }) => id));
    this.#inquiries.setCluster(nodes);
    this.#retimeFarms();
    const news: News = new Map();
    for (const { id: node } of former.nodes) {
      if (nodes.has(node)) continue;
      for (const [name] of this.#ports.modules()) {
        const ended = { key: moduleKey(name), flags: 0, viewEpoch: 0, viewMembers: 0n };
        this.#feed({ kind: 'module', node, ...ended }, news);
      }
      this.#feed({ kind: 'peer', node, reach: 'silent', boot: 0n, hung: false }, news);
    }
    this.#dispatch(news);
  }

  #retimeFarms(): void {
    const times = clusterTimes(this.#ports);
    for (const [, { farm }] of this.#ports.modules()) farm?.retime(times);
  }

  /**
   * Ends the announcements of a farm that has ended on this node. The state of its lease does not
   * matter any more.
   */
  silence(module: string): void {
    this.#ports.fabric.silence(module);
    this.#lapsed.delete(moduleKey(module));
    this.#ports.alerts.clear(alertId('lease', { module }));
  }

  /** Closes the devices of a farm that no other module uses. */
  closeFarm(farm: Farm): void {
    this.#ports.fabric.closeDevices(farm.remove());
  }

  /** Tells a farm that is starting what is known about the peers. */
  replayPeers(name: string, farm: Farm): void {
    const key = moduleKey(name);
    const news: FarmNews[] = [];
    for (const [node, peer] of this.#ports.peerTable.entries()) {
      const said = this.#inquiries.saidBy(node);
      if (said !== null) {
        news.push(...said.flatMap((item) => newsFor(name, item)));
        continue;
      }
      const { reach, boot, hung } = peer;
      news.push({ kind: 'peer', node, reach, boot, hung });
      const summary = peer.modules.get(key);
      if (summary !== undefined) news.push({ kind: 'summary', node, ...summary });
    }
    // The previous agent hung. The lease waits for confirmation that the filter is closed.
    if (this.#lapsed.get(key) === 'agent_hung') news.push({ kind: 'lapsed' });
    farm.dispatch({ kind: 'news', news });
    // Only now do the peers learn its rules. If they are new, its heartbeats already say that it does not serve.
    this.greetAll();
  }

  /**
   * Returns what the heartbeats have reported about a node, for a mirror that is starting, or null
   * if nothing yet.
   */
  peerNews(node: number): PeerNews | null {
    const peer = new Map(this.#ports.peerTable.entries()).get(node);
    if (peer?.known !== true) return null;
    const { reach, boot, hung, heardMs } = peer;
    return { reach, boot: String(boot), hung, heardMs, ended: this.#ports.channel.hasEnded(node) };
  }

  /**
   * Returns whether neither heartbeats nor the agent of a node have been heard for this long.
   * Returns false while nothing is known about the node.
   */
  isSilent(node: number, forMs: number): boolean {
    const news = this.peerNews(node);
    if (news?.reach !== 'silent' || this.#inquiries.isSpokenWith(node)) return false;
    return this.#ports.beat.nowMs() - news.heardMs >= forMs;
  }

  /** Returns false if the lease of the module has expired. */
  leaseHeld(module: string): boolean {
    return !this.#lapsed.has(moduleKey(module));
  }

  sendPair(to: number, module: string, message: PairMessage): void {
    this.#ports.channel.send(to, { kind: 'pair', module, message });
  }

  /**
   * Resolves when the heartbeats have reported on every peer, or have had enough time to. A module
   * that is taken over earlier would tell the others that it reaches nobody, and be left out of
   * their view.
   */
  async whenPeersKnown(): Promise<void> {
    const cluster = this.#ports.cluster();
    const untilMs = this.#ports.beat.nowMs() + suspectMs(cluster) + 2 * cluster.heartbeatMs;
    while (!this.#ports.peerTable.complete) {
      const leftMs = untilMs - this.#ports.beat.nowMs();
      if (leftMs <= 0) return;
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, leftMs);
        this.#onPeerNews = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
  }

  /** Handles heartbeat events in order. */
  onBeat(events: readonly BeatEvent[]): void {
    const isLoss = events.some((event) => event.kind === 'peer' && event.reach === 'silent');
    if (isLoss) hurry(() => this.#onEvents(events));
    else this.#onEvents(events);
  }

  #onEvents(events: readonly BeatEvent[]): void {
    const news: News = new Map();
    for (const event of events) {
      if (event.kind === 'fault') {
        this.#onFault(event);
      } else if (event.kind === 'lease') {
        this.#onLease(event, news);
      } else if (this.#ports.peerTable.onBeat(event)) {
        if (event.kind === 'peer') this.#retimeFarms();
        if (event.kind !== 'module') afterHurry(() => this.switchPorts.wake());
        this.#steerChannel(event);
        this.#feedFarms(event, news);
        if (event.kind === 'peer') this.#feedPairs(event);
      }
    }
    this.#dispatch(news);
    this.#onPeerNews();
  }

  /**
   * Passes the whole batch to each farm at once. After a pause, its first events may be long out of
   * date.
   */
  #dispatch(news: News): void {
    for (const [farm, list] of news) farm.dispatch({ kind: 'news', news: list });
  }

  /**
   * Informs the peer channel, because heartbeats reveal silent networks and returning peers long
   * before TCP does.
   */
  #steerChannel(event: Extract<BeatEvent, { node: number }>): void {
    const { channel, me } = this.#ports;
    if (event.kind === 'peer' && event.reach !== 'silent') channel.kick(event.node);
    if (event.kind !== 'lan') return;
    const nodes = lansOf(this.#ports.cluster(), me)[event.lan]?.nodes;
    const [own, peer] = [me, event.node].map((id) => nodes?.find(({ node }) => node === id));
    if (own === undefined || peer === undefined) return;
    this.#returning.onPath(own.laddr, peer.addr, event.up);
    channel.setPath(event.node, peer.addr, event.up);
  }

  #feedFarms(event: Extract<BeatEvent, { node: number }>, news: News): void {
    if (event.kind === 'lan') return;
    const heard = event.kind === 'peer' ? this.#inquiries.onHeartbeats(event) : [event];
    for (const item of heard) this.#feed(item, news);
    if (event.kind === 'peer') {
      this.#ports.record(null, 'peer', reachText(this.nodeName(event.node), event), {
        event: 'reach',
        node: this.nodeName(event.node),
        reach: event.reach,
        hung: event.hung,
        heardMs: event.heardMs,
        noticedMs: event.atMs,
      });
    }
  }

  #feed(item: Heard, news: News): void {
    if (item.kind === 'peer') this.#lostHeartbeats.setHears(item.node, item.hears === true);
    for (const [name, { farm }] of this.#ports.modules()) {
      if (farm === null) continue;
      for (const one of newsFor(name, item)) addNews(news, farm, one);
    }
  }

  #feedPairs({ node, reach, boot, hung, heardMs }: Extract<BeatEvent, { kind: 'peer' }>): void {
    const news = { reach, boot: String(boot), hung, heardMs };
    for (const [, { pair }] of this.#ports.modules()) pair?.onPeer(node, news);
  }

  #onLease(event: Extract<BeatEvent, { kind: 'lease' }>, news: News): void {
    if (event.renewing) this.#lapsed.delete(event.key);
    else this.#lapsed.set(event.key, event.why);
    for (const [name, { farm, pair }] of this.#ports.modules()) {
      if (event.key !== moduleKey(name)) continue;
      this.#ports.record(
        name,
        'view',
        event.renewing ? 'lease renewed again' : `lease withheld: ${event.why}`,
        {
          why: event.why,
        },
      );
      this.#ports.alerts.set(
        alertId('lease', { module: name }),
        !event.renewing,
        'critical',
        silentText(name, event.why),
      );
      (pair ?? farm)?.onLease(event.renewing);
      if (!event.renewing && event.why === 'agent_hung') {
        if (farm !== null) addNews(news, farm, { kind: 'lapsed' });
      }
    }
  }

  #onFault(event: Extract<BeatEvent, { kind: 'fault' }>): void {
    if (event.what === 'bind') this.#ports.onBind(event.lan, event.errno);
    const lans = lansOf(this.#ports.cluster(), this.#ports.me);
    const lan = lans[event.lan]?.name ?? String(event.lan);
    this.#ports.alerts.set(
      alertId('beatFault', { call: event.what, lan: String(event.lan) }),
      event.errno !== 0,
      'critical',
      event.what === 'lease_map'
        ? `the lease map cannot be opened: ${systemErrorText(event.errno)}`
        : `heartbeats on network ${lan}: ${event.what} failed: ${systemErrorText(event.errno)}`,
    );
  }

  #onConnection(node: number, connected: boolean): void {
    this.#ports.peerTable.onConnection(node, connected);
    if (!connected) return;
    this.#greet(node);
    this.switchPorts.tell(node);
    for (const [, { farm }] of this.#ports.modules()) farm?.dispatch({ kind: 'connected', node });
  }

  /** Introduces this server to one peer. */
  #greet(node: number): void {
    const { beat, channel, fabric } = this.#ports;
    const { signature } = this.#ports.cluster();
    const { linkless } = this.#links;
    const about = { signature, linkless, macs: fabric.ownMacs(), modules: this.#signatures() };
    const rules = Object.fromEntries(
      [...this.#ports.modules()].flatMap(([name, { farm }]) => (farm ? [[name, farm.rules]] : [])),
    );
    channel.send(node, ownHello(beat, { ...about, numbers: this.#ports.numbers(), rules }));
  }

  /** Introduces this server to all peers again after a change. */
  greetAll(): void {
    this.#ports.peerTable.setModules(this.#signatures(), this.#ports.numbers());
    for (const { id } of this.#ports.cluster().nodes) if (id !== this.#ports.me) this.#greet(id);
  }

  #signatures(): Record<string, string> {
    const all = [...this.#ports.modules()];
    return Object.fromEntries(all.map(([name, { config }]) => [name, config.fileSignature]));
  }

  #onMessage(from: number, message: unknown): void {
    const { kind, module, message: inner } = (message ?? {}) as Record<string, unknown>;
    const hello = kind === 'hello' ? helloSchema.safeParse(message) : null;
    if (hello?.success === true) {
      this.#ports.peerTable.onHello(from, hello.data, this.#ports.beat.heartbeats);
      this.#ports.fabric.updateMacs();
      this.switchPorts.tell(from);
      this.#ports.beat.poll();
      for (const [, { farm }] of this.#ports.modules()) farm?.compareRules();
      return;
    }
    // An alert says that the versions are too far apart. Such messages could be misread.
    if (this.#ports.peerTable.callVersion(from) === null) return;
    // The notifier, the lists of connections and the verdict listen for these themselves.
    if (kind === 'alerts' || kind === 'connections' || kind === 'protection') return;
    // So do the health gates of farms, and the watch of BGP sessions.
    if (kind === 'health' || kind === 'routes') return;
    // So do the path probes, and the observation of files.
    if (kind === 'path' || kind === 'learned') return;
    if (kind === 'register' && this.registers.onMessage(from, inner)) return;
    if (kind === 'switchPorts' && this.switchPorts.onMessage(from, inner)) return;
    const inquiry = kind === 'inquiry' ? parseInquiry(inner) : null;
    if (inquiry !== null) {
      this.#ports.beat.poll();
      this.#inquiries.onMessage(from, inquiry);
      return;
    }
    const name = typeof module === 'string' ? module : '';
    const told = kind === 'farm' ? parseFarmMessage(inner) : null;
    const said = kind === 'pair' ? parsePairMessage(inner) : null;
    if ((told === null && said === null) || name === '') {
      this.#ports.logger.warn('a message from another server was not understood', {
        peer: this.nodeName(from),
        kind: typeof kind === 'string' ? kind : 'unknown',
      });
      return;
    }
    // After a pause, pending heartbeat events must be handled first. The message may be as old as
    // the pause, and relying on the view in it would open buckets that other servers have taken
    // over since.
    this.#ports.beat.poll();
    const listener = this.#ports.module(name);
    if (told !== null) listener?.farm?.dispatch({ kind: 'message', from, message: told });
    if (said !== null) listener?.pair?.onMessage(from, said);
  }

  /** Replaces node ids in a text of the core with the names that people know. */
  #named(text: string): string {
    return text.replace(/\bnode (\d+)\b/g, (_all, id: string) => this.nodeName(Number(id)));
  }

  nodeName(id: number): string {
    return this.#ports.cluster().nodes.find((node) => node.id === id)?.name ?? `node ${id}`;
  }
}
