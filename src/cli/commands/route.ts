/** route config: prints the lines with which BIRD or FRR announces routed addresses. */
import { networkInterfaces } from 'node:os';
import type { Command } from 'commander';
import {
  bfdIntervalMsDefault,
  configFiles,
  daemonConfig,
  daemons,
  type Peering,
} from '../../agent/route/daemon-config.ts';
import { nearest } from '../../config/reach.ts';
import { parseAddress, whyNotAddress } from '../../config/values.ts';
import { HoldfastError } from '../../errors.ts';
import { ownAddresses } from '../../system/own-interfaces.ts';
import { recordsOf, warningLines } from '../exit.ts';
import { act, type CommonOptions, printJson, type Run, wholeNumber, withJson } from '../run.ts';

interface RouteOptions extends CommonOptions {
  readonly neighbor: readonly string[];
  readonly remoteAs: readonly string[];
  readonly localAs: string;
  readonly routerId?: string;
  readonly bfdInterval: string;
}

const command = 'route config';

const refusal = (value: string, expected: string) =>
  new HoldfastError('HF-CLI-005', { value, expected, command });

const listed = (value: string, before: readonly string[] = []): string[] => [
  ...before,
  ...(value.match(/[^\s,;]+/g) ?? [value]),
];

export function routeCommand(program: Command, run: Run): void {
  const route = program.command('route').description('announce virtual IPs with BIRD or FRR');
  const config = withJson(route.command('config'))
    .description("print the lines for this server's routing daemon")
    .argument('<daemon>', 'bird or frr')
    .requiredOption('--neighbor <addresses>', 'the routers, in each address family', listed)
    .requiredOption('--remote-as <numbers>', 'their AS number, or one for each address', listed)
    .requiredOption('--local-as <number>', 'the AS number of this server')
    .option('--router-id <ip>', 'by default, the first IPv4 address of this server')
    .option('--bfd-interval <ms>', 'the time between BFD packets', String(bfdIntervalMsDefault));
  act<RouteOptions>(run, config, async (options, given = '') => {
    const daemon = daemons.find((name) => name === given.trim().toLowerCase().replace(/2$/, ''));
    if (daemon === undefined) throw refusal(given, 'bird or frr');
    const peering = peeringOf(options);
    const text = daemonConfig(daemon, peering);
    warnOfDistantNeighbours(run, peering);
    if (options.json === true) printJson(run.io, { daemon, file: configFiles[daemon], text });
    else run.io.out(text);
  });
}

/** This is no error, since the lines may be meant for another server, or for multihop. */
function warnOfDistantNeighbours({ io }: Run, { neighbours }: Peering): void {
  for (const { addr } of neighbours) {
    if (nearest(ownAddresses(), addr) !== null) continue;
    io.err(recordsOf(new HoldfastError('HF-ROUTE-014', { addr })).map(warningLines).join(''));
  }
}

function peeringOf({ neighbor, remoteAs, ...options }: RouteOptions): Peering {
  if (remoteAs.length !== 1 && remoteAs.length !== neighbor.length)
    throw refusal(remoteAs.join(), 'one AS number, or one for each neighbour');
  const numbers = new Map(
    neighbor.map((addr, at) => [neighbourOf(addr), asNumber(remoteAs[at] ?? remoteAs.join())]),
  );
  return {
    localAs: asNumber(options.localAs),
    neighbours: [...numbers].map(([addr, as]) => ({ addr, as })),
    routerId: routerIdOf(options.routerId),
    bfdIntervalMs: wholeNumber(command, options.bfdInterval.replace(/ ?ms$/, ''), 10, 60_000),
  };
}

function neighbourOf(value: string): string {
  if (/^fe80:/i.test(value)) throw refusal(value, 'a global or a unique local address');
  const address = parseAddress(value);
  if (address === null) throw refusal(value, `an IP address${whyNotAddress(value)}`);
  return address.text;
}

function asNumber(value: string): number {
  const number = Number(/^(?:AS)?(\d+)$/i.exec(value.trim())?.[1]);
  if (number >= 1 && number < 2 ** 32 - 1) return number;
  throw refusal(value, 'an AS number from 1 to 4294967294');
}

/** Left to itself, a daemon might take a virtual IP, which all servers share. Those are always /32. */
function routerIdOf(given: string | undefined): string {
  if (given !== undefined) {
    const address = parseAddress(given.trim());
    if (address?.family !== 'ipv4') throw refusal(given, 'an IPv4 address');
    return address.text;
  }
  const own = Object.values(networkInterfaces())
    .flatMap((addresses = []) => addresses)
    .find(({ family, internal, cidr }) => family === 'IPv4' && !internal && !cidr?.endsWith('/32'));
  if (own === undefined) throw new HoldfastError('HF-ROUTE-011');
  return own.address;
}
