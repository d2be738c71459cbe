/** Watches the devices of a mirror's virtual IPs. core/mirror/links.ts decides what follows from a missing link. */
import { isDeepStrictEqual } from 'node:util';
import { whyNoDevice } from '../../../checkers/address.ts';
import type { ModuleConfig } from '../../../config/model.ts';
import type { MirrorDriver } from '../../../core/mirror/driver.ts';
import {
  allLinked,
  bgpLink,
  type Links,
  monitorLink,
  offerLink,
  spaceLink,
} from '../../../core/mirror/messages.ts';
import type { AutomaticPorts, MirrorAddress } from './ports.ts';
import { linkless } from '../../../machine/interfaces.ts';
import type { PortWatch } from '../../switch-port/faults.ts';

export interface LinkWatchPorts
  extends Pick<AutomaticPorts, 'checks' | 'streamAddr' | 'watchPorts'> {
  readonly loop: Pick<MirrorDriver, 'state' | 'take'>;
  readonly config: () => ModuleConfig;
  readonly vip: () => MirrorAddress | null;
}

/** How often a missing link is looked for. A device that was renamed or created again is found without an event. */
const againMs = 250;

export class LinkWatch {
  readonly #ports: LinkWatchPorts;
  readonly #unsubscribe: () => void;
  #timer: NodeJS.Timeout | undefined;
  #inMaintenance = false;
  #isUnrouted = false;
  #isUnoffered = false;
  #lacksSpace = false;
  #handicaps: readonly string[] = [];
  #vip: MirrorAddress | null = null;
  #switchPorts: PortWatch | undefined;

  constructor(ports: LinkWatchPorts) {
    this.#ports = ports;
    this.#unsubscribe = ports.checks.links.subscribe(({ kind }) => {
      if (kind === 'link' || kind === 'overrun') this.look();
    });
  }

  maintain(on: boolean): void {
    this.#inMaintenance = on;
    this.look();
  }

  setUnrouted(on: boolean): void {
    if (on === this.#isUnrouted) return;
    this.#isUnrouted = on;
    this.look();
  }

  setUnoffered(on: boolean): void {
    if (on === this.#isUnoffered) return;
    this.#isUnoffered = on;
    this.look();
  }

  setLacksSpace(on: boolean): void {
    if (on === this.#lacksSpace) return;
    this.#lacksSpace = on;
    this.look();
  }

  /** Takes the resources of the monitors that count as missing links. */
  setHandicaps(resources: readonly string[]): void {
    if (isDeepStrictEqual(resources, this.#handicaps)) return;
    this.#handicaps = resources;
    this.look();
  }

  /** Watches the switch ports for as long as the mirror has its devices open. */
  followVip(): void {
    const { config, watchPorts } = this.#ports;
    const vip = this.#ports.vip();
    if (vip === this.#vip) return;
    this.#vip = vip;
    this.#switchPorts?.end();
    this.#switchPorts =
      vip === null ? undefined : watchPorts?.(config(), vip.devices, () => this.look());
  }

  look(): void {
    const { loop, vip } = this.#ports;
    this.followVip();
    const [before, links] = [loop.state.links, this.#found()];
    clearTimeout(this.#timer);
    if (links.down.length > 0) this.#timer = setTimeout(() => this.look(), againMs).unref();
    if (isDeepStrictEqual(before, links)) return;
    loop.take({ kind: 'links', links });
    if (links.down.length < before.down.length) vip()?.reannounce();
  }

  end(): void {
    this.#unsubscribe();
    this.#switchPorts?.end();
    clearTimeout(this.#timer);
  }

  #found(): Links {
    const { checks, config, loop, vip, streamAddr } = this.#ports;
    const down = linkless(config(), vip()?.devices ?? []).concat(
      this.#isUnrouted ? bgpLink : [],
      this.#isUnoffered ? offerLink : [],
      this.#lacksSpace ? spaceLink : [],
      this.#handicaps.map(monitorLink),
    );
    const { peer } = loop.state.config;
    const faults = (this.#switchPorts?.faults() ?? []).filter(
      ({ device, better }) => better.includes(peer) && !down.includes(device),
    );
    if (down.length + faults.length === 0) return allLinked;
    const localAddr = streamAddr(config());
    const cutsStream = localAddr !== null && whyNoDevice(checks.links, { localAddr }) !== null;
    const links = { down, cutsStream, inMaintenance: this.#inMaintenance };
    if (faults.length === 0) return links;
    const dead = faults.map(({ device }) => device);
    const stream = checks.links.addresses().find(({ addr }) => addr === localAddr)?.device;
    const isApart = faults.some(({ device, apart }) => device === stream && apart.includes(peer));
    return { ...links, down: [...down, ...dead], dead, cutsStream: cutsStream || isApart };
  }
}
