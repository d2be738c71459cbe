/**
 * Tells holdfastd which health ports and routes this server should offer, and reports those that it
 * cannot. See docs/internals/offers.md.
 */
import { isDeepStrictEqual } from 'node:util';
import { arrivalOf } from '../../config/arrival.ts';
import type { ModuleConfig } from '../../config/model.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import { HoldfastError } from '../../errors.ts';
import { systemErrorText } from '../../errors/words.ts';
import { alertId } from '../../messages/alert-ids.ts';
import type { Beat } from '../../native/beat.ts';
import { nameKey } from '../../native/beat-commands.ts';
import {
  type OfferId,
  type OfferOrder,
  type OfferReport,
  offersMax,
} from '../../native/beat-offers.ts';
import type { Alerts } from '../alerts/active-alerts.ts';
import type { Hosted } from '../hosted-module.ts';
import type { Fails, OfferFitness } from './fitness.ts';
import { needsHealthPort } from '../policy/offers.ts';

type Module = Pick<Hosted, 'config' | 'stopped' | 'intake'>;

export interface OfferPorts {
  readonly beat: Pick<Beat, 'offers'>;
  readonly modules: () => Iterable<readonly [string, Module]>;
  readonly module: (name: string) => Module | null;
  readonly leaseHeld: (module: string) => boolean;
  readonly alert: Alerts['set'];
  readonly fitness?: Pick<OfferFitness, 'judge'>;
}

/** Runners report their changes at once. This covers the rest, such as a retry that has succeeded. */
const lookEveryMs = 1000;

export class Offers {
  readonly #ports: OfferPorts;
  #ordered: readonly OfferOrder[] | null = null;
  #reports: readonly OfferReport[] = [];
  #alerted: readonly string[] = [];
  #timer: NodeJS.Timeout | undefined;
  #isDue = false;

  constructor(ports: OfferPorts) {
    this.#ports = ports;
  }

  /** Call it once all modules have been adopted. Until then, the former offers stay in force. */
  start(): void {
    this.#ports.beat.offers?.onReport((reports) => {
      this.#reports = reports;
      this.changed();
    });
    this.#timer = setInterval(this.changed, lookEveryMs).unref();
    this.#update();
  }

  /** Leaves the offers to the next agent. */
  abandon(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /** Looks at the modules once the caller has finished its step. */
  readonly changed = (): void => {
    if (this.#isDue) return;
    this.#isDue = true;
    queueMicrotask(() => {
      this.#isDue = false;
      if (this.#timer !== undefined) this.#update();
    });
  };

  /** Adds to a status whether the module takes clients, and what holdfastd really offers. */
  added(status: ModuleStatus): ModuleStatus {
    const module = this.#ports.module(status.name);
    if (module?.intake === undefined) return status;
    const { takesClients, leaseSlot } = module.intake();
    const isLeased = leaseSlot === null || this.#ports.leaseHeld(status.name);
    const offers = offersOf(module.config).map((id) => ({
      addr: id.addr,
      port: id.port === 0 ? null : id.port,
      active: this.#reportOn(id)?.active ?? false,
    }));
    return {
      ...status,
      ...(takesClients !== null && { takesClients: takesClients && isLeased }),
      ...(offers.length > 0 && { offers }),
    };
  }

  /** Returns the addresses of a module that are on holdfast0 now. */
  offered(module: string): readonly string[] {
    const own = this.#reports.filter(({ key }) => key === nameKey(module));
    return own.filter(({ port, active }) => port === 0 && active).map(({ addr }) => addr);
  }

  #update(): void {
    const { beat, modules, alert } = this.#ports;
    const orders: OfferOrder[] = [];
    const faults = new Map<string, HoldfastError>();
    for (const [name, module] of modules()) {
      const own = ordersOf(module);
      if (own.length === 0) continue;
      const fits = orders.length + own.length <= offersMax;
      if (fits) orders.push(...own);
      const fault = fits
        ? this.#faultOf(name, own)
        : new HoldfastError('HF-OFFER-004', { module: name, max: offersMax });
      if (fault !== null) faults.set(name, fault);
    }
    if (!isDeepStrictEqual(orders, this.#ordered)) beat.offers?.order(orders);
    this.#ordered = orders;
    for (const module of new Set([...this.#alerted, ...faults.keys()])) {
      const fault = faults.get(module);
      const text = fault === undefined ? '' : `${fault.line()}. ${fault.hint}`;
      alert(alertId('offer', { module }), faults.has(module), 'critical', text);
    }
    this.#alerted = [...faults.keys()];
    this.#ports.fitness?.judge((name) => this.#fails(name, orders));
  }

  #fails(name: string, orders: readonly OfferOrder[]): Fails {
    const config = this.#ports.module(name)?.config;
    const needed =
      config && offersOf(config).filter(({ port }) => port === 0 || needsHealthPort(config));
    if (needed === undefined || needed.length === 0) return false;
    const isOrdered = orders.some(({ key }) => key === nameKey(name));
    if (!isOrdered || this.#faultOf(name, needed) !== null) return true;
    return needed.some((id) => this.#reportOn(id) === undefined) ? null : false;
  }

  #faultOf(module: string, own: readonly OfferId[]): HoldfastError | null {
    if (this.#ports.beat.offers === undefined) return new HoldfastError('HF-OFFER-003', { module });
    const failed = own.flatMap((id) => this.#reportOn(id) ?? []).find(({ errno }) => errno !== 0);
    if (failed === undefined) return null;
    const { addr, port, errno } = failed;
    const reason = systemErrorText(errno);
    return port === 0
      ? new HoldfastError('HF-OFFER-002', { module, addr, reason })
      : new HoldfastError('HF-OFFER-001', { module, port, reason });
  }

  #reportOn({ key, addr, port }: OfferId): OfferReport | undefined {
    return this.#reports.find((one) => one.key === key && one.addr === addr && one.port === port);
  }
}

function offersOf({ name, balancer, vip }: ModuleConfig): readonly OfferId[] {
  const routed = (vip?.interfaces ?? [])
    .filter((iface) => arrivalOf(iface) === 'route')
    .flatMap((iface) => iface.virtualInterface?.addrs ?? [])
    .map(({ addr }) => ({ addr, port: 0 }));
  const ports = balancer ? [{ addr: balancer.addr ?? '::', port: balancer.port }] : [];
  return [...ports, ...routed].map(({ addr, port }) => ({ key: nameKey(name), addr, port }));
}

/** A standby has orders too, so that holdfastd reserves its port and tries the device. */
function ordersOf(module: Module): readonly OfferOrder[] {
  const offers = module.stopped ? [] : offersOf(module.config);
  if (offers.length === 0 || module.intake === undefined) return [];
  const { takesClients, keepsRoutes = false, leaseSlot } = module.intake();
  return offers.map(({ key, addr, port }) => {
    return { key, addr, port, leaseSlot, wanted: (port === 0 && keepsRoutes) || takesClients };
  });
}
