/**
 * Checks how the neighbours treat a virtual IP: whether another machine answers for it (RFC 5227), and whether
 * the gateway knows which server has it now. Questions are asked one at a time, because each one occupies a
 * thread until it is answered. The findings are recorded and reported as alerts, and the address is defended.
 * This file makes no decisions.
 */
import { alertId } from '../../messages/alert-ids.ts';
import type { FilterClaim } from '../../native/filter.ts';
import type { Link } from '../../native/link.ts';
import type { Alert } from '../../contract/agent.ts';
import { messageOf } from '../../errors.ts';

/** A virtual IP on a device. */
export interface Neighbour {
  readonly device: string;
  readonly addr: string;
}

export interface NeighbourPorts {
  /** The rightful owner of the addresses, such as `the primary of db`. */
  readonly owner: string;
  readonly link: Pick<Link, 'probe' | 'ask'>;
  readonly nowMs: () => number;
  readonly serverOf: (mac: string) => string | null;
  readonly gatewayOf: (device: string, addr: string) => string | null;
  readonly record: (text: string, data: Readonly<Record<string, unknown>>) => void;
  readonly alert: (id: string, on: boolean, severity: Alert['severity'], message: string) => void;
  /**
   * Returns who else has used the address as a sender, as seen by the packet filter, or null if
   * nobody has.
   */
  readonly claim: (addr: string) => FilterClaim | null;
  /** Announces the addresses again. */
  readonly announce: () => void;
  /** True if the addresses move between servers, so that another one may have them by right. */
  readonly isShared?: boolean;
  /** Is awaited before the addresses are claimed again; see MirrorVipPorts. */
  readonly confirmed?: () => Promise<void> | null;
}

/** How long to wait for the answer to a single request. */
const probeMs = 300;
const askMs = 500;
/** Times at which the gateway is asked after the address has opened, until it answers. */
const askAtMs = [0, 1300, 5000, 20_000] as const;
/**
 * How often to look for other machines with the address. While there are any, the address is
 * defended (RFC 5227, 2.4).
 */
const lookMs = 60_000;
const defendMs = 10_000;
/** How often to check what the filter has seen. */
const claimMs = 1000;

export class NeighbourWatch {
  readonly #module: string;
  readonly #list: readonly Neighbour[];
  readonly #ports: NeighbourPorts;
  /** The MAC address of another machine that answers for an address, by that address. */
  readonly #foreign = new Map<string, string>();
  /** Addresses to which the gateway has answered since they opened. */
  readonly #known = new Set<string>();
  #openedMs = 0;
  /** True until all addresses have been probed. */
  #isProbing = false;
  #defendedMs = Number.NEGATIVE_INFINITY;
  #looking: NodeJS.Timeout | null = null;
  #timers: NodeJS.Timeout[] = [];
  #work: Promise<void> = Promise.resolve();
  /** Increases with each start and stop, so that results of earlier requests are ignored. */
  #spell = 0;

  constructor(module: string, list: readonly Neighbour[], ports: NeighbourPorts) {
    this.#module = module;
    this.#list = list;
    this.#ports = ports;
  }

  /**
   * Checks whether another machine answers for the addresses, before they are added to this server.
   */
  probe(): Promise<void> {
    this.#isProbing = true;
    return this.#enqueue(() => this.#lookAround(false));
  }

  /** Begins to monitor the addresses, which have been open since `openedMs`. */
  start(openedMs: number): void {
    this.stop();
    this.#openedMs = openedMs;
    this.#known.clear();
    const sinceMs = this.#ports.nowMs() - openedMs;
    // A new agent does not repeat requests that were sent long ago.
    if (sinceMs < (askAtMs.at(-1) ?? 0)) {
      for (const atMs of askAtMs) {
        const isLast = atMs === askAtMs.at(-1);
        this.#later(atMs - sinceMs, () => this.#askGateways(isLast, atMs === 0));
      }
    }
    // If another machine answered before, or not all addresses have been probed, the next check
    // follows at once.
    this.#lookAgain(this.#foreign.size > 0 || this.#isProbing ? 0 : defendMs);
    this.#watchClaims();
  }

  stop(): void {
    this.#spell++;
    for (const timer of this.#timers.splice(0)) clearTimeout(timer);
  }

  /** Clears everything that was reported about the addresses, because they have been removed. */
  forget(): void {
    this.stop();
    this.#isProbing = false;
    this.#foreign.clear();
    for (const { addr } of this.#list) {
      this.#ports.alert(this.#duplicateId(addr), false, 'critical', '');
      this.#ports.alert(this.#gatewayId(addr), false, 'warning', '');
    }
  }

  #duplicateId(addr: string): string {
    return alertId('duplicate', { module: this.#module, address: addr });
  }

  #gatewayId(addr: string): string {
    return alertId('gateway', { module: this.#module, address: addr });
  }

  #later(delayMs: number, work: () => Promise<void>): NodeJS.Timeout {
    const spell = this.#spell;
    const timer = setTimeout(
      () => {
        this.#timers = this.#timers.filter((one) => one !== timer);
        void this.#enqueue(async () => {
          if (spell === this.#spell) await work();
        });
      },
      Math.max(0, delayMs),
    );
    this.#timers.push(timer.unref());
    return timer;
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    this.#work = this.#work.then(work).catch((error: unknown) => {
      const reason = messageOf(error);
      this.#ports.record(`the neighbours of the virtual IP could not be asked: ${reason}`, {});
    });
    return this.#work;
  }

  async #look(): Promise<void> {
    const spell = this.#spell;
    try {
      const didPeerAnswer = this.#doesPeerAnswer();
      await this.#lookAround(true);
      // The epoch decides between two servers. The one that remains then brings the neighbours back.
      if (this.#doesPeerAnswer() || (this.#foreign.size === 0 && !didPeerAnswer)) return;
      await this.#ports.confirmed?.();
      if (spell === this.#spell) this.#defend();
    } finally {
      // Continues even if no request could be sent, because a device may be down for a while.
      if (spell === this.#spell) {
        const leftMs = this.#defendedMs + defendMs - this.#ports.nowMs();
        this.#lookAgain(this.#foreign.size === 0 ? lookMs : leftMs > 0 ? leftMs : defendMs);
      }
    }
  }

  #doesPeerAnswer(): boolean {
    const { isShared = false, serverOf } = this.#ports;
    return isShared && [...this.#foreign.values()].some((mac) => serverOf(mac) !== null);
  }

  /**
   * Announces the addresses, but not more often than RFC 5227 allows. Two hosts in conflict must
   * not flood the network.
   */
  #defend(): void {
    const nowMs = this.#ports.nowMs();
    if (nowMs - this.#defendedMs < defendMs) return;
    this.#defendedMs = nowMs;
    this.#ports.announce();
  }

  #lookAgain(delayMs: number): void {
    const before = this.#looking;
    if (before !== null) clearTimeout(before);
    this.#timers = this.#timers.filter((one) => one !== before);
    this.#looking = this.#later(delayMs, () => this.#look());
  }

  /** If an unknown machine has used an address, the next check is brought forward. */
  #watchClaims(): void {
    const nowMs = this.#ports.nowMs();
    const isNew = this.#list.some(({ addr }) => {
      const claim = this.#ports.claim(addr);
      return claim !== null && claim.atMs > nowMs - 2 * claimMs && !this.#foreign.has(addr);
    });
    if (isNew) this.#lookAgain(0);
    this.#later(claimMs, async () => this.#watchClaims());
  }

  async #lookAround(isOpen: boolean): Promise<void> {
    const spell = this.#spell;
    for (const { device, addr } of this.#list) {
      // oxlint-disable-next-line no-await-in-loop
      const mac = await this.#ports.link.probe(device, addr, probeMs);
      if (spell !== this.#spell) return;
      this.#note(addr, mac ?? this.#claimant(addr, isOpen ? defendMs : probeMs), isOpen);
    }
    this.#isProbing = false;
  }

  /**
   * Returns who has recently used the address as a sender. The filter keeps most of these packets
   * from the probe.
   */
  #claimant(addr: string, withinMs: number): string | null {
    const claim = this.#ports.claim(addr);
    return claim !== null && claim.atMs > this.#ports.nowMs() - withinMs ? claim.mac : null;
  }

  #note(addr: string, mac: string | null, isOpen: boolean): void {
    const { record, alert, serverOf } = this.#ports;
    const before = this.#foreign.get(addr) ?? null;
    const server = mac === null ? null : serverOf(mac);
    // The previous primary may answer until its lease has expired.
    if (!isOpen && server !== null) {
      record(`${addr} is still answered by ${server}`, { addr, mac });
      return;
    }
    if (mac === before) return;
    const text = mac === null ? '' : `${addr} is answered by ${server ?? `another host, ${mac}`}`;
    if (mac === null) this.#foreign.delete(addr);
    else this.#foreign.set(addr, mac);
    record(text === '' ? `no other machine answers for ${addr} any more` : text, { addr, mac });
    const id = this.#duplicateId(addr);
    // A different host is a different condition, so it needs a new alert.
    alert(id, false, 'critical', '');
    if (mac !== null) alert(id, true, 'critical', `${text}, in addition to ${this.#ports.owner}`);
  }

  /** Asks the gateways. With `isLast`, those that have not answered by now are reported. */
  async #askGateways(isLast: boolean, isFirst = false): Promise<void> {
    const spell = this.#spell;
    const { link, gatewayOf, record, alert } = this.#ports;
    let isMissing = false;
    for (const { device, addr } of this.#list) {
      const gateway = gatewayOf(device, addr);
      if (gateway === null || this.#known.has(addr)) continue;
      // The request tells the gateway where the address is, just as an announcement does.
      // oxlint-disable-next-line no-await-in-loop
      if (!isFirst) await this.#ports.confirmed?.();
      if (spell !== this.#spell) return;
      // The kernel refuses to ask from the address while its lease is not valid. That also counts as no answer.
      // oxlint-disable-next-line no-await-in-loop
      const mac = await link.ask(device, addr, gateway, askMs).catch(() => null);
      if (spell !== this.#spell) return;
      const tookMs = Math.round(this.#ports.nowMs() - this.#openedMs);
      const id = this.#gatewayId(addr);
      if (mac !== null) {
        this.#known.add(addr);
        record(`gateway ${gateway} answers ${addr} ${tookMs} ms after it opened`, {
          addr,
          gateway,
          tookMs,
        });
        alert(id, false, 'warning', '');
      } else if (isLast) {
        isMissing = true;
        const text = `gateway ${gateway} does not answer ${addr}: it may not know that the address is here`;
        if (tookMs < lookMs) record(text, { addr, gateway });
        alert(id, true, 'warning', text);
      }
    }
    if (isLast && isMissing) this.#later(lookMs, () => this.#askGateways(true));
  }
}
