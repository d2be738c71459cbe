import { networkInterfaces } from 'node:os';

/** The device whose entries a routing daemon announces. They are no addresses of this server. */
export const offerDevice = 'holdfast0';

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
