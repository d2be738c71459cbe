/**
 * The virtual IPs of an automatic mirror: on the device, in its filter, and in the neighbour tables of other
 * machines. The filter answers for them while they are open and the lease of the module is valid (native/beat).
 * When the lease expires, the kernel silences them, whatever this process does. While they are removed, the
 * filter still knows them, so that no packet leaves with their address. See docs/internals/mirror-address.md.
 */
import { arrivalTraits } from '../../network/arrival.ts';
import { allClientAddrsOf, clientAddrsOf } from '../../../config/arrival.ts';
import { alertId } from '../../../messages/alert-ids.ts';
import { isVipOf, virtualAddrsOf } from '../../../config/conflicts.ts';
import type { ModuleConfig, VipInterface } from '../../../config/model.ts';
import { replyPortsOf } from '../../../config/reply-ports.ts';
import type { Link } from '../../../native/link.ts';
import type { MirrorClients } from '../../connections/tickle.ts';
import {
  type DevicePart,
  type FarmDevice,
  ownedBy,
  type PartRule,
  type PartVip,
} from '../../network/device.ts';
import type { Alert, AutomaticStatus } from '../../../contract/agent.ts';
import { type Neighbour, NeighbourWatch } from '../../network/neighbours.ts';
import { messageOf } from '../../../errors.ts';
import { ReplySource } from './reply-source.ts';

export interface MirrorVipPorts {
  readonly me: number;
  /**
   * One device for each `<interface>` of the configuration, in its order (see Fabric.devicesFor).
   */
  readonly devices: readonly FarmDevice[];
  /** Closes devices that have no module left. */
  readonly closeDevices: (devices: readonly FarmDevice[]) => void;
  readonly leaseSlot: number;
  readonly link: Pick<Link, 'probe' | 'ask' | 'resetConnections'>;
  /** Tells clients that their connections are gone. */
  readonly clients?: MirrorClients;
  readonly nowMs: () => number;
  /**
   * Returns the server of the cluster whose device has this MAC address, or null if there is none.
   */
  readonly serverOf: (mac: string) => string | null;
  /** Returns the gateway of the default route through a device, or null if there is none. */
  readonly gatewayOf: (device: string, addr: string) => string | null;
  /**
   * Resolves when the lease can be relied on even if this server has just been paused. Returns null
   * if no other server can have taken over.
   */
  readonly confirmed: () => Promise<void> | null;
  readonly record: (text: string, data: Readonly<Record<string, unknown>>) => void;
  readonly alert: (id: string, on: boolean, severity: Alert['severity'], message: string) => void;
}

export type VipOrder = 'probe' | 'on' | 'open' | 'shut' | 'off';

const done = { off: 'removed', shut: 'closed', on: 'added', open: 'opened' } as const;

/** The part of the module on one device. */
interface Place {
  readonly device: FarmDevice;
  readonly vips: readonly PartVip[];
  readonly pace: Pick<VipInterface, 'arpreroute' | 'arpIntervalMs' | 'arpElapseMs'>;
  /** Time of the next announcement of its addresses. */
  nextMs: number;
  /** True if the link was down at the time of an announcement, so that nobody received it. */
  isUnheard: boolean;
}

/**
 * Times of the announcements after the address has opened. Linux treats several within a second as
 * one (locktime), so they are spread out. The later ones are for switches that open a port late.
 */
const announceMs = [0, 200, 1300, 2500, 5000, 10_000, 20_000] as const;
/**
 * Interval between announcements after that. They bring back neighbours that have learned another
 * MAC address in the meantime.
 */
const refreshMs = 60_000;
/** Time until something that the kernel refused is tried again. */
const retryMs = 1000;

export class MirrorVip {
  readonly #config: ModuleConfig;
  readonly #ports: MirrorVipPorts;
  readonly #places: readonly Place[];
  readonly #neighbours: NeighbourWatch;
  readonly #replies: ReplySource | null;
  /** The last order, and the state of the addresses as far as known. */
  #wanted: VipOrder = 'off';
  #is: 'none' | 'off' | 'shut' | 'open' = 'none';
  #openedMs = 0;
  #timer: NodeJS.Timeout | null = null;
  #retry: NodeJS.Timeout | null = null;
  /** Number of consecutive times that the kernel refused to announce the address. */
  #muted = 0;
  /**
   * Resolves when the current change is complete, for example when addresses have been removed. The
   * next order waits for it.
   */
  #work: Promise<void> = Promise.resolve();
  /** The number of orders in `#work`. */
  #unfinished = 0;
  #abandoned = false;

  constructor(config: ModuleConfig, ports: MirrorVipPorts) {
    this.#config = config;
    this.#ports = ports;
    this.#places = placesOf(config, ports.devices);
    const announced = this.#addresses(({ isUnannounced }) => !isUnannounced);
    this.#neighbours = new NeighbourWatch(config.name, announced, {
      ...ports,
      owner: `the ${config.float ? 'holder' : 'primary'} of ${config.name}`,
      announce: () => this.#announceAll(),
      isShared: true,
      claim: (addr) =>
        this.#places
          .find(({ vips }) => vips.some((vip) => vip.addr === addr))
          ?.device.claim(config.name, addr) ?? null,
    });
    // The secondary has the rules too, so a takeover does not wait for them.
    this.#replies = replySourceOf(config, ports);
    void this.#replies?.maintain();
  }

  /**
   * Performs an effect of the core. Effects are performed in the order of the calls. Resolves when
   * the effect is in force: at once for `probe`, and for `off` when the connections have been reset
   * and the addresses removed. Never rejects. If the kernel refuses something, there is an alert,
   * and it is tried again.
   */
  perform(vip: VipOrder): Promise<void> {
    if (vip === 'probe') {
      void this.#neighbours.probe();
      return Promise.resolve();
    }
    this.#wanted = vip;
    this.#stopTimers();
    // The filter closes immediately, without waiting for the current change.
    if (vip !== 'open') this.#shut();
    // Clients are waiting, and a floating address has no application to wait for.
    const isImmediate =
      vip === 'open' && this.#config.float !== undefined && this.#unfinished === 0;
    this.#unfinished++;
    const move = isImmediate ? this.#move(vip) : this.#work.then(() => this.#move(vip));
    const finish = (): void => void this.#unfinished--;
    move.then(finish, finish);
    this.#work = move;
    return this.#work;
  }

  /** Runs as much of `open` as has no effect, so that a takeover finds that code compiled. */
  practise(): void {
    for (const place of this.#places)
      place.device.practise(this.#config.name, this.#part(place, 'open'));
  }

  /**
   * Closes the addresses and resets the connections of their clients. Call this before the lease ends, because no RST
   * leaves after that. Returns null if there is nothing to wait for.
   */
  dismissClients(): Promise<void> | null {
    this.#shut();
    return this.#ports.clients?.leave(true) ?? null;
  }

  /**
   * If nothing has been done yet, lets the filter guard the addresses, which are not on this
   * server. It guards them whenever they are off, from the start of the module until it stops.
   */
  guard(): void {
    if (this.#is !== 'none') return;
    if (this.#try(() => this.#setParts('off'), 'off', 'guarded')) this.#is = 'off';
  }

  /**
   * Takes over addresses that a previous agent left on this server. The filter gets the same state
   * again, once the fabric puts the collected parts in force. The neighbours already know the
   * addresses, and are told again at the next refresh.
   */
  adopt(isOpen: boolean): void {
    this.#wanted = isOpen ? 'open' : 'on';
    this.#is = isOpen ? 'open' : 'shut';
    this.#setParts(this.#is);
    if (isOpen) this.#startAnnouncing(announceMs.at(-1) ?? 0);
  }

  /**
   * Announces the addresses to the neighbours again, because the lease is renewed again, or a device
   * or the other server has returned.
   */
  reannounce(): void {
    if (this.#is === 'open' && !this.#abandoned) this.#startAnnouncing(0);
  }

  status(): NonNullable<AutomaticStatus['vip']> {
    const info = this.#places[0]?.device.info() ?? null;
    return {
      addrs: allClientAddrsOf(this.#config),
      open: this.#is === 'open',
      device: info?.device ?? null,
      hook: info?.hook ?? null,
    };
  }

  get isOpen(): boolean {
    return this.#is === 'open';
  }

  /** Removes the addresses from all devices at once, whatever their state is. Throws if the kernel refuses. */
  withdraw(): void {
    this.#setParts('off');
  }

  get devices(): readonly FarmDevice[] {
    return this.#ports.devices;
  }

  /** Removes everything at once. */
  remove(): void {
    this.abandon();
    void this.#replies?.remove();
    this.#ports.closeDevices(
      this.#places
        .filter(({ device }) => device.removePart(this.#config.name))
        .map(({ device }) => device),
    );
  }

  /** Ends the timers and leaves everything in the kernel for the next agent. */
  abandon(): void {
    this.#abandoned = true;
    this.#replies?.abandon();
    this.#ports.clients?.stop();
    this.#stopTimers();
    this.#neighbours.stop();
  }

  #addresses(isWanted: (vip: PartVip) => boolean = () => true): readonly Neighbour[] {
    return this.#places.flatMap(({ device, vips }) =>
      vips.filter(isWanted).map(({ addr }) => ({ device: device.name, addr })),
    );
  }

  #shut(): void {
    if (this.#is !== 'open') return;
    this.#neighbours.stop();
    if (this.#try(() => this.#setParts('shut'), 'shut')) this.#is = 'shut';
  }

  async #move(to: Exclude<VipOrder, 'probe'>): Promise<void> {
    const resetting = to === 'open' ? this.#ports.clients?.left : null;
    if (resetting) await resetting;
    // Only the latest order counts. But `off` is always carried out, because it resets connections.
    if (this.#abandoned || (to !== this.#wanted && to !== 'off')) return;
    if (to === 'off') {
      if (this.#is === 'none') this.guard();
      else if (this.#is !== 'off') await this.#takeOff();
    } else if (to === 'on') {
      if (
        (this.#is === 'none' || this.#is === 'off') &&
        this.#try(() => this.#setParts('shut'), 'on')
      )
        this.#is = 'shut';
    } else if (to === 'open') {
      // If a previous agent has already opened the addresses, the neighbours know them.
      const agoMs = this.#is === 'open' ? (announceMs.at(-1) ?? 0) : 0;
      if (this.#is !== 'open' && !this.#try(() => this.#setParts('open'), 'open')) return;
      if (this.#is !== 'open')
        this.#ports.record('the virtual IP is open', { event: 'opened', opened: true });
      this.#is = 'open';
      this.#startAnnouncing(agoMs);
    }
  }

  async #takeOff(): Promise<void> {
    const { link, record, clients } = this.#ports;
    clients?.stop();
    // The last list must contain the connections that are reset here.
    if (clients?.left) await clients.left;
    if (this.#config.vip?.tcpreset === true) {
      for (const { addr } of this.#addresses()) {
        try {
          // oxlint-disable-next-line no-await-in-loop
          const count = await link.resetConnections(addr);
          if (count > 0) record(`${count} connections of ${addr} were reset`, { addr, count });
        } catch (error) {
          record(`connections of ${addr} were not reset: ${messageOf(error)}`, { addr });
        }
      }
    }
    if (this.#abandoned) return;
    if (!this.#try(() => this.#setParts('off'), 'off')) return;
    this.#is = 'off';
    this.#neighbours.forget();
  }

  /** Runs `work`. If it fails, tries again until there is another order. */
  #try(work: () => void, order: Exclude<VipOrder, 'probe'>, what: string = done[order]): boolean {
    const id = alertId('vip', { module: this.#config.name });
    try {
      work();
      this.#ports.alert(id, false, 'critical', '');
      return true;
    } catch (error) {
      const text = `the virtual IP of ${this.#config.name} cannot be ${what}: ${messageOf(error)}`;
      this.#ports.alert(id, true, 'critical', text);
      this.#retry = setTimeout(() => void this.perform(order), retryMs).unref();
      return false;
    }
  }

  #setParts(to: 'off' | 'shut' | 'open'): void {
    for (const place of this.#places) {
      place.device.setPart(this.#config.name, this.#part(place, to));
    }
  }

  #part({ vips }: Place, to: 'off' | 'shut' | 'open'): DevicePart {
    const { me, leaseSlot } = this.#ports;
    if (to === 'off') {
      // The standby of floating addresses has a lease, so the filter would take them for its own.
      const guarded = this.#config.float ? [] : vips.map((vip) => ({ ...vip, arpGroup: -1 }));
      return { vips: guarded, rules: [], tables: [], leaseSlot, isGuard: true };
    }
    return { vips, rules: rulesFor(vips), tables: [ownedBy(to === 'open' ? me : null)], leaseSlot };
  }

  /** Starts the announcements as if the address had opened `agoMs` ago. */
  #startAnnouncing(agoMs: number): void {
    this.#stopTimers();
    this.#openedMs = this.#ports.nowMs() - agoMs;
    this.#muted = 0;
    for (const place of this.#places) {
      place.nextMs = agoMs === 0 ? this.#openedMs : this.#openedMs + agoMs + refreshMs;
    }
    this.#announceDue();
    this.#neighbours.start(this.#openedMs);
    this.#ports.clients?.serve(this.#config, () => this.#packets());
  }

  /** Returns a sum that changes with each TCP or UDP packet for the addresses. */
  #packets(): number {
    const counts = this.#places.flatMap(({ device }) => device.clientPackets(this.#config.name));
    return counts.reduce((sum, { packets }) => sum + packets, 0);
  }

  #announceDue(): void {
    if (this.#is !== 'open' || this.#abandoned || this.#places.length === 0) return;
    const nowMs = this.#ports.nowMs();
    for (const place of this.#places) {
      if (place.nextMs > nowMs) continue;
      const wasUnheard = place.isUnheard;
      place.isUnheard = !place.device.isUp();
      if (wasUnheard && !place.isUnheard) return this.#startAnnouncing(0);
      if (!place.isUnheard) this.#announce(place);
      const planned = this.#openedMs + nextAnnouncementMs(nowMs - this.#openedMs, place.pace);
      place.nextMs = place.isUnheard ? nowMs + retryMs : planned;
    }
    const nextMs = Math.min(...this.#places.map((place) => place.nextMs));
    const repeat = async (): Promise<void> => {
      await this.#ports.confirmed();
      if (this.#timer === timer) this.#announceDue();
    };
    const timer = setTimeout(() => void repeat(), Math.max(1, nextMs - nowMs)).unref();
    this.#timer = timer;
  }

  #announceAll(): void {
    if (this.#is !== 'open' || this.#abandoned) return;
    for (const place of this.#places) this.#announce(place);
  }

  #announce({ device }: Place): void {
    try {
      device.announce(this.#config.name);
      this.#muted = 0;
    } catch (error) {
      // The kernel refuses to announce an address while the lease blocks it, as it should. A lease
      // by consent begins a moment after the address has opened, so the first refusal is not
      // reported.
      if (++this.#muted === 2) {
        this.#ports.record(`the virtual IP is not announced: ${messageOf(error)}`, {});
      }
    }
  }

  #stopTimers(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    if (this.#retry !== null) clearTimeout(this.#retry);
    this.#timer = this.#retry = null;
  }
}

/**
 * Removes addresses that are still on this server, for an agent that knows no state of a previous
 * one. Call this before the fabric puts filters in force that do not know the addresses. Throws
 * HF-NATIVE-020.
 */
export function clearAddresses(
  config: ModuleConfig,
  link: Pick<Link, 'addresses' | 'removeAddress'>,
  record: MirrorVipPorts['record'],
): void {
  for (const { device, addr, prefix } of link.addresses()) {
    if (!isVipOf(config, { device, addr })) continue;
    link.removeAddress(device, addr, prefix);
    record(`${addr} was still on ${device}, and has been removed`, { device, addr });
  }
}

/**
 * Returns the time of the next announcement. Like `sinceOpenMs`, it counts from when the address
 * opened.
 */
export function nextAnnouncementMs(
  sinceOpenMs: number,
  pace: Pick<VipInterface, 'arpreroute' | 'arpIntervalMs' | 'arpElapseMs'>,
): number {
  const planned = announceMs.find((atMs) => atMs > sinceOpenMs) ?? sinceOpenMs + refreshMs;
  const again = sinceOpenMs + pace.arpIntervalMs;
  return pace.arpreroute && again <= pace.arpElapseMs ? Math.min(planned, again) : planned;
}

/**
 * Returns one place for each device. Two interfaces of the configuration may use the same device.
 */
function placesOf(config: ModuleConfig, devices: readonly FarmDevice[]): readonly Place[] {
  const places = new Map<FarmDevice, Place>();
  for (const [index, device] of devices.entries()) {
    const iface = config.vip?.interfaces[index];
    const addrs = iface?.virtualInterface?.addrs ?? [];
    if (iface === undefined || clientAddrsOf(iface).length === 0) continue;
    const vips = addrs.map(
      ({ addr }): PartVip => ({
        addr,
        mode: 'vmac_directed',
        farmMac: null,
        arpGroup: 0,
        anyProto: true,
        ...arrivalTraits(config, iface),
      }),
    );
    const before = places.get(device);
    const place = before ?? { device, vips: [], pace: iface, nextMs: 0, isUnheard: false };
    places.set(device, { ...place, vips: [...place.vips, ...vips] });
  }
  return [...places.values()];
}

function replySourceOf(config: ModuleConfig, { alert }: MirrorVipPorts): ReplySource | null {
  const { name: module } = config;
  const ports = replyPortsOf(config);
  if (ports.length === 0 || virtualAddrsOf(config).length === 0) return null;
  return new ReplySource(module, virtualAddrsOf(config), ports, (failure) => {
    const text = `UDP replies of ${module} may come from the wrong address: ${failure}`;
    alert(alertId('replies', { module }), failure !== null, 'warning', failure ? text : '');
  });
}

/** Returns rules for all TCP, UDP and ICMP traffic to the addresses. Other protocols need none. */
function rulesFor(vips: readonly PartVip[]): readonly PartRule[] {
  const all = { vips: [...vips.keys()], portLow: 0, portHigh: 65_535, group: 0 } as const;
  return (['tcp', 'udp', 'icmp'] as const).map((proto) => ({ ...all, proto, hash: 'on_addr' }));
}
