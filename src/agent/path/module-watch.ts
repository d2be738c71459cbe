/** Keeps the evidence about the virtual IPs of one module on this server, and reports its changes. */
import { isDeepStrictEqual } from 'node:util';
import { allClientAddrsOf } from '../../config/arrival.ts';
import type { ModuleConfig } from '../../config/model.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import { isFailedRequest, isFailure } from '../../core/path/assess.ts';
import type { PathEvidence } from '../../core/path/types.ts';
import { alertId } from '../../messages/alert-ids.ts';
import type { HoldfastEvent } from '../../messages/events.ts';
import { errorOf } from '../../messages/explain.ts';
import { type CodedReason, reason } from '../../messages/reason.ts';
import { sentenceOf } from '../../messages/wording.ts';
import type { ServedVip } from '../network/served-vips.ts';
import type { NodeContext } from '../node-parts.ts';
import { serves } from '../policy/condition.ts';
import { AddressWatch } from './address-watch.ts';
import { type DoubtPorts, MoveDoubts } from './move-doubts.ts';
import type { ProbeNetwork } from './network.ts';

export interface ModuleWatchPorts
  extends DoubtPorts,
    Pick<NodeContext, 'module' | 'modules' | 'alerts' | 'record'> {
  readonly status: (module: string) => ModuleStatus;
  readonly network: ProbeNetwork;
  readonly onChange: () => void;
}

/** A restart or a handover gets this long to end a failure before people are told. */
const alertAfterMs = 20_000;

type Outcome = HoldfastEvent<'probed'>['outcome'];

/** The filter knows nothing of a proxy's address, so there are no buckets to choose from. */
const atProxy = (addr: string): ServedVip => ({
  addr,
  farmMac: null,
  device: { name: '' },
  bucketFor: (proto) => (proto === 'tcp' ? 0 : null),
});

export class ModuleWatch {
  readonly config: ModuleConfig;
  readonly #ports: ModuleWatchPorts;
  readonly #addresses: ReadonlyMap<string, AddressWatch>;
  /** The last outcome for each address since clients came to this server. */
  readonly #outcomes = new Map<string, Outcome>();
  /** The addresses that fail, and since when. */
  readonly #failing = new Map<string, number>();
  #published: readonly PathEvidence[] | null = null;
  #isClosed = false;
  readonly #doubts: MoveDoubts;
  #moveDoubts: readonly CodedReason[] = [];

  constructor(config: ModuleConfig, isAdopted: boolean, ports: ModuleWatchPorts) {
    this.config = config;
    this.#ports = ports;
    this.#doubts = new MoveDoubts(config, ports);
    const { network, status, module, modules } = ports;
    const { name } = config;
    const watchOf = (addr: string): AddressWatch =>
      new AddressWatch(config, isAdopted, {
        ...ports,
        addr,
        served: () => {
          const vip = this.#served().find((one) => one.addr === addr);
          return vip && !this.#isClosed && module(name) && serves(status(name)) ? vip : null;
        },
        carrierOf: (vip) => network.carrierOf(config, vip),
        lookout: (...where) => network.lookout(...where),
        macs: (vip) => network.macs(vip),
        portFacts: async (isAnew) => ({
          listeners: await network.listeners(isAnew),
          application: await network.applicationPorts(config),
          others: [...modules()].flatMap(([other, hosted]) =>
            other === name ? [] : hosted.config,
          ),
        }),
        observe: (order, turn) => network.observe(config, order, turn),
        pingRouters: (vip, order) => network.pingRouters(config, vip, order),
        hasClients: () => network.hasClients(addr),
        onResult: (...result) => this.#record(...result),
      });
    this.#addresses = new Map(allClientAddrsOf(config).map((addr) => [addr, watchOf(addr)]));
  }

  /** Why clients might not follow a move to this server. */
  get moveDoubts(): readonly CodedReason[] {
    return this.#moveDoubts;
  }

  #served(): readonly ServedVip[] {
    const { network, module } = this.#ports;
    const { name, vip } = this.config;
    const proxied = vip?.interfaces.flatMap((iface) => iface.proxied ?? []) ?? [];
    // A link-local address may be on several devices.
    const own = network
      .served(name)
      .filter(({ addr }, at, all) => all.findIndex((one) => one.addr === addr) === at);
    return proxied.length > 0 && module(name)?.intake?.().takesClients
      ? [...own, ...proxied.map(atProxy)]
      : own;
  }

  #renewDoubts(): void {
    const isRunning = !this.#isClosed && this.#ports.module(this.config.name)?.stopped === false;
    if (!isRunning) this.#doubts.close();
    const before = this.#moveDoubts;
    this.#moveDoubts = isRunning ? this.#doubts.look() : [];
    if (!isDeepStrictEqual(before, this.#moveDoubts)) this.#ports.onChange();
  }

  /** Returns the evidence for each address at which this server has clients. */
  evidence(): readonly PathEvidence[] {
    const { module, node, status } = this.#ports;
    const { name } = this.config;
    return this.#served().flatMap(({ addr }): PathEvidence | [] => {
      const evidence = this.#addresses.get(addr)?.evidence;
      // The kernel completes the handshakes of an application that hangs.
      if (evidence?.state === 'answered' && module(name)?.supervisor.isOverdue === true)
        return { addr, state: 'doubtful', reason: reason('HF-PATH-011', { node }) };
      // A farm that fails open has an alert of its own, and still serves its other pages.
      if (evidence && isFailedRequest(evidence) && status(name).failsOpen !== undefined)
        return { ...evidence, state: 'doubtful' };
      // A probe enters the farm at only one server. A tunnel that has failed has its own alert.
      const tunnel = evidence?.state === 'answered' ? module(name)?.farm?.tunnelObstacle() : null;
      if (tunnel?.code === 'HF-TUNNEL-005') return { addr, state: 'pending', reason: tunnel };
      return evidence ?? [];
    });
  }

  async probe(): Promise<void> {
    await Promise.all([...this.#addresses.values()].map((watch) => watch.probe()));
    this.publish();
  }

  /** Call this when clients have come to this server. What was seen before says nothing about them. */
  moved(): void {
    for (const watch of this.#addresses.values()) watch.moved();
    this.#outcomes.clear();
  }

  /** Updates the alerts, and has the module judged again if its evidence has changed. */
  publish(): readonly PathEvidence[] {
    this.#renewDoubts();
    const all = this.#isClosed ? [] : this.evidence();
    const { alerts, nowMs, onChange, status } = this.#ports;
    const module = this.config.name;
    const failures = all.filter(({ state }) => isFailure(state) && !status(module).maintenance);
    for (const address of this.#failing.keys()) {
      // The lack of a result is no all-clear.
      const pending = all.filter(({ state }) => state === 'pending');
      if ([...failures, ...pending].some(({ addr }) => addr === address)) continue;
      this.#failing.delete(address);
      alerts.clear(alertId('delivery', { module, address }));
    }
    for (const { addr: address, reason: why } of failures) {
      const sinceMs = this.#failing.get(address) ?? nowMs();
      this.#failing.set(address, sinceMs);
      const error = nowMs() - sinceMs < alertAfterMs ? null : errorOf(why, module);
      const id = alertId('delivery', { module, address });
      if (error !== null) alerts.set(id, true, 'critical', `${error.line()}. ${error.hint}`);
    }
    const before = this.#published;
    this.#published = all;
    // Between two probes, the objects are the same.
    const isSame = before?.length === all.length && all.every((one, at) => one === before[at]);
    if (!isSame && JSON.stringify(before) !== JSON.stringify(all)) onChange();
    return all;
  }

  /** A successor inherits the alerts, and ends them when its own probes succeed. */
  close(successor: ModuleWatch | null): void {
    if (successor !== null) {
      for (const entry of this.#failing) successor.#failing.set(...entry);
      this.#failing.clear();
    }
    this.#isClosed = true;
    this.moved();
    this.publish();
  }

  /** Journals what differs from the usual, which is an answer to the first probe after a move. */
  #record({ addr, state, reason: why }: PathEvidence, isRouted: boolean, isCarried = false): void {
    if (state === 'answered') this.#doubts.onAnswered(addr);
    const isReached = state === 'answered' || (state === 'unobserved' && isRouted);
    const outcome = isFailure(state) ? 'failed' : isReached ? 'answered' : 'unknown';
    const before = this.#outcomes.get(addr);
    this.#outcomes.set(addr, outcome);
    if (outcome === (before ?? 'answered')) return;
    const text =
      isReached && state !== 'answered'
        ? `the ${isCarried ? 'network' : 'router'} reaches ${addr}`
        : sentenceOf(why);
    const event = {
      event: 'probed',
      addr,
      outcome,
      isFirst: before === undefined,
      ...(isCarried && { isCarried }),
    };
    this.#ports.record(this.config.name, 'check', text, event);
  }
}
