/**
 * What this node knows about the others: their reachability from the heartbeats, and what they report over the
 * peer channel. Modules, status and alerts all use this one source, so they agree.
 */
import { alertId, isAlert, parseAlertId } from '../../messages/alert-ids.ts';
import { type HoldfastError, messageOf } from '../../errors.ts';
import type { ClusterConfig } from '../../config/model.ts';
import type { BalancingRule } from '../../core/farm/balancing.ts';
import type { BeatEvent, BeatStats, Reach } from '../../native/beat.ts';
import { firstOnly, type Versions } from '../../system/protocol-versions.ts';
import { version } from '../../system/version.ts';
import type { Alerts } from '../alerts/active-alerts.ts';
import type { PeerStatus } from '../../contract/agent.ts';
import { callVersionOf, type Hello, whyApart } from './greeting.ts';
import { type ModuleNumbers, portsDiffer } from '../state/module-numbers.ts';
import type { MacFile, NodeMacs } from '../state/runtime.ts';

/** What a peer's heartbeats announce about a module. */
export interface PeerModule {
  readonly flags: number;
  readonly viewEpoch: number;
  readonly viewMembers: bigint;
}

/** Says for the journal what the heartbeats now show of a peer. */
export function reachText(name: string, { reach, hung }: Pick<Peer, 'reach' | 'hung'>): string {
  if (reach === 'silent') return `${name} is silent`;
  if (reach === 'heard') return `${name} is heard, but does not hear this server`;
  return `${name} exchanges heartbeats with this server${hung ? ', but its agent does not respond' : ''}`;
}

interface Peer {
  /** True if the heartbeats have reported on the peer, even if only that it is silent. */
  known: boolean;
  reach: Reach;
  boot: bigint;
  /** Earlier boots of the peer, newest last. A single machine never returns to one of them. */
  formerBoots: readonly bigint[];
  hung: boolean;
  /** It and this node judge each other by questions. */
  asks: boolean;
  heardMs: number;
  connected: boolean;
  hello: Hello | null;
  /** The signature of its cluster.xml, as last reported. */
  signature: string | null;
  /** The names of networks on which it is not heard. */
  readonly lansDown: Set<string>;
  /** Raises the alerts about these networks, unless they return or the peer falls silent before. */
  badLans: NodeJS.Timeout | undefined;
  /** Raises the alert about its reach, if that does not change before. */
  badReach: NodeJS.Timeout | null;
  /** Runs from when its cluster.xml is found to be different, and again when either file changes. */
  unlike: NodeJS.Timeout | undefined;
  /** The two signatures for which `unlike` runs. */
  compared: string;
  readonly modules: Map<number, PeerModule>;
}

/** How long one direction may fail before there is an alert. */
const oneWayMs = 1000;
/** A shorter silence moves the clients of a farm and back, which nobody needs to know. */
const silentMs = 1000;
/** The networks of a server that fails fall silent one after the other. */
const lanDownMs = 1000;
/** After a power failure, servers need different times to boot. */
const unheardMs = 60_000;
/** Two machines have the same identity until only one of them has been heard for this long. */
const twinMs = 60_000;
const formerBootsMax = 8;
/**
 * Modules are changed on one server after the other, so a difference is reported only if it lasts
 * this long.
 */
const modulesMs = 10_000;
/**
 * A new cluster.xml reaches the servers one after the other, so a difference is reported only if it
 * lasts this long. Each join changes the file, and a large, busy cluster needs many seconds for that.
 */
const unlikeMs = 30_000;

/** Returns the networks of a node, in the order in which that node numbers them. */
export function lansOf(cluster: ClusterConfig, node: number): ClusterConfig['lans'] {
  return cluster.lans.filter((lan) => lan.nodes.some((at) => at.node === node));
}

export class PeerTable {
  readonly #me: number;
  readonly #alerts: Alerts;
  readonly #peers = new Map<number, Peer>();
  readonly #macFile: MacFile;
  #macs: NodeMacs;
  #cluster: ClusterConfig;
  #modules: Hello['modules'] = {};
  #numbers: ModuleNumbers = {};
  #modulesTimer: NodeJS.Timeout | undefined;
  readonly #twinTimers = new Map<number, NodeJS.Timeout>();

  constructor(cluster: ClusterConfig, me: number, alerts: Alerts, macFile: MacFile) {
    this.#cluster = cluster;
    this.#me = me;
    this.#alerts = alerts;
    this.#macFile = macFile;
    this.#macs = macFile.read() ?? {};
    this.setCluster(cluster);
  }

  /**
   * Adapts to another cluster.xml. Removed nodes are forgotten, and new ones count as silent at
   * first.
   */
  setCluster(cluster: ClusterConfig): void {
    this.#cluster = cluster;
    const ids = new Set(cluster.nodes.map((node) => node.id));
    for (const [id, { badReach, badLans, unlike }] of this.#peers) {
      if (ids.has(id)) continue;
      clearTimeout(unlike);
      clearTimeout(badLans);
      if (badReach !== null) clearTimeout(badReach);
      this.#peers.delete(id);
      const { [id]: _gone, ...macs } = this.#macs;
      this.#macs = macs;
      this.#clearAlerts(id);
    }
    for (const id of ids)
      if (id !== this.#me && !this.#peers.has(id)) this.#peers.set(id, newPeer());
    this.#clearLans();
    for (const [id, peer] of this.#peers) {
      this.#checkConfig(id);
      this.#checkLans(id, peer);
    }
  }

  /** Clears what was reported about networks that this node and a peer do not share any more. */
  #clearLans(): void {
    const shared = new Set<string>();
    for (const [id, { lansDown }] of this.#peers) {
      const names = this.#lansTo(id).map(({ name }) => name);
      for (const name of names) shared.add(lanAlert(name, id));
      for (const name of lansDown) if (!names.includes(name)) lansDown.delete(name);
    }
    for (const { id } of this.#alerts.list()) {
      if (isAlert(id, 'lanDown') && !shared.has(id)) this.#alerts.clear(id);
    }
  }

  /** Returns the networks that this node shares with a peer. */
  #lansTo(node: number): ClusterConfig['lans'] {
    return lansOf(this.#cluster, this.#me).filter((lan) =>
      lan.nodes.some((at) => at.node === node),
    );
  }

  /** Handles a heartbeat event. Returns false if it concerns an unknown node. */
  onBeat(event: Exclude<BeatEvent, { kind: 'lease' | 'fault' }>): boolean {
    const peer = this.#peers.get(event.node);
    if (peer === undefined) return false;
    switch (event.kind) {
      case 'peer':
        peer.known = true;
        peer.reach = event.reach;
        if (event.boot !== peer.boot) this.#onBoot(event.node, peer, event.boot);
        peer.hung = event.hung;
        peer.asks = event.asks === true;
        peer.heardMs = event.heardMs;
        this.#alerts.set(
          alertId('peerHung', { peer: event.node }),
          event.hung && event.reach !== 'silent',
          'critical',
          `the agent of ${this.#name(event.node)} does not respond; its leases are withheld`,
        );
        this.#checkReach(event.node, peer);
        return true;
      case 'lan': {
        const lan = lansOf(this.#cluster, this.#me)[event.lan]?.name;
        if (lan === undefined) return true;
        if (event.up) peer.lansDown.delete(lan);
        else peer.lansDown.add(lan);
        this.#checkLans(event.node, peer);
        return true;
      }
      case 'module':
        peer.modules.set(event.key, {
          flags: event.flags,
          viewEpoch: event.viewEpoch,
          viewMembers: event.viewMembers,
        });
        return true;
    }
  }

  #onBoot(node: number, peer: Peer, boot: bigint): void {
    const isBack = peer.formerBoots.includes(boot);
    if (peer.boot !== 0n) {
      const others = peer.formerBoots.filter((one) => one !== peer.boot);
      peer.formerBoots = [...others, peer.boot].slice(-formerBootsMax);
    }
    peer.boot = boot;
    if (!isBack) return;
    const id = alertId('peerTwin', { peer: node });
    const name = this.#name(node);
    const text = `two servers use the name ${name}, and are heard in turn: one is a copy of the other; switch the copy off`;
    this.#alerts.set(id, true, 'critical', text);
    clearTimeout(this.#twinTimers.get(node));
    const timer = setTimeout(() => this.#alerts.clear(id), twinMs).unref();
    this.#twinTimers.set(node, timer);
  }

  onConnection(node: number, connected: boolean): void {
    const peer = this.#peers.get(node);
    if (peer === undefined) return;
    peer.connected = connected;
    this.#checkReach(node, peer);
  }

  /** `heartbeats` are the versions that the holdfastd of this server speaks. */
  onHello(node: number, hello: Hello, heartbeats: Versions = firstOnly): void {
    const peer = this.#peers.get(node);
    if (peer === undefined) return;
    // An agent that is starting greets before it has read its modules, but their filters are still in force.
    const rules = hello.rules && { ...peer.hello?.rules, ...hello.rules };
    peer.hello = { ...hello, rules };
    const text = `${this.#name(node)} runs version ${hello.version} of Holdfast, but this server runs ${version}`;
    const id = alertId('peerVersion', { peer: node });
    const apart = whyApart(this.#name(node), hello, heartbeats);
    const severity = apart === null ? 'warning' : 'critical';
    if (this.#alerts.get(id)?.severity !== severity) this.#alerts.clear(id);
    if (apart === null) this.#alerts.set(id, hello.version !== version, severity, text);
    else this.#alerts.raise(id, severity, `${apart.line()}. ${apart.hint}`);
    // The signature from the channel may be newer, because the two arrive over different
    // connections.
    this.onSignature(node, peer.signature ?? hello.signature);
    this.#keepMacs(node, hello.macs);
    this.#compareModules();
  }

  /**
   * Handles a signature from the peer channel, which reports every change, whatever the order of
   * greetings and connections.
   */
  onSignature(node: number, signature: string): void {
    const peer = this.#peers.get(node);
    if (peer === undefined) return;
    peer.signature = signature;
    this.#checkConfig(node);
  }

  /** Sets the signatures and numbers of this node's modules, as reported to the others. */
  setModules(modules: Hello['modules'], numbers: ModuleNumbers = {}): void {
    this.#modules = modules;
    this.#numbers = numbers;
    this.#compareModules();
  }

  /** Returns the numbers of the modules that each of the other nodes has reported. */
  numbers(): readonly ModuleNumbers[] {
    return [...this.#peers.values()].map(({ hello }) => hello?.numbers ?? {});
  }

  /** Returns the load-balancing rules of a farm on another node, or null if it has not reported any. */
  rulesOf(node: number, module: string): readonly BalancingRule[] | null {
    const rules = this.#peers.get(node)?.hello?.rules ?? {};
    return Object.hasOwn(rules, module) ? (rules[module] ?? null) : null;
  }

  /** Returns how many links of a farm another node has reported as missing. */
  linklessOf(node: number, module: string): number {
    const linkless = this.#peers.get(node)?.hello?.linkless ?? {};
    return Object.hasOwn(linkless, module) ? (linkless[module] ?? 0) : 0;
  }

  /** Throws HF-MIRROR-014 if this node is connected, and replicates the module through another port. */
  checkPort(node: number, module: string): void {
    const error =
      this.#peers.get(node)?.connected === true ? this.#portsDiffer(node, module) : null;
    if (error !== null) throw error;
  }

  #portsDiffer(node: number, module: string): HoldfastError | null {
    const there = this.#peers.get(node)?.hello?.numbers;
    return portsDiffer(module, this.#numbers, there, this.#name(node));
  }

  #compareModules(): void {
    clearTimeout(this.#modulesTimer);
    this.#modulesTimer = setTimeout(() => {
      const differing = new Map<string, string>();
      for (const [node, { hello }] of this.#peers) {
        for (const [module, own] of Object.entries(this.#modules)) {
          const id = alertId('different', { peer: node, module });
          const apart = this.#portsDiffer(node, module);
          if (apart !== null) differing.set(id, `${apart.line()}. ${apart.hint}`);
          if (apart !== null || (hello?.modules[module] ?? own) === own) continue;
          const text = `${this.#name(node)} has a different configuration of ${module} than this server`;
          differing.set(id, text);
        }
      }
      for (const { id } of this.#alerts.list())
        if (isAlert(id, 'different') && !differing.has(id)) this.#alerts.clear(id);
      for (const [id, text] of differing) this.#alerts.raise(id, 'warning', text);
    }, modulesMs).unref();
  }

  #keepMacs(node: number, macs: Hello['macs']): void {
    if (JSON.stringify(this.#macs[node]) === JSON.stringify(macs)) return;
    this.#macs = { ...this.#macs, [node]: macs };
    let reason = '';
    try {
      this.#macFile.write(this.#macs);
    } catch (error) {
      reason = messageOf(error);
    }
    const message = `cannot save in /run what other servers reported about their devices: ${reason}`;
    this.#alerts.set(alertId('peersRuntime'), reason !== '', 'critical', message);
  }

  /** True once the heartbeats have reported on every peer. */
  get complete(): boolean {
    return [...this.#peers.values()].every((peer) => peer.known);
  }

  /** True if a connected server has a different cluster.xml. */
  get differs(): boolean {
    return [...this.#peers.values()].some(
      (peer) => peer.connected && this.#sameConfig(peer) === false,
    );
  }

  /**
   * Name of a reachable server whose cluster.xml is different or still unknown, or null if there is
   * none.
   */
  get unlike(): string | null {
    const found = [...this.#peers].find(
      ([, peer]) => (peer.connected || peer.reach !== 'silent') && this.#sameConfig(peer) !== true,
    );
    return found === undefined ? null : this.#name(found[0]);
  }

  /** Returns the version of the calls to speak with this node, or null if there is none. */
  callVersion(node: number): number | null {
    return callVersionOf(this.#peers.get(node)?.hello ?? null);
  }

  /** Returns whether the agent of this node answers questions that replace heartbeats. */
  answers(node: number): boolean {
    return this.#peers.get(node)?.hello?.answers === true;
  }

  /** Returns whether the agent of this node reads reports about switch ports. */
  watchesPorts(node: number): boolean {
    return this.#peers.get(node)?.hello?.switchPorts === true;
  }

  /** Returns false if the heartbeats of this node are missing on a network. */
  isHeard(node: number, lan: string): boolean {
    return this.#peers.get(node)?.lansDown.has(lan) === false;
  }

  /** Returns what the node's heartbeats last reported about its modules, by their keys. */
  modulesOf(node: number): ReadonlyMap<number, PeerModule> {
    return this.#peers.get(node)?.modules ?? new Map();
  }

  get(node: number): Readonly<Pick<Peer, 'reach' | 'hung' | 'modules'>> | undefined {
    return this.#peers.get(node);
  }

  /** Returns every peer with its state, for a module that is starting. */
  *entries(): IterableIterator<
    readonly [number, Readonly<Omit<Peer, 'lansDown' | 'badLans' | 'badReach'>>]
  > {
    yield* this.#peers;
  }

  /** Returns the MAC addresses of the nodes on a network, by node id. */
  macs(lan: string, own: string): readonly (string | null)[] {
    const macs: (string | null)[] = [];
    for (let id = 0; id <= Math.max(this.#me, ...this.#peers.keys()); id++) {
      macs.push(id === this.#me ? own : (this.#macs[id]?.[lan] ?? null));
    }
    return macs;
  }

  /** Returns the status of all nodes including this one, by id. */
  status(stats: BeatStats | null): readonly PeerStatus[] {
    return this.#cluster.nodes.map((node): PeerStatus => {
      const peer = this.#peers.get(node.id);
      const own = lansOf(this.#cluster, this.#me);
      // For other nodes, this node can only judge the networks that it is on itself.
      const lans = this.#lansTo(node.id);
      return {
        node: node.name,
        id: node.id,
        reach: peer?.reach ?? 'self',
        connected: peer?.connected ?? true,
        sameConfig: peer === undefined ? true : this.#sameConfig(peer),
        lans: lans.map((lan) => {
          const index = own.indexOf(lan);
          const seen = stats?.peers.find((entry) => entry.node === node.id && entry.lan === index);
          return {
            name: lan.name,
            up: peer === undefined || (seen?.up ?? false),
            rttUs: seen?.rttUs ?? 0,
          };
        }),
      };
    });
  }

  #checkReach(node: number, peer: Peer): void {
    const name = this.#name(node);
    if (peer.badReach !== null) clearTimeout(peer.badReach);
    peer.badReach = null;
    const id = alertId('peerOneWay', { peer: node });
    if (peer.reach === 'heard') {
      const text = `${name} is heard but does not hear this server: one direction of the network fails`;
      // A server that is starting is heard a moment before it hears the others, so only a lasting
      // problem is reported.
      peer.badReach = setTimeout(() => this.#alerts.raise(id, 'critical', text), oneWayMs);
      peer.badReach.unref();
    } else this.#alerts.clear(id);
    const silent = alertId('peerSilent', { peer: node });
    if (peer.reach === 'silent') {
      const raise = () =>
        this.#alerts.raise(silent, 'critical', `${name} is silent on all networks`);
      peer.badReach = setTimeout(raise, peer.heardMs < 0 ? unheardMs : silentMs).unref();
    } else this.#alerts.clear(silent);
    this.#checkLans(node, peer);
  }

  /**
   * Reports a failed network only if the peer is still heard on another one. A peer that is gone
   * completely has an alert of its own.
   */
  #checkLans(node: number, peer: Peer): void {
    const shared = this.#lansTo(node);
    const isPartly = peer.reach !== 'silent' && peer.lansDown.size < shared.length;
    const names = shared.map(({ name }) => name);
    const down = names.filter((name) => isPartly && peer.lansDown.has(name));
    for (const name of names) if (!down.includes(name)) this.#alerts.clear(lanAlert(name, node));
    clearTimeout(peer.badLans);
    if (down.length === 0) return;
    peer.badLans = setTimeout(() => {
      for (const name of down) {
        const text = `network ${name} to ${this.#name(node)} is down; another network still carries heartbeats`;
        this.#alerts.raise(lanAlert(name, node), 'warning', text);
      }
    }, lanDownMs).unref();
  }

  #checkConfig(node: number): void {
    const peer = this.#peers.get(node);
    if (peer === undefined) return;
    const id = alertId('peerConfig', { peer: node });
    const compared = `${peer.signature} ${this.#cluster.signature}`;
    if (compared === peer.compared) return;
    peer.compared = compared;
    clearTimeout(peer.unlike);
    if (this.#sameConfig(peer) !== false) {
      this.#alerts.clear(id);
      return;
    }
    peer.unlike = setTimeout(() => {
      const text = `${this.#name(node)} has a different cluster.xml than this server`;
      this.#alerts.raise(id, 'warning', text);
    }, unlikeMs).unref();
  }

  #sameConfig(peer: Peer): boolean | null {
    return peer.signature === null ? null : peer.signature === this.#cluster.signature;
  }

  #clearAlerts(node: number): void {
    for (const { id } of this.#alerts.list()) {
      if (parseAlertId(id).values.peer === String(node)) this.#alerts.clear(id);
    }
  }

  #name(node: number): string {
    return this.#cluster.nodes.find((entry) => entry.id === node)?.name ?? `node ${node}`;
  }
}

const lanAlert = (lan: string, node: number): string => alertId('lanDown', { lan, peer: node });

function newPeer(): Peer {
  return {
    known: false,
    reach: 'silent',
    boot: 0n,
    formerBoots: [],
    hung: false,
    asks: false,
    heardMs: -1,
    connected: false,
    hello: null,
    signature: null,
    lansDown: new Set(),
    badLans: undefined,
    badReach: null,
    unlike: undefined,
    compared: '',
    modules: new Map(),
  };
}
