/** Defines the options of a new lab and checks them. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { HoldfastError } from '../errors.ts';
import { clientSpacesMax, clientsPerSpaceMax, hostsMax, subnetsMax } from './plan.ts';
import { type EndState, labsFolder, type LabState } from './state.ts';
import { processId } from './tool.ts';

export interface LabOptions {
  /** The name for `holdfast lab …`. By default a random one. */
  readonly name?: string;
  /** The number of servers (named s1, s2, …), or their names. Default 3. */
  readonly hosts?: number | readonly string[];
  /**
   * The number of networks between the servers, 1 or 2. Clients are on the first one. Default 1.
   */
  readonly lans?: number;
  /**
   * Divides the first network into so many subnets, to which the servers belong in turn, and one
   * for the clients. `Lab.router` connects them. By default, nothing is routed.
   */
  readonly subnets?: number;
  /** The number of client namespaces (named clients, clients2, …). Default 1. */
  readonly clients?: number;
  /**
   * The number of IPv4 addresses, and of IPv6 addresses, in each client namespace. Default 1000.
   */
  readonly clientAddresses?: number;
  /** If true, the lab stays up after this process has ended, until `down`. Default false. */
  readonly persist?: boolean;
  /** If true, checksum and segmentation offloads stay on. Default false. */
  readonly offloads?: boolean;
  /**
   * Attaches an XDP_PASS program to the ports of the switch. Without it, frames that a host's veth
   * sends with XDP_TX are lost. Default true.
   */
  readonly xdpPass?: boolean;
}

/** The name that `holdfast lab up` gives to a lab by default. */
export const defaultName = 'lab';

/** Throws HF-LAB-009 if the value is not between 0 and 100. */
export function checkPercent(percent: number): void {
  if (percent >= 0 && percent <= 100) return;
  throw new HoldfastError('HF-LAB-009', { reason: `${percent} is not a percentage` });
}

/** Returns the initial state of a lab from its options. Throws HF-LAB-009. */
export function newState(options: LabOptions): LabState {
  const id = randomBytes(3).toString('hex');
  const hosts = options.hosts ?? 3;
  const names =
    typeof hosts === 'number' ? Array.from({ length: hosts }, (_, i) => `s${i + 1}`) : hosts;
  const spaces = options.clients ?? 1;
  const clientAddresses = options.clientAddresses ?? clientsPerSpaceMax;
  const lans = options.lans ?? 1;
  const reason =
    names.length < 1 || names.length > hostsMax
      ? `a lab has 1 to ${hostsMax} hosts`
      : lans !== 1 && lans !== 2
        ? 'a lab has 1 or 2 networks'
        : spaces < 0 || spaces > clientSpacesMax
          ? `a lab has up to ${clientSpacesMax} client namespaces`
          : clientAddresses < 1 || clientAddresses > clientsPerSpaceMax
            ? `a client namespace has 1 to ${clientsPerSpaceMax} addresses`
            : null;
  if (reason !== null) throw new HoldfastError('HF-LAB-009', { reason });
  const { subnets } = options;
  if (subnets !== undefined && !(subnets >= 1 && subnets <= subnetsMax)) {
    throw new HoldfastError('HF-LAB-009', { reason: `a lab has 1 to ${subnetsMax} subnets` });
  }
  const name = options.name ?? `hf${id}`;
  const end = (kind: EndState['kind'], endName: string, index: number): EndState => ({
    kind,
    name: endName,
    index,
    process: null,
    ...(subnets && { subnet: kind === 'host' ? 1 + ((index - 1) % subnets) : 0 }),
  });
  const clientName = (i: number) => (i === 0 ? 'clients' : `clients${i + 1}`);
  return {
    id,
    name,
    dir: join(labsFolder(), id),
    persist: options.persist ?? false,
    owner: processId(process.pid) ?? '',
    lans,
    ...(subnets && { subnets }),
    offloads: options.offloads ?? false,
    xdpPass: options.xdpPass ?? true,
    clientAddresses,
    switchProcess: null,
    ends: [
      ...names.map((host, i) => end('host', host, i + 1)),
      ...Array.from({ length: spaces }, (_, i) => end('clients', clientName(i), i)),
    ],
    faults: [],
    relays: {},
  };
}
