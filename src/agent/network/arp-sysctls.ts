/**
 * Kernel settings that prevent answers which the kernel must not send by itself while a device has virtual IPs.
 * They stay until the next boot: see "Limits" in docs/internals/filter.md.
 */
import { readFileSync, writeFileSync } from 'node:fs';

const folder = '/proc/sys/net/ipv4/conf';

/**
 * Keeps the kernel from sending ARP requests that combine a virtual IP with this server's own MAC
 * address. A neighbour that learned this combination would send everything to this server (see
 * arp_announce in Documentation/networking/ip-sysctl.rst). The egress guard of the filter catches the
 * rest. Also keeps the kernel from answering for a virtual IP on another device of the same network,
 * which has no filter (arp_ignore; the stricter value of `all` and the device applies).
 * @returns the settings that had to be changed, for example because `sysctl --system` had reset them
 */
export function quietKernel(device: string): readonly string[] {
  const wanted = [
    ['all', 'arp_ignore', (value: string) => value !== '0', '1'],
    [device, 'arp_announce', (value: string) => value === '2', '2'],
    [device, 'drop_unicast_in_l2_multicast', (value: string) => value === '0', '0'],
  ] as const;
  return wanted.flatMap(([where, name, isRight, value]) => {
    const file = `${folder}/${where}/${name}`;
    if (isRight(readFileSync(file, 'utf8').trim())) return [];
    writeFileSync(file, value);
    return [`net.ipv4.conf.${where}.${name}`];
  });
}
