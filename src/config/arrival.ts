/** Reads how clients arrive at the addresses of a module. See docs/operate/clouds.md. */
import type { Fields } from './fields.ts';
import type { Arrival, ModuleConfig, VipInterface } from './model.ts';
import type { Element } from './xml.ts';

export const arrivals = ['arp', 'balancer', 'provider', 'route'] as const;

export const arrivalOf = (iface: Pick<VipInterface, 'arrival'>): Arrival => iface.arrival ?? 'arp';

/** Returns whether any address of a module gets its clients in this way. */
export function arrivesBy({ vip }: Pick<ModuleConfig, 'vip'>, way: Arrival): boolean {
  return vip?.interfaces.some((iface) => arrivalOf(iface) === way) ?? false;
}

/** Returns the addresses to which clients connect, including those that only a proxy has. */
export const clientAddrsOf = ({ proxied, virtualInterface }: VipInterface): readonly string[] =>
  proxied ?? virtualInterface?.addrs.map(({ addr }) => addr) ?? [];

export const allClientAddrsOf = ({ vip }: Pick<ModuleConfig, 'vip'>): readonly string[] => [
  ...new Set(vip?.interfaces.flatMap(clientAddrsOf)),
];

export function interfaceOf({ vip }: Pick<ModuleConfig, 'vip'>, addr: string) {
  return vip?.interfaces.find((iface) => clientAddrsOf(iface).includes(addr));
}

export function readArrival(iface: Element, fields: Fields): Pick<VipInterface, 'arrival'> {
  const arrival = fields.oneOf(iface, 'arrival', arrivals);
  return arrival === 'arp' ? {} : { arrival };
}

export function readBalancer(
  element: Element | undefined,
  fields: Fields,
): Pick<ModuleConfig, 'balancer'> {
  if (element === undefined) return {};
  const address = fields.given(element, 'addr') ? fields.address(element, 'addr') : null;
  return {
    balancer: {
      port: fields.int(element, 'port'),
      addr: address?.text ?? null,
      noticeMs: fields.msWithin(element, 'notice', [0, '0s'], [300_000, '5m']),
      mode: fields.oneOf(element, 'mode', ['proxy', 'passthrough']),
    },
  };
}
