/**
 * Tests whether clients can reach the virtual IPs of a farm. All servers may be healthy while the network drops
 * packets for them. Each server therefore asks for the addresses as a client would, and its own address
 * determines which of the others answers. With vmac_invisible, the request goes to the MAC address of the farm,
 * as the packets of clients do.
 */
import { isIPv4 } from 'node:net';
import { alertId } from '../messages/alert-ids.ts';
import type { ClusterConfig } from '../config/model.ts';
import { HoldfastError } from '../errors.ts';
import type { Link } from '../native/link.ts';
import type { Alerts } from '../agent/alerts/active-alerts.ts';
import type { FarmDevice, VipAnswerer } from '../agent/network/device.ts';

export interface DeliveryPorts {
  readonly link: Pick<Link, 'addresses' | 'ask'>;
  readonly cluster: () => Pick<ClusterConfig, 'nodes'>;
  readonly alerts: Pick<Alerts, 'set'>;
  /** Returns the farms that serve on this node, with their devices. */
  readonly farms: () => Iterable<
    readonly [string, readonly Pick<FarmDevice, 'name' | 'answerers'>[]]
  >;
}

const askMs = 600;
/**
 * An alert needs this many consecutive rounds without an answer, because buckets move and servers
 * come and go.
 */
const roundsMin = 3;

/** @deprecated The path probes have replaced it. */
export class Delivery {
  readonly #ports: DeliveryPorts;
  /** Number of rounds without an answer, by alert. */
  #missed: ReadonlyMap<string, number> = new Map();
  #isBusy = false;

  constructor(ports: DeliveryPorts) {
    this.#ports = ports;
  }

  /** Starts a round of requests, unless the previous one is still running. */
  async look(): Promise<void> {
    if (this.#isBusy) return;
    this.#isBusy = true;
    try {
      const missed = new Map<string, number>();
      for (const [module, devices] of this.#ports.farms()) {
        // One at a time, because each request occupies a thread while it waits.
        // oxlint-disable-next-line no-await-in-loop
        for (const device of devices) await this.#askAll(module, device, missed);
      }
      for (const id of this.#missed.keys()) {
        if (!missed.has(id)) this.#ports.alerts.set(id, false, 'critical', '');
      }
      this.#missed = missed;
    } catch {
      // The device is missing at the moment. The next round tries again.
    } finally {
      this.#isBusy = false;
    }
  }

  async #askAll(
    module: string,
    device: Pick<FarmDevice, 'name' | 'answerers'>,
    missed: Map<string, number>,
  ): Promise<void> {
    const { name } = device;
    const own = this.#ports.link
      .addresses()
      .find((entry) => entry.device === name && isIPv4(entry.addr) && entry.prefix < 32)?.addr;
    if (own === undefined) return;
    for (const one of device.answerers(module, own)) {
      const { addr, farmMac, node } = one;
      // oxlint-disable-next-line no-await-in-loop
      if ((await this.#ports.link.ask(name, own, addr, askMs, farmMac)) !== null) continue;
      const now = device.answerers(module, own).find((later) => later.addr === addr);
      if (now?.node !== node) continue;
      const id = alertId('delivery', { module, address: addr });
      const rounds = (this.#missed.get(id) ?? 0) + 1;
      missed.set(id, rounds);
      // oxlint-disable-next-line no-await-in-loop
      if (rounds >= roundsMin) await this.#warn(id, name, own, one);
    }
  }

  async #warn(id: string, device: string, own: string, one: VipAnswerer): Promise<void> {
    const { link, cluster, alerts } = this.#ports;
    const { addr, farmMac: mac } = one;
    const node = cluster().nodes.find(({ id: other }) => other === one.node)?.name ?? 'a server';
    // Check whether a broadcast request gets an answer.
    const isFlooding = mac !== null && (await link.ask(device, own, addr, askMs)) !== null;
    const error = isFlooding
      ? new HoldfastError('HF-AGENT-026', { addr, node, mac })
      : new HoldfastError('HF-AGENT-027', { addr, node });
    alerts.set(id, true, 'critical', `${error.line()}. ${error.hint}`);
  }
}
