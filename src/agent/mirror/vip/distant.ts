/**
 * The virtual IPs of a mirror on the server of its distant copy. They exist there while that server is primary
 * by force. Manual mirrors usually leave their virtual IPs to the operator, but the clients of a mirror that was
 * automatic until the disaster know no other address.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { arrivalOf } from '../../../config/arrival.ts';
import { alertId } from '../../../messages/alert-ids.ts';
import { virtualAddrsOf } from '../../../config/conflicts.ts';
import type { ModuleConfig } from '../../../config/model.ts';
import { nearest, type OwnAddress } from '../../../config/reach.ts';
import { mirrorTiming } from '../../../core/mirror/machine.ts';
import { neededAddrsOf } from '../../policy/offers.ts';
import type { MirrorPortsOptions } from '../ports.ts';
import type { MirrorPhase, MirrorRole } from '../state.ts';
import type { MirrorAddress } from '../automatic/ports.ts';
import { messageOf } from '../../../errors.ts';

export interface DistantVipPorts {
  readonly isDistant: (config: ModuleConfig) => boolean;
  /**
   * Returns whether the mirror is automatic on its own two servers. If not, its scripts manage the
   * addresses.
   */
  readonly isAutomatic: () => boolean;
  /** Returns the `leaseSlot` that a previous agent stored. */
  readonly formerSlot: () => number | undefined;
  readonly takeSlot: (wanted: number | undefined) => number;
  /** Returns the addresses of this server. */
  readonly addresses: () => readonly OwnAddress[];
  /** Throws HF-AGENT-008, -020 or -021 if the device is missing. It may appear later. */
  readonly open: (config: ModuleConfig, leaseSlot: number) => MirrorAddress | null;
  /** Removes the addresses that a previous agent left. */
  readonly clear: (config: ModuleConfig) => void;
  /**
   * Sets how long the lease of the addresses lasts after each sign of life from the agent; null
   * ends it.
   */
  readonly lease: (leaseSlot: number, leaseMs: number | null) => void;
  readonly alert: MirrorPortsOptions['alert'];
}

type Order = 'on' | 'open' | 'shut' | 'off';

/** The state of the addresses in each phase of a primary. */
const orders: Readonly<Partial<Record<MirrorPhase, Order>>> = {
  starting: 'on',
  serving: 'open',
  stopping: 'shut',
  forcing: 'shut',
  unmounting: 'off',
};

/** How long the application waits for its address. After that it is started without it. */
const patienceMs = 5000;
const retryMs = 200;

export class DistantVip {
  readonly #name: string;
  readonly #ports: DistantVipPorts;
  #vip: MirrorAddress | null = null;
  #opening: Promise<void> | null = null;
  #wanted: Order = 'off';
  #leaseSlot: number | undefined;

  constructor(name: string, ports: DistantVipPorts) {
    this.#name = name;
    this.#ports = ports;
  }

  /**
   * The lease slot to store for the next agent, or undefined if the addresses are not on this
   * server.
   */
  get leaseSlot(): number | undefined {
    return this.#leaseSlot;
  }

  /** Returns true while clients that were sent to this server would not find their address open. */
  isMissing(config: ModuleConfig): boolean {
    const isNeeded = this.#wanted !== 'off' && neededAddrsOf(config).length > 0;
    return isNeeded && this.#vip?.status().open !== true;
  }

  /**
   * Resolves when the addresses are as the phase requires, or when that takes too long. Never
   * rejects.
   */
  async follow(config: ModuleConfig, phase: MirrorPhase, role: MirrorRole): Promise<void> {
    const order = this.#orderFor(config, phase, role);
    if (order === undefined) return;
    this.#wanted = order;
    if (order === 'off') return this.#close();
    this.#opening ??= this.#open(config);
    await Promise.race([this.#opening, delay(patienceMs, undefined, { ref: false })]);
    await this.#vip?.perform(order);
  }

  /**
   * Takes over what a previous agent left. This happens in the same turn, because the lease would
   * end otherwise.
   */
  adopt(config: ModuleConfig, phase: MirrorPhase, role: MirrorRole): void {
    this.#leaseSlot = this.#ports.formerSlot();
    const order = this.#orderFor(config, phase, role);
    if (order === undefined) return;
    this.#wanted = order;
    if (order === 'off') {
      this.#leaseSlot = undefined;
      this.#ports.clear(config);
    } else if (this.#tryOpen(config)) this.#vip?.adopt(order === 'open');
    else this.#opening = this.#open(config);
  }

  /** Leaves everything in the kernel for the next agent. */
  abandon(): void {
    this.#wanted = 'off';
    this.#vip?.abandon();
  }

  #orderFor(config: ModuleConfig, phase: MirrorPhase, role: MirrorRole): Order | undefined {
    const { isDistant, isAutomatic } = this.#ports;
    const hasVip = role === 'prim' && config.vip !== null && isDistant(config);
    // When the service returns to the mirror's own servers, the arbiter is removed from cluster.xml
    // while this server is still running.
    const isHere = this.#leaseSlot !== undefined || this.#wanted !== 'off';
    return hasVip && (isHere || isAutomatic()) ? orders[phase] : undefined;
  }

  async #open(config: ModuleConfig): Promise<void> {
    while (this.#wanted !== 'off' && !this.#tryOpen(config)) {
      // oxlint-disable-next-line no-await-in-loop
      await delay(retryMs, undefined, { ref: false });
    }
    await this.#vip?.perform(this.#wanted);
  }

  /** Returns false if opening must be tried again. An alert shows the reason. */
  #tryOpen(config: ModuleConfig): boolean {
    if (this.#vip !== null) return true;
    const own = this.#ports.addresses();
    const addrs = virtualAddrsOf(config);
    const needsNetwork = config.vip?.interfaces.every((iface) => arrivalOf(iface) === 'arp');
    if (needsNetwork && !addrs.some((addr) => nearest(own, addr) !== null)) {
      const text = `${addrs.join(', ')} does not belong to any network of this server; give the clients another address of this server`;
      this.#alert(text);
      return true;
    }
    try {
      const leaseSlot = this.#ports.takeSlot(this.#leaseSlot);
      this.#vip = this.#ports.open(config, leaseSlot);
      this.#leaseSlot = leaseSlot;
      this.#ports.lease(leaseSlot, config.heart && mirrorTiming(config.heart.pace).leaseMs);
      this.#alert(null);
      return true;
    } catch (error) {
      this.#alert(messageOf(error));
      return false;
    }
  }

  async #close(): Promise<void> {
    const vip = this.#vip;
    const leaseSlot = this.#leaseSlot;
    this.#vip = null;
    this.#opening = null;
    this.#leaseSlot = undefined;
    this.#alert(null);
    if (vip === null || leaseSlot === undefined) return;
    await vip.perform('off');
    vip.remove();
    this.#ports.lease(leaseSlot, null);
  }

  #alert(reason: string | null): void {
    const text = `the virtual IP of ${this.#name} is not on this server: ${reason ?? ''}`;
    this.#ports.alert(alertId('vip', { module: this.#name }), reason !== null, 'warning', text);
  }
}
