/**
 * Determines whether this is the server that cluster.xml means. A clone, or a snapshot that was restored beside
 * its original, has the name, the keys and the data of that server, but nearly always a different address. A
 * server takes no part if it has none of its addresses, or if it cannot open its heartbeat port on any network.
 * It then neither contacts the others nor starts a module. A network that becomes ready late after a boot looks
 * the same, so everything starts automatically as soon as an address exists.
 */
import { getSystemErrorName } from 'node:util';
import { alertId } from '../../messages/alert-ids.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { HoldfastError } from '../../errors.ts';
import type { Link } from '../../native/link.ts';
import type { Alert } from '../../contract/agent.ts';
import { isLocalAddr } from './address-change.ts';
import { lansOf } from '../peers/peers.ts';

export interface PresencePorts {
  readonly me: number;
  readonly cluster: () => ClusterConfig;
  readonly link: Pick<Link, 'addresses'>;
  readonly alert: (id: string, on: boolean, severity: Alert['severity'], message: string) => void;
}

/**
 * Interval between checks. The server takes part at most this long after its address has appeared.
 */
const lookMs = 250;

/** Number of checks after which the only server of a cluster has adopted a new address (address-change.ts). */
const movedMin = 40;
/** How long a single server waits for a network before it starts its modules without one. */
const offlineMs = 30_000;

export class Presence {
  readonly #ports: PresencePorts;
  /**
   * Errors that keep the heartbeat socket of a network closed, by the network's position among
   * those of this server.
   */
  readonly #unbound = new Map<number, number>();
  #hasEntered = false;
  /** Number of consecutive checks at which this server could not take part. */
  #absent = 0;
  /** Since when this server has had no address in a network. */
  #offlineMs = performance.now();

  constructor(ports: PresencePorts) {
    this.#ports = ports;
  }

  /**
   * True if this server has taken part since the agent started. From then on it contacts the
   * others.
   */
  get hasEntered(): boolean {
    return this.#hasEntered;
  }

  /**
   * Calls `entered` once, when the server can take part: immediately, or when an address appears.
   */
  start(entered: () => void): void {
    const look = (): void => {
      const why = this.absence();
      const text = why === null ? '' : `${why.line()}. ${why.hint}`;
      this.#absent = why === null ? 0 : this.#absent + 1;
      const mayMove = this.#ports.cluster().nodes.length === 1 && this.#absent < movedMin;
      this.#ports.alert(alertId('nodeAbsent'), why !== null && !mayMove, 'critical', text);
      if (why !== null || this.#hasEntered) return;
      this.#hasEntered = true;
      entered();
    };
    look();
    setInterval(look, lookMs).unref();
  }

  /**
   * Records the errno that keeps the heartbeat socket of this server's `lan`-th network closed, or
   * 0 if it is open.
   */
  onBind(lan: number, errno: number): void {
    if (errno === 0) this.#unbound.delete(lan);
    else this.#unbound.set(lan, errno);
  }

  /**
   * Returns whether this is the only server of its cluster and has had no network since the agent
   * started. Its applications may be used locally, and it cannot be a copy that disturbs anybody.
   */
  #isOffline(there: ReadonlySet<string>): boolean {
    if (this.#ports.cluster().nodes.length !== 1) return false;
    if ([...there].some((addr) => !isLocalAddr(addr))) this.#offlineMs = performance.now();
    return performance.now() - this.#offlineMs >= offlineMs;
  }

  /** Returns HF-AGENT-014 or -015 while this server does not take part, otherwise null. */
  absence(): HoldfastError | null {
    const { me, cluster, link } = this.#ports;
    const { nodes } = cluster();
    const node = nodes.find(({ id }) => id === me)?.name ?? `node ${me}`;
    const lans = lansOf(cluster(), me);
    const own = lans.flatMap((lan) => lan.nodes.filter((at) => at.node === me));
    let there: ReadonlySet<string>;
    try {
      there = new Set(link.addresses().map(({ addr }) => addr));
    } catch {
      return null; // The kernel did not answer. The next check follows soon.
    }
    if (!own.some(({ laddr }) => there.has(laddr))) {
      if (this.#isOffline(there)) return null;
      const addrs = own.map(({ laddr }) => laddr).join(', ');
      return new HoldfastError('HF-AGENT-014', { node, addrs });
    }
    const errors = lans.map((_lan, at) => this.#unbound.get(at));
    const [first] = errors;
    if (first === undefined || errors.includes(undefined)) return null;
    return new HoldfastError('HF-AGENT-015', { node, reason: getSystemErrorName(-first) });
  }
}
