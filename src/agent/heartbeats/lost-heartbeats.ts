/**
 * Detects heartbeats that are lost although both servers are alive, and reports this on both, with the cause if
 * it is visible. A server may have none of its addresses from cluster.xml and no connection to any other agent.
 * It then closes its farms, because the others take it for dead and answer its clients.
 */
import { alertId } from '../../messages/alert-ids.ts';
import { bitOf, maskHas, nodesOf } from '../../core/farm/bits.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { HoldfastError } from '../../errors.ts';
import type { Alerts } from '../alerts/active-alerts.ts';
import type { Fabric } from '../network/fabric.ts';
import type { PeerChannel } from '../../contract/agent.ts';
import type { Farm } from '../farm/runner.ts';
import type { PeerTable } from '../peers/peers.ts';

export interface LostHeartbeatsPorts {
  readonly alerts: Alerts;
  readonly channel: Pick<PeerChannel, 'callsFrom'>;
  readonly cluster: () => ClusterConfig;
  readonly fabric: Pick<Fabric, 'missingAddresses'>;
  readonly farms: () => readonly Farm[];
  readonly nodeName: (node: number) => string;
  readonly peerTable: Pick<PeerTable, 'entries'>;
}

const lookMs = 500;
/**
 * How long a problem must last to be reported. An address that is being replaced is missing only
 * for a moment.
 */
const lastingMs = 2000;

export class LostHeartbeats {
  readonly #ports: LostHeartbeatsPorts;
  readonly #missing = new Map<string, number>();
  /** This server's addresses in cluster.xml that are on none of its devices. */
  #lacks: readonly { readonly lan: string; readonly addr: string }[] = [];
  #spoken = 0n;
  /** Silent nodes that hear this one. */
  #hearers = 0n;
  /**
   * When another server was last reached in any way. This one may have lost its addresses since.
   */
  #companyMs = Number.NEGATIVE_INFINITY;
  #isStranded = false;

  constructor(ports: LostHeartbeatsPorts) {
    this.#ports = ports;
    setInterval(() => this.#look(), lookMs).unref();
  }

  /** Sets the nodes that can be reached only through their agents. */
  setSpoken(nodes: bigint): void {
    const before = this.#spoken;
    this.#spoken = nodes;
    for (const node of nodesOf(before & ~nodes))
      this.#ports.alerts.clear(alertId('peerHeartbeats', { peer: node }));
    for (const node of nodesOf(nodes & ~before)) {
      const warn = () => maskHas(this.#spoken, node) && this.#warn(node, 'HF-AGENT-017');
      setTimeout(warn, lastingMs / 2).unref();
    }
  }

  /** True if this server must not serve any farm, because the other servers answer its clients. */
  get isStranded(): boolean {
    return this.#isStranded;
  }

  /** Records whether a silent node hears this server. */
  setHears(node: number, hears: boolean): void {
    if (maskHas(this.#hearers, node) === hears) return;
    this.#hearers ^= bitOf(node);
    if (!hears) {
      this.#ports.alerts.clear(alertId('peerHeartbeats', { peer: node }));
      return;
    }
    const warn = () => maskHas(this.#hearers, node) && this.#warn(node, 'HF-AGENT-024');
    setTimeout(warn, lastingMs / 2).unref();
  }

  #warn(node: number, code: 'HF-AGENT-017' | 'HF-AGENT-024'): void {
    const { alerts, nodeName } = this.#ports;
    const error = new HoldfastError(code, {
      node: nodeName(node),
      cause: this.#causeOf(node),
    });
    alerts.raise(
      alertId('peerHeartbeats', { peer: node }),
      'critical',
      `${error.line()}. ${error.hint}`,
    );
  }

  #causeOf(node: number): string {
    const [own] = this.#lacks;
    if (own !== undefined) return `this server does not have its address ${own.addr}`;
    const addr = this.#ports.channel.callsFrom(node);
    return addr === null
      ? `UDP port ${this.#ports.cluster().port} may be blocked by a firewall`
      : `it connects from ${addr}, which is not in cluster.xml`;
  }

  #look(): void {
    const nowMs = performance.now();
    let missing: ReturnType<Fabric['missingAddresses']>;
    try {
      missing = this.#ports.fabric.missingAddresses();
    } catch {
      return; // The next check follows soon.
    }
    const isReached = [...this.#ports.peerTable.entries()].some(
      ([node, { reach }]) => reach !== 'silent' || maskHas(this.#spoken, node),
    );
    if (isReached) this.#companyMs = nowMs;
    this.#lacks = missing.lans;
    this.#tellMissing(missing.lans, nowMs);
    // If this server was already alone, there is no other server that would answer in its place.
    const hadCompany = nowMs - this.#companyMs < lastingMs;
    const isStranded = missing.all && !isReached && (this.#isStranded || hadCompany);
    if (isStranded === this.#isStranded) return;
    this.#isStranded = isStranded;
    for (const farm of this.#ports.farms()) farm.bar('stranded', isStranded);
  }

  #tellMissing(lans: readonly { lan: string; addr: string }[], nowMs: number): void {
    const { alerts } = this.#ports;
    for (const lan of this.#missing.keys()) {
      if (lans.some((one) => one.lan === lan)) continue;
      this.#missing.delete(lan);
      alerts.clear(alertId('lanAddress', { lan }));
    }
    for (const { lan, addr } of lans) {
      const sinceMs = this.#missing.get(lan) ?? nowMs;
      this.#missing.set(lan, sinceMs);
      if (nowMs - sinceMs < lastingMs) continue;
      const error = new HoldfastError('HF-AGENT-018', { addr, lan });
      alerts.raise(alertId('lanAddress', { lan }), 'critical', `${error.line()}. ${error.hint}`);
    }
  }
}
