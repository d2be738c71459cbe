/** Gives a sandbox devices with the names and addresses of the server's, which lead nowhere. */
import { appendFileSync, writeFileSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import { hostname } from 'node:os';
import { nearest } from '../../config/reach.ts';
import { answerOf } from '../../system/answer.ts';
import { isRoutingDevice } from '../../system/own-interfaces.ts';
import { execute } from '../../system/spawn.ts';
import { orNull, textOf } from '../../machine/places.ts';

export interface Network {
  /** Commands for `ip -batch`. */
  readonly commands: readonly string[];
  /** Values for files in /proc/sys/net. */
  readonly settings: readonly (readonly [name: string, value: string])[];
  /** Lines for /etc/hosts, because the server may know its own name only from DNS. */
  readonly hosts: string;
}

interface Device {
  readonly ifname: string;
  readonly link_type: string;
  readonly address?: string;
  readonly addr_info: readonly { readonly local: string; readonly prefixlen: number }[];
}

const copiedSettings = [
  ...['ipv4/ip_nonlocal_bind', 'ipv4/ip_unprivileged_port_start', 'ipv4/ip_forward'],
  ...['ipv6/ip_nonlocal_bind', 'ipv6/bindv6only', 'ipv6/conf/lo/disable_ipv6'],
];
const limit = { timeout: 60_000 };

const ip = async <T>(...words: string[]): Promise<T[]> =>
  JSON.parse(await answerOf('ip', ['-json', ...words], limit)) as T[];

/** Describes the network that this server would have as the primary. */
export async function readNetwork(vips: readonly string[]): Promise<Network> {
  // A server with containers has one device for each.
  const devices = (await ip<Device>('address')).filter(
    ({ ifname }) => !/^veth.{5}/.test(ifname) && !isRoutingDevice(ifname),
  );
  const cards = devices.filter(({ ifname }) => ifname !== 'lo');
  const own = devices.flatMap(({ ifname: device, addr_info }) =>
    addr_info.map(({ local: addr, prefixlen: prefix }) => ({ device, addr, prefix })),
  );
  const virtual = vips.map((addr) => ({
    device: nearest(own, addr)?.device ?? 'lo',
    addr,
    prefix: isIPv6(addr) ? 128 : 32,
  }));
  const routes = await ip<{ dst: string; dev?: string; gateway?: string }>('route');
  const commands = [
    'link set lo up',
    ...cards.flatMap(({ ifname, link_type, address }, at) => [
      `link add name ${ifname} ${link_type === 'ether' ? `address ${address}` : ''} type veth peer name nowhere${at}`,
      `link set dev nowhere${at} arp off addrgenmode none`,
      `link set dev nowhere${at} up`,
      `link set dev ${ifname} up`,
      // An attempt to reach another machine fails at once.
      `ntable change name arp_cache dev ${ifname} retrans 10`,
    ]),
    ...[...own, ...virtual].map(
      ({ device, addr, prefix }) =>
        `address add ${addr}/${prefix} ${isIPv6(addr) ? '' : 'brd +'} dev ${device}`,
    ),
    ...routes.flatMap(({ dst, dev, gateway }) =>
      dev && gateway ? `route add ${dst} dev ${dev}` : [],
    ),
  ];
  return {
    commands,
    settings: [
      ['ipv6/conf/default/accept_dad', '0'],
      ...copiedSettings.map((name) => [name, textOf(`/proc/sys/net/${name}`)] as const),
    ],
    hosts: textOf('/etc/hosts').split(/\s+/).includes(hostname())
      ? ''
      : await answerOf('getent', ['hosts', hostname()], { timeout: 3000 }).catch(() => ''),
  };
}

/** Runs in the sandbox. If the application needs something that is refused, its start says so. */
export async function imitateNetwork({ commands, settings, hosts }: Network): Promise<void> {
  for (const [name, value] of settings) orNull(() => writeFileSync(`/proc/sys/net/${name}`, value));
  if (hosts !== '') orNull(() => appendFileSync('/etc/hosts', `\n${hosts}`));
  const batch = '/run/holdfast-rehearsal.ip';
  writeFileSync(batch, `${commands.join('\n')}\n`);
  await execute('ip', ['-force', '-batch', batch], limit);
}

/** Runs in the sandbox. Returns the addresses that something has tried to reach. */
export const soughtAddresses = async (): Promise<string[]> =>
  (await ip<{ dst: string }>('neighbour')).map(({ dst }) => dst);
