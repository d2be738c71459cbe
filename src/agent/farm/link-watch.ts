/**
 * Handles servers whose link to the clients has failed while heartbeats still pass on another network. Such a
 * server would keep its clients without answering them. Therefore, its farms accept no clients until the link is
 * back, and their connections count as lost: the other servers reset them, and the clients reconnect.
 *
 * A server that still has some of its links does so only for servers that have more. Otherwise, the failure of one
 * switch would close the farm on all networks. A dead switch port counts as such a missing link.
 */
import { isDeepStrictEqual } from 'node:util';
import { alertId } from '../../messages/alert-ids.ts';
import { HoldfastError } from '../../errors.ts';
import type { Alerts } from '../alerts/active-alerts.ts';
import type { Farm } from './runner.ts';

export interface FarmLinksPorts {
  readonly alerts: Pick<Alerts, 'raise' | 'clear'>;
  readonly farms: () => Iterable<readonly [string, Pick<Farm, 'bar' | 'links' | 'hasStandIn'>]>;
  /** Returns how many links of a farm another server has reported as missing. */
  readonly linklessOf: (node: number, module: string) => number;
  /** Called when `linkless` has changed. */
  readonly changed: () => void;
}

const lookMs = 500;
/**
 * Number of consecutive checks without a link after which a farm is closed. A driver that resets a
 * link interrupts it only for a moment.
 */
const looksMin = 2;
/** The same for a server with fewer links than others, which need time to report a loss of their own. */
const worseLooksMin = 3;

interface Missed {
  readonly links: number;
  /** Number of consecutive checks that found a link missing, and of those that found a better server as well. */
  readonly looks: number;
  readonly worseLooks: number;
}

export class FarmLinks {
  readonly #ports: FarmLinksPorts;
  #missed: ReadonlyMap<string, Missed> = new Map();

  constructor(ports: FarmLinksPorts) {
    this.#ports = ports;
    setInterval(() => this.look(), lookMs).unref();
  }

  /** The number of missing links of each farm that lacks any. */
  get linkless(): Readonly<Record<string, number>> {
    return Object.fromEntries([...this.#missed].map(([module, { links }]) => [module, links]));
  }

  look(): void {
    const missed = new Map<string, Missed>();
    for (const [module, farm] of this.#ports.farms()) {
      const { down, isCut, dead = [] } = farm.links();
      const links = down.length + dead.length;
      if (links === 0) {
        farm.bar('link', false);
        continue;
      }
      const before = this.#missed.get(module);
      const isWorse = farm.hasStandIn(
        (node) =>
          this.#ports.linklessOf(node, module) < links &&
          dead.every(({ better }) => better.includes(node)),
      );
      const looks = (before?.looks ?? 0) + 1;
      const worseLooks = isWorse ? (before?.worseLooks ?? 0) + 1 : 0;
      missed.set(module, { links, looks, worseLooks });
      // The others have already confirmed that they do not share the fault of a dead port.
      const yields = worseLooks >= (dead.length > 0 ? 1 : worseLooksMin);
      farm.bar('link', isCut ? looks >= looksMin : yields);
      if (down.length === 0) this.#ports.alerts.clear(alertId('link', { module }));
      else if (looks >= looksMin) this.#warn(module, down);
    }
    for (const module of this.#missed.keys()) {
      if (!missed.has(module)) this.#ports.alerts.clear(alertId('link', { module }));
    }
    const reported = this.linkless;
    this.#missed = missed;
    if (!isDeepStrictEqual(reported, this.linkless)) this.#ports.changed();
  }

  #warn(module: string, devices: readonly string[]): void {
    const error = new HoldfastError('HF-AGENT-028', { module, devices: devices.join(', ') });
    this.#ports.alerts.raise(
      alertId('link', { module }),
      'critical',
      `${error.line()}. ${error.hint}`,
    );
  }
}
