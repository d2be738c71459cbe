/** The devices, addresses and routers of this server, as the probes need them. */
import { isIP } from 'node:net';
import { isNear, nearest } from '../../config/reach.ts';
import {
  type Link,
  type LinkAddress,
  type LinkDevice,
  type LinkRoute,
  mainTable,
} from '../../native/link.ts';

export interface Router {
  readonly router: string;
  readonly isDefault: boolean;
}

/** Where on this server a probe starts. */
export interface Origin {
  readonly device: LinkDevice;
  /** The server's own address there. */
  readonly addr: string;
  /** True if the virtual IP is in a network of that device. */
  readonly isOnLink?: boolean;
  /** The one that leads to the virtual IP comes first. */
  readonly routers: readonly Router[];
}

const routersMax = 4;

export class Surroundings {
  readonly devices: readonly LinkDevice[];
  readonly #addresses: readonly LinkAddress[];
  readonly #routes: readonly LinkRoute[];
  readonly #vips: readonly string[];

  /** `vips` are the virtual IPs of all modules, from which no probe is sent if it can be helped. */
  constructor(link: Pick<Link, 'devices' | 'addresses' | 'routes'>, vips: readonly string[] = []) {
    this.#vips = vips;
    this.devices = link.devices();
    this.#addresses = link.addresses();
    this.#routes = link.routes(mainTable).filter(({ gateway }) => gateway !== null);
  }

  /** How long this may be used. The longer the routing table, the more rarely it is read. */
  get validMs(): number {
    return 1000 + 5 * this.#routes.length;
  }

  /** `named` is the device of the module, if it runs here. Returns null if there is no way out. */
  originFor(vip: string, named?: string): Origin | null {
    const version = isIP(vip);
    const fit = (route: LinkRoute): number =>
      isNear({ addr: route.to, prefix: route.prefix }, vip) || route.to === vip ? route.prefix : -1;
    const routes = this.#routes
      .filter(({ to }) => isIP(to) === version)
      .map((route) => ({ ...route, fit: fit(route) }))
      .sort((a, b) => b.fit - a.fit);
    const all = this.#addresses.filter(({ addr }) => isIP(addr) === version && addr !== vip);
    const name = named ?? nearest(all, vip)?.device ?? routes.find((one) => one.fit >= 0)?.device;
    const device = this.devices.find((one) => one.name === name && one.up);
    const own = all.filter((one) => one.device === name);
    // Other virtual IPs have no network. Neither has the only address of some rented servers.
    const routable = own.filter(
      ({ addr }) => !addr.startsWith('fe80:') && !this.#vips.includes(addr),
    );
    const hasNetwork = (one: LinkAddress): boolean => isNear(one, one.addr);
    const onLink = nearest(own, vip);
    const sender =
      onLink ?? routable.find(hasNetwork) ?? routable[0] ?? own.find(hasNetwork) ?? own[0];
    if (device === undefined || sender === undefined) return null;
    const near = routes.filter((route) => route.device === name);
    const routers = [...new Set(near.flatMap(({ gateway }) => gateway ?? []))]
      .filter((router) => !this.#addresses.some(({ addr }) => addr === router))
      .slice(0, routersMax)
      .map((router) => ({
        router,
        isDefault: near.some(({ gateway, prefix }) => gateway === router && prefix === 0),
      }));
    return { device, addr: sender.addr, routers, isOnLink: onLink !== null };
  }
}
