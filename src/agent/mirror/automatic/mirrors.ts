/** The automatic mirrors of a server: what they share, and the part that each of them receives. */
import { alertId } from '../../../messages/alert-ids.ts';
import { openRegister, type Register } from '../../../arbiter/register.ts';
import { hasArbiter } from '../../../config/index.ts';
import type { ClusterConfig, ModuleConfig } from '../../../config/model.ts';
import { shortestSuspectMs } from '../../../config/silence.ts';
import type { MirrorEffect } from '../../../core/mirror/machine.ts';
import type { Message } from '../../../core/mirror/types.ts';
import { moduleDirs } from '../../../module/name.ts';
import { type Beat, type BeatModule, moduleFlag } from '../../../native/beat.ts';
import { ConnectionLists, type ListPorts } from '../../connections/lists.ts';
import { MirrorClients } from '../../connections/tickle.ts';
import { DistantVip } from '../vip/distant.ts';
import type { PeerNews } from '../../peers/peer-heartbeats.ts';
import type { SwitchPorts } from '../../switch-port/service.ts';
import { type Fabric, moduleKey } from '../../network/fabric.ts';
import { gatewayOf } from '../../../machine/gateway-table.ts';
import { placesOf } from '../../policy/mirror-endpoints.ts';
import type { MirrorPorts, MirrorPortsOptions } from '../ports.ts';
import { type MirrorRecord, MirrorRuntimeFile } from '../state.ts';
import { clearAddresses, MirrorVip, type MirrorVipPorts } from '../vip/primary.ts';
import type { RegisterCalls } from './register-calls.ts';
import { AutomaticMirror } from './runner.ts';
import { untilConfirmed } from './arbiter-query.ts';
import type { CheckPorts } from '../../app/checks.ts';
import { peerOf } from './ports.ts';
import { AutomaticRecord, MemoryFile } from './state.ts';
import type { RecordFile } from '../../state/module-record.ts';

type Announce = Extract<MirrorEffect, { kind: 'announce' }>;

/** What the mirrors need of the exchange with the other agents. */
export interface MirrorExchange {
  readonly registers: RegisterCalls;
  readonly switchPorts?: SwitchPorts;
  sendPair(to: number, module: string, message: Message): void;
  peerNews(node: number): PeerNews | null;
  isSilent(node: number, forMs: number): boolean;
  leaseHeld(module: string): boolean;
}

export interface AutomaticMirrorsOptions
  extends Pick<
    MirrorPortsOptions,
    'paths' | 'node' | 'me' | 'keyFiles' | 'cluster' | 'clusterOf' | 'alert'
  > {
  /** Shared by the checks of all modules. */
  readonly checks: CheckPorts;
  readonly secretOf?: (name: string) => string | null;
  readonly beat: Beat;
  readonly channel: ListPorts['channel'];
  readonly fabric: Fabric;
  readonly exchange: MirrorExchange;
}

/** An arbiter that takes longer counts as not answering, and is asked again. */
const arbiterLimitMs = 2000;

/**
 * Returns whether a mirror is automatic on this server. On a server with only a distant copy of it,
 * it is manual.
 */
export function isAutomatic(config: ModuleConfig, cluster: ClusterConfig, me: number): boolean {
  return config.service.mode === 'mirror' && hasArbiter(cluster) && peerOf(config, me) !== null;
}

export class AutomaticMirrors {
  readonly #options: AutomaticMirrorsOptions;
  readonly #lists: ConnectionLists;
  /** The register of the arbiter in cluster.xml. */
  #register: Register | null = null;
  #registerOf = 'null';

  constructor(options: AutomaticMirrorsOptions) {
    this.#options = options;
    const boot = (): bigint => options.beat.stats().boot;
    this.#lists = new ConnectionLists({ ...options, link: options.fabric.link, boot });
    options.exchange.registers.serve(() => {
      const { arbiter } = options.cluster();
      // If the register is elsewhere, the other servers query it directly, not through this one.
      const isHere = arbiter?.type === 'static' && arbiter.node === options.me;
      return isHere || arbiter?.type === 'fence' ? this.register() : null;
    });
    options.fabric.links.subscribe((event) => {
      if (event.kind === 'addr' && !event.added) this.#register?.leaveAddress?.(event.addr);
    });
  }

  async host(
    config: ModuleConfig,
    mirror: MirrorPorts,
    epochs: MirrorRecord,
    module: RecordFile,
  ): Promise<AutomaticMirror> {
    const { paths, me, alert, fabric, beat, cluster, exchange } = this.#options;
    const { name } = config;
    const peer = peerOf(config, me);
    const register = this.register();
    if (peer === null || register === null) throw new Error(`mirror ${name} is manual`);
    const record = await AutomaticRecord.open(
      moduleDirs(paths, name).state,
      config.service.failover,
      (error) =>
        alert(alertId('pair', { module: name }), error !== null, 'critical', error?.line() ?? ''),
    );
    const runtime = new MemoryFile(paths.run, name).read();
    const leaseSlot = fabric.takeSlot(name, runtime?.leaseSlot ?? null);
    const voice = new Voice(this.#options, name, leaseSlot, peer);
    const confirmed = (): Promise<void> | null => {
      const { lease } = voice;
      // Under any other rule, the peer cannot take over. A new primary therefore never waits here.
      if (lease?.rule !== 'peer') return null;
      return untilConfirmed(this.register() ?? register, name, me, lease.leaseMs);
    };
    let vip: MirrorVip | null = null;
    return AutomaticMirror.open(
      { config, peer, record, epochs },
      {
        mirror,
        me,
        leaseSlot,
        names: () => Object.fromEntries(cluster().nodes.map((node) => [node.id, node.name])),
        register: () => this.register() ?? register,
        announce: (effect) => {
          // A server that follows a primary from its start asks nothing until it takes over.
          if (effect.running) this.register()?.prepare?.();
          // Consent is never delayed, because the core may withdraw it in the meantime.
          const ending = effect.lease === 'off' && !effect.consent ? vip?.dismissClients() : null;
          return ending?.then(() => voice.announce(effect)) ?? voice.announce(effect);
        },
        consent: (on) => voice.consent(on),
        send: (to, message) => exchange.sendPair(to, name, message),
        openVip: (current) => (vip = this.#openVip(current, leaseSlot, mirror, confirmed)),
        clearVip: (current) => this.#clearVip(current, mirror),
        streamAddr: (current) =>
          placesOf(current, this.#options.clusterOf(name), me, null)?.listen ?? null,
        watchPorts: exchange.switchPorts?.watch,
        checks: this.#options.checks,
        untried: {
          // The checks of mirrors have led to actions in every version.
          read: () => module.value.untried ?? [],
          write: (untried) => void module.change({ untried }),
        },
        startTimes: {
          read: () => module.value.startsMs ?? [],
          write: (startsMs) => void module.change({ startsMs }),
        },
        peer: (node) => exchange.peerNews(node),
        leaseHeld: () => exchange.leaseHeld(name),
        detectMs: () => shortestSuspectMs(cluster()),
        poll: () => beat.poll(),
      },
    );
  }

  /** Returns the virtual IPs of a mirror for the server of a distant copy. */
  distantVip(name: string, mirror: MirrorPorts): DistantVip {
    const { paths, fabric, cluster } = this.#options;
    return new DistantVip(name, {
      isDistant: (config) => mirror.isDistant(config),
      isAutomatic: () => hasArbiter(cluster()),
      formerSlot: () => new MirrorRuntimeFile(paths.run, name).read()?.leaseSlot,
      takeSlot: (wanted) => fabric.takeSlot(name, wanted ?? null),
      addresses: () => fabric.link.addresses(),
      open: (config, leaseSlot) => this.#openVip(config, leaseSlot, mirror, () => null),
      clear: (config) => this.#clearVip(config, mirror),
      // No other server can be primary, because the operator has decided so. This lease is renewed
      // without a peer.
      lease: (leaseSlot, leaseMs) => {
        const on = leaseMs !== null;
        const said = { epoch: 0, running: on, serving: on, consent: false, leaseMs: leaseMs ?? 0 };
        const voice = new Voice(this.#options, name, leaseSlot, this.#options.me);
        void voice.announce({ kind: 'announce', ...said, lease: on ? 'own' : 'off' });
      },
      alert: mirror.alert,
    });
  }

  /** Returns what tells the clients of a mirror that their connections are gone. */
  clients(mirror: Pick<MirrorPorts, 'nowMs' | 'record'>): MirrorClients {
    return new MirrorClients({
      lists: this.#lists,
      link: this.#options.fabric.link,
      nowMs: mirror.nowMs,
      record: (text, data) => mirror.record('peer', text, data),
    });
  }

  /** Opens the devices of the virtual IPs. Throws HF-AGENT-008. */
  #openVip(
    config: ModuleConfig,
    leaseSlot: number,
    mirror: MirrorPorts,
    confirmed: MirrorVipPorts['confirmed'],
  ): MirrorVip | null {
    const { fabric, me, node, alert, clusterOf } = this.#options;
    // The network of a virtual machine depends on the lease, as a virtual IP does.
    if (config.user?.vars['GUEST_FOLDER'] !== undefined) fabric.keepLeases();
    if (config.vip === null) return null;
    return new MirrorVip(config, {
      me,
      devices: fabric.devicesFor(config, node, clusterOf(config.name).lans),
      closeDevices: (devices) => fabric.closeDevices(devices),
      leaseSlot,
      link: fabric.link,
      clients: this.clients(mirror),
      nowMs: mirror.nowMs,
      serverOf: (mac) => fabric.serverOf(mac),
      gatewayOf,
      confirmed,
      record: (text, data) => mirror.record('peer', text, data),
      alert,
    });
  }

  /**
   * A MirrorVip is not used here, because it would attach a packet filter to devices of mirrors
   * that are not running.
   */
  #clearVip(config: ModuleConfig, mirror: MirrorPorts): void {
    clearAddresses(config, this.#options.fabric.link, (text, data) =>
      mirror.record('peer', text, data),
    );
  }

  /**
   * Returns the register of the arbiter in cluster.xml, which all mirrors share, or null if there
   * is no arbiter and mirrors are manual.
   */
  register(): Register | null {
    const { cluster, me, fabric, exchange, keyFiles, paths } = this.#options;
    const { arbiter, nodes } = cluster();
    const text = JSON.stringify(arbiter);
    if (this.#registerOf === text) return this.#register;
    void this.#register?.close();
    this.#registerOf = text;
    const nameOf = (node: number): string =>
      nodes.find(({ id }) => id === node)?.name ?? `node ${node}`;
    this.#register =
      arbiter === null
        ? null
        : openRegister(arbiter, {
            me,
            clusterId: fabric.clusterId,
            keyFiles,
            secretOf: (name) => this.#options.secretOf?.(name) ?? null,
            stateFolder: paths.state,
            runFolder: paths.run,
            isSilent: (node) => exchange.peerNews(node)?.reach === 'silent',
            timeLimitMs: arbiterLimitMs,
            ask: (node, question, limitMs) => exchange.registers.ask(node, question, limitMs),
            nameOf,
            staysOff: (node, why) => {
              const message = `${nameOf(node)} was fenced, and could not be switched on again: ${why}`;
              this.#options.alert(
                alertId('peerOff', { peer: node }),
                why !== null,
                'critical',
                message,
              );
            },
          });
    return this.#register;
  }
}

/** Announces one mirror in the heartbeats of this node. */
class Voice {
  readonly #options: AutomaticMirrorsOptions;
  readonly #name: string;
  readonly #slot: number;
  readonly #peer: number;
  #said: BeatModule | null = null;

  constructor(options: AutomaticMirrorsOptions, name: string, slot: number, peer: number) {
    this.#options = options;
    this.#name = name;
    this.#slot = slot;
    this.#peer = peer;
  }

  get lease(): BeatModule['lease'] | null {
    return this.#said?.lease ?? null;
  }

  announce(effect: Announce): Promise<void> {
    const { epoch, incarnation = 0, running, serving, consent, lease, leaseMs } = effect;
    const rules = {
      off: { rule: 'off' },
      own: { rule: 'own', peer: this.#peer, leaseMs },
      peer: { rule: 'peer', peer: this.#peer, leaseMs },
    } as const;
    // An address that is not supposed to answer needs no alert about its lease.
    if (lease === 'off') {
      this.#options.alert(alertId('lease', { module: this.#name }), false, 'critical', '');
    }
    this.#say({
      key: moduleKey(this.#name),
      flags:
        (running ? moduleFlag.running : 0) |
        (serving ? moduleFlag.ready : 0) |
        (consent ? moduleFlag.consent : 0),
      viewEpoch: epoch,
      viewMembers: BigInt(incarnation),
      leaseSlots: [this.#slot],
      lease: rules[lease],
    });
    return this.#options.beat.announced();
  }

  /** Repeats the last announcement with or without consent. */
  consent(on: boolean): void {
    const said = this.#said;
    if (said === null) return;
    const flags = on ? said.flags | moduleFlag.consent : said.flags & ~moduleFlag.consent;
    if (flags !== said.flags) this.#say({ ...said, flags });
  }

  #say(entry: BeatModule): void {
    this.#said = entry;
    this.#options.fabric.announce(this.#name, entry);
  }
}
