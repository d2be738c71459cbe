/** Connects the probes of all modules with the kernel and the other servers. */
import { interfaceOf } from '../../config/arrival.ts';
import type { ClusterNode, ModuleConfig } from '../../config/model.ts';
import { probeOf } from '../../config/probe.ts';
import { isLinkLocal } from '../../config/values.ts';
import type { Service, ServicePort, Socket } from '../../core/checks/services.ts';
import type { Carrier, Observation, Round } from '../../core/path/types.ts';
import { isEphemeral, listeningSockets } from '../../system/sockets.ts';
import { isMovedByScript } from '../network/arrival.ts';
import type { ServedVip } from '../network/served-vips.ts';
import type { NodeContext } from '../node-parts.ts';
import { runningServices } from '../../machine/discovery.ts';
import { askDatagram } from './datagrams.ts';
import { anyDevice, Lookout } from './lookout.ts';
import { blind, Probe } from './observer.ts';
import { type ProbeOrder, ProbeOrders } from './orders.ts';
import { tcpFlag } from './packets.ts';
import { pingRouters } from './routers.ts';
import { Surroundings } from './surroundings.ts';
import { applicationPorts, isShared, serviceNames } from './targets.ts';
import { ipBytes } from './wire.ts';

export interface NetworkPorts
  extends Pick<
    NodeContext,
    'me' | 'nowMs' | 'cluster' | 'channel' | 'fabric' | 'module' | 'modules' | 'paths'
  > {
  readonly peer: (node: number, module: string) => { isLost: boolean; runs: boolean };
}

/** Reading the listeners takes the kernel through its whole table of sockets. */
const listenersValidMs = 30_000;
/** A round gives up when this many servers could not observe. */
const observersMax = 3;
const noMac = '00:00:00:00:00:00';

interface Cached<T> {
  readonly value: T;
  readonly untilMs: number;
}

export class ProbeNetwork {
  readonly #ports: NetworkPorts;
  readonly #orders: ProbeOrders;
  #surroundings: Cached<Surroundings> | null = null;
  #listeners: Cached<Promise<readonly Socket[]>> | null = null;
  #services: { readonly key: string; readonly value: Promise<readonly Service[]> } | null = null;

  constructor(ports: NetworkPorts) {
    this.#ports = ports;
    this.#orders = new ProbeOrders(ports.channel, (order) => this.#look(order).catch(() => blind));
  }

  served(module: string): readonly ServedVip[] {
    return this.#ports.fabric.devices().flatMap((device) => device.served(module));
  }

  carrierOf(config: ModuleConfig, { addr, device }: ServedVip): Carrier | undefined {
    const { arrival = 'arp', proxied } = interfaceOf(config, addr) ?? {};
    if (arrival !== 'arp') return proxied ? 'proxy' : arrival;
    if (!isMovedByScript(config, this.#ports.paths)) return undefined;
    return this.#around().originFor(addr, device.name)?.isOnLink ? undefined : 'provider';
  }

  /** Watches whether a carrier brings packets for these ports to this server. */
  lookout({ addr, device }: ServedVip, carrier: Carrier, ports: readonly number[]): Lookout {
    // A proxy connects to any address of the server, and only its ACK shows that it has got in.
    const { ack, rst } = tcpFlag;
    if (carrier === 'proxy')
      return new Lookout(anyDevice, ports, ({ flags }) => (flags & (ack | rst)) === ack);
    // On another device, they would pass by the filter and its lease.
    const [name, ip] = [device.name, ipBytes(addr)];
    const own = this.#around().devices.find((one) => one.name === name) ?? anyDevice;
    return new Lookout(own, ports, (_, to) => to.equals(ip));
  }

  /** A bond may answer with the address of any of its cards. */
  macs({ device: { name: device }, farmMac }: ServedVip): ProbeOrder['macs'] {
    const { devices } = this.#around();
    const usual = farmMac ?? devices.find(({ name }) => name === device)?.mac ?? noMac;
    return [usual, ...new Set(devices.flatMap(({ mac }) => mac || []))];
  }

  listeners(isAnew: boolean): Promise<readonly Socket[]> {
    const nowMs = this.#ports.nowMs();
    if (isAnew || this.#listeners === null || nowMs >= this.#listeners.untilMs)
      this.#listeners = { value: listeningSockets(['tcp']), untilMs: nowMs + listenersValidMs };
    return this.#listeners.value;
  }

  /** Finding the owners of ports takes all processes, so it is repeated only if the listeners change. */
  async applicationPorts(config: ModuleConfig): Promise<readonly ServicePort[]> {
    const names = serviceNames(config);
    if (names.length === 0) return [];
    const fixed = (await this.listeners(false)).filter(({ port }) => !isEphemeral(port));
    const key = fixed.map(({ inode }) => inode).join();
    if (this.#services?.key !== key)
      this.#services = { key, value: runningServices().catch(() => []) };
    return applicationPorts(names, await this.#services.value);
  }

  forgetListeners(): void {
    this.#listeners = null;
    this.#services = null;
  }

  async hasClients(addr: string): Promise<boolean> {
    const { lists } = await this.#ports.fabric.link.connections([addr]);
    return lists.some((list) => list.length > 0);
  }

  async observe(config: ModuleConfig, order: ProbeOrder, turn: number) {
    let last: Round['observation'] = null;
    for (const { id, name } of this.#observers(config, turn).slice(0, observersMax)) {
      const seen = await this.#orders.ask(id, order);
      if (seen === null) continue;
      last = { ...seen, observer: name };
      if (seen.way !== 'blind') break;
    }
    return last;
  }

  async pingRouters(config: ModuleConfig, vip: ServedVip, order: ProbeOrder) {
    // The reply would go to the balancer, or to any member of a routed farm.
    const { carrier } = order;
    if (carrier === 'proxy' || carrier === 'balancer' || (carrier && isShared(config))) return null;
    const origin = this.#around().originFor(vip.addr, vip.device.name);
    const bucket = vip.bucketFor('icmp');
    // An older server of a farm would forward the reply by its hash.
    const isMixed = this.#others(config).some(({ id }) => !this.#orders.understands(id));
    if (origin === null || bucket === null || (isMixed && isShared(config))) return null;
    return pingRouters(origin, order, (router) => this.#ports.fabric.probeTag(router, bucket));
  }

  /** Returns the servers that are alive, beginning after this one, so that all share the work. */
  #others({ name }: ModuleConfig): readonly ClusterNode[] {
    const { cluster, me, peer } = this.#ports;
    const alive = cluster().nodes.filter(({ id }) => id !== me && !peer(id, name).isLost);
    return alive.toSorted((a, b) => Number(a.id < me) - Number(b.id < me) || a.id - b.id);
  }

  /** The servers of the module take turns. Others are asked only if none of those can observe. */
  #observers(config: ModuleConfig, turn: number): readonly ClusterNode[] {
    const { me, peer } = this.#ports;
    const { observer } = probeOf(config);
    const able = this.#others(config).filter(({ id }) => this.#orders.understands(id));
    if (observer !== null && observer !== me) return able.filter(({ id }) => id === observer);
    const members = able.filter(
      ({ id }) => config.servers.includes(id) || peer(id, config.name).runs,
    );
    // A distant copy is usually in another network, and would report a failure that is none.
    const isDistant = (id: number) => config.rfs?.distant.some(({ node }) => node === id);
    const first = turn % Math.max(1, members.length);
    return [...new Set([...members.slice(first), ...members, ...able])].filter(
      ({ id }) => !isDistant(id),
    );
  }

  async #look(order: ProbeOrder): Promise<Observation> {
    const { fabric, module } = this.#ports;
    const device = fabric.devices().find((one) => one.moduleOf(order.addr) !== undefined);
    const config = module(device?.moduleOf(order.addr) ?? '')?.config;
    const zone = isLinkLocal(order.addr) ? this.#zoneOf(order.addr) : undefined;
    const origin =
      zone === null ? null : this.#around().originFor(order.addr, zone ?? device?.name);
    if (origin === null) return blind;
    const seen = await new Probe(order, {
      ...origin,
      tagOf: (bucket) => fabric.probeTag(origin.addr, bucket),
      isFiltered: device !== undefined,
      isMember: (mac) =>
        (config === undefined || isShared(config)) && fabric.serverOf(mac) !== null,
    }).run();
    // A server that has the address would only ask itself.
    if (order.datagrams === undefined || (config !== undefined && isShared(config))) return seen;
    const addr = zone ? `${order.addr}%${zone}` : order.addr;
    const asked = order.datagrams.map((port) => askDatagram(addr, port));
    return { ...seen, datagrams: await Promise.all(asked) };
  }

  /** Returns the first device on which a module has this link-local address, or null if none has it. */
  #zoneOf(addr: string): string | null {
    const all = [...this.#ports.modules()];
    return all.flatMap(([, { config }]) => interfaceOf(config, addr)?.name ?? [])[0] ?? null;
  }

  #around(): Surroundings {
    const nowMs = this.#ports.nowMs();
    if (this.#surroundings === null || nowMs >= this.#surroundings.untilMs) {
      const { fabric } = this.#ports;
      const value = new Surroundings(
        fabric.link,
        fabric.devices().flatMap((device) => device.addrs()),
      );
      this.#surroundings = { value, untilMs: nowMs + value.validMs };
    }
    return this.#surroundings.value;
  }
}
