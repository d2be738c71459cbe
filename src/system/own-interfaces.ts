import { existsSync } from 'node:fs';
import { networkInterfaces } from 'node:os';

/** The device whose entries a routing daemon announces. They are no addresses of this server. */
export const offerDevice = 'holdfast0';

const parkingPrefix = 'holdfast-p';

/** Returns the name of the device without a carrier on which the routed addresses of a card may be parked. */
export const parkingDevice = (cardIndex: number): string => parkingPrefix + cardIndex.toString(36);

/** FRR has had this daemon since version 9. */
const newFrr = ['/usr/lib/frr/mgmtd', '/usr/libexec/frr/mgmtd', '/run/frr/mgmtd.vty'];

/**
 * Returns whether routed addresses must be kept off the cards. FRR 10 would derive a local route from such an address,
 * which hides its offer. This must be known before FRR runs, because it misses the removal of an IPv6 address.
 */
export const needsParking = (): boolean => newFrr.some((path) => existsSync(path));

/** Returns whether a device exists only for the sake of a routing daemon. */
export const isRoutingDevice = (name: string): boolean =>
  name === offerDevice || name.startsWith(parkingPrefix);

/** Returns the addresses of this server by device. Use it instead of `networkInterfaces`. */
export function ownInterfaces(): ReturnType<typeof networkInterfaces> {
  const { [offerDevice]: _entries, ...own } = networkInterfaces();
  return own;
}

export function ownAddresses(): { device: string; addr: string; prefix: number }[] {
  return Object.entries(ownInterfaces()).flatMap(([device, list]) =>
    (list ?? []).map(({ address, cidr }) => {
      const prefix = Number(cidr?.split('/')[1] ?? 128);
      return { device, addr: address, prefix };
    }),
  );
}
