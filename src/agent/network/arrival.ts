/** How a server holds an address whose clients do not find it by ARP. */
import { existsSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { clientAddrsOf } from '../../config/arrival.ts';
import type { ModuleConfig, VipInterface } from '../../config/model.ts';
import { isNear, nearest } from '../../config/reach.ts';
import { type Link, mainTable } from '../../native/link.ts';
import { moduleDirs } from '../../module/name.ts';
import type { Paths } from '../../system/paths.ts';
import type { PartVip } from './device.ts';

/**
 * Returns whether a script leads the clients to this server. An address outside the server's
 * networks is then left to the path probes, even if it does not state its arrival.
 */
export function isMovedByScript({ name, service, float }: ModuleConfig, paths: Paths): boolean {
  const hasOneHolder = service.mode === 'mirror' || float !== undefined;
  return hasOneHolder && existsSync(join(moduleDirs(paths, name).bin, 'move_clients'));
}

export function arrivalTraits(
  { balancer }: ModuleConfig,
  iface: VipInterface | undefined,
): Pick<PartVip, 'isUnannounced' | 'isHidden' | 'isRouted' | 'healthPort'> {
  const arrival = iface?.arrival ?? 'arp';
  if (arrival === 'arp') return {};
  return {
    isUnannounced: true,
    // An answer would lead clients past the balancer or router. A provider's gateway may need one.
    isHidden: arrival !== 'provider',
    ...(arrival === 'route' && { isRouted: true }),
    ...(arrival === 'balancer' && balancer && { healthPort: balancer.port }),
  };
}

/**
 * Returns the device that already has the addresses, or else the one by which this server would
 * reach them, or else the one of its widest route. Returns null if it has no router.
 */
export function arrivalDevice(
  link: Pick<Link, 'addresses' | 'routes'>,
  iface: VipInterface,
): string | null {
  const [addr = ''] = clientAddrsOf(iface);
  const own = link.addresses().filter(({ device }) => device !== 'lo');
  const known = own.find((one) => one.addr === addr) ?? nearest(own, addr);
  if (known !== null) return known.device;
  const routes = link
    .routes(mainTable)
    .filter(({ to, gateway }) => gateway !== null && isIP(to) === isIP(addr))
    .sort((a, b) => b.prefix - a.prefix);
  const best = routes.find(({ to, prefix }) => to === addr || isNear({ addr: to, prefix }, addr));
  return (best ?? routes.at(-1))?.device ?? null;
}
