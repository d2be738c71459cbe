/**
 * Tests whether the routers know the way to a virtual IP. A router addresses its reply to a ping from
 * that address by the same neighbour entry as the packets of all clients behind it.
 */
import { readFileSync } from 'node:fs';
import type { RouterEcho } from '../../core/path/types.ts';
import { macBytes } from './packets.ts';
import type { Origin } from './surroundings.ts';
import { ipBytes, Wire } from './wire.ts';

const arpComplete = 0x2;

function arpEntry(device: string, addr: string): Buffer | null {
  const lines = readFileSync('/proc/net/arp', 'latin1').split('\n');
  const line = lines.find((one) => one.startsWith(`${addr} `) && one.endsWith(` ${device}`));
  const [, , flags, mac = ''] = line?.split(/ +/) ?? [];
  return Number(flags) & arpComplete ? macBytes(mac) : null;
}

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
    const echoes = (via: Buffer) => wire.ping(vip, { mac: via, ip }, tagOf(router), macs);
    if (!(await echoes(mac)))
      return (await wire.ping(wire.own, { mac, ip }, 0)) ? 'misled' : 'quiet';
    // The application's replies follow the kernel's own entry for the router.
    const known = ip.length === 4 ? arpEntry(device.name, router) : null;
    return known === null || known.equals(mac) || (await echoes(known)) ? 'answered' : 'unresolved';
  };
  try {
    const asked = routers.map(async (one) => ({ ...one, outcome: await outcomeOf(one.router) }));
    const echoes = await Promise.all(asked);
    return wire.isFlooded ? null : echoes;
  } finally {
    wire.close();
  }
}
