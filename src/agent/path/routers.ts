/**
 * Tests whether the routers know the way to a virtual IP. A router addresses its reply to a ping from
 * that address by the same neighbour entry as the packets of all clients behind it.
 */
import type { RouterEcho } from '../../core/path/types.ts';
import type { Origin } from './surroundings.ts';
import { ipBytes, Wire } from './wire.ts';

/**
 * `macs` are those under which this server receives packets for the address. `tagOf` returns the tag
 * that leads a router's reply to this server of a farm. Resolves to null if nothing can be told.
 */
export async function pingRouters(
  { device, addr: own, routers }: Origin,
  { addr, macs }: { readonly addr: string; readonly macs: readonly string[] },
  tagOf: (router: string) => number,
): Promise<readonly RouterEcho[] | null> {
  if (routers.length === 0) return [];
  const wire = new Wire(device, own, false);
  const vip = { mac: wire.own.mac, ip: ipBytes(addr) };
  const outcomeOf = async (router: string): Promise<RouterEcho['outcome']> => {
    const ip = ipBytes(router);
    const mac = await wire.resolve(ip);
    if (mac === null) return 'unresolved';
    if (await wire.ping(vip, { mac, ip }, tagOf(router), macs)) return 'answered';
    return (await wire.ping(wire.own, { mac, ip }, 0)) ? 'misled' : 'quiet';
  };
  try {
    const asked = routers.map(async (one) => ({ ...one, outcome: await outcomeOf(one.router) }));
    const echoes = await Promise.all(asked);
    return wire.isFlooded ? null : echoes;
  } finally {
    wire.close();
  }
}
