/**
 * Lets a server that is alone in its cluster follow its own address, for example after a move to another network or
 * a new DHCP lease. Servers of larger clusters cannot do this, because the others would not know where it is.
 */
import { virtualAddrsOf } from '../../config/conflicts.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { type Candidate, movedAddresses } from '../../config/moved.ts';
import type { Link } from '../../native/link.ts';
import { gatewayOf } from '../../machine/gateway-table.ts';
import type { Hosted } from '../hosted-module.ts';

/** What a server needs from its cluster in order to follow its own address. */
export interface AddressChange {
  /**
   * Returns whether a server of this cluster answers at an address that this one has lost. This one
   * is then a copy of that server.
   */
  readonly isTaken: (addr: string) => Promise<boolean>;
  /** Applies new addresses, by the former ones, to cluster.xml on this server. */
  readonly apply: (moved: ReadonlyMap<string, string>) => Promise<unknown>;
}

export interface MovingPorts {
  readonly cluster: () => ClusterConfig;
  readonly link: Pick<Link, 'addresses'>;
  readonly modules: () => Iterable<readonly [string, Pick<Hosted, 'config'>]>;
  readonly addressChange: AddressChange;
  readonly record: (text: string, data: Readonly<Record<string, unknown>>) => void;
}

/** Number of rounds, a second apart, in which the same new address must be there. */
const roundsMin = 5;

/** Returns true for loopback and link-local addresses. */
export const isLocalAddr = (addr: string): boolean => /^(127\.|169\.254\.|::1$|fe80:)/i.test(addr);

export class Moving {
  readonly #ports: MovingPorts;
  /** The change that the last rounds have found. */
  #found = '';
  #rounds = 0;

  constructor(ports: MovingPorts) {
    this.#ports = ports;
  }

  /** Call this every second. Rejects if the kernel or the disk fails; the next rounds try again. */
  async look(): Promise<void> {
    const { cluster, addressChange, record } = this.#ports;
    const config = cluster();
    if (config.nodes.length !== 1) return;
    const moved = movedAddresses(config, this.#candidates());
    const found = JSON.stringify([...moved]);
    this.#rounds = found === this.#found ? this.#rounds + 1 : 1;
    this.#found = found;
    if (moved.size === 0 || this.#rounds % roundsMin !== 0) return;
    const taken = await Promise.all([...moved.keys()].map(addressChange.isTaken));
    if (taken.includes(true) || cluster() !== config) return;
    await addressChange.apply(moved);
    for (const [former, addr] of moved) {
      record(`this server has the address ${addr} instead of ${former}`, { former, addr });
    }
  }

  #candidates(): readonly Candidate[] {
    const { link, modules } = this.#ports;
    const virtual = new Set([...modules()].flatMap(([, { config }]) => virtualAddrsOf(config)));
    return link
      .addresses()
      .filter(({ addr }) => !virtual.has(addr) && !isLocalAddr(addr))
      .map(({ device, addr, prefix }) => ({
        addr,
        prefix,
        isRouted: gatewayOf(device, addr) !== null,
      }));
  }
}
