import { alertId } from '../../messages/alert-ids.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { checkReach, type OwnAddress } from '../../config/reach.ts';
import type { Alerts } from '../alerts/active-alerts.ts';
import type { Hosted } from '../hosted-module.ts';
import type { Paths } from '../../system/paths.ts';
import { isMovedByScript } from '../network/arrival.ts';

/**
 * An alert needs this many consecutive checks. After a boot, or while a network is being
 * reconfigured, addresses appear one after the other.
 */
const looksMin = 10;

export interface StraysPorts {
  readonly me: number;
  readonly paths?: Paths;
  readonly modules: () => Iterable<readonly [string, Pick<Hosted, 'config' | 'stopped'>]>;
  readonly cluster: () => ClusterConfig;
  /** Returns the addresses of this server's devices. */
  readonly addresses: () => readonly OwnAddress[];
  readonly alerts: Pick<Alerts, 'set'>;
}

/**
 * Reports virtual IPs of running modules that belong to no network of this server. Clients cannot
 * reach them, even if the module is UP and Ready and everything else works.
 */
export class Strays {
  readonly #ports: StraysPorts;
  /** Number of consecutive checks that found such an address, by module. */
  #found: ReadonlyMap<string, number> = new Map();

  constructor(ports: StraysPorts) {
    this.#ports = ports;
  }

  /** Call this once a second. */
  look(): void {
    const { me, modules, cluster, alerts, paths } = this.#ports;
    const found = new Map<string, number>();
    let addresses: readonly OwnAddress[];
    try {
      addresses = this.#ports.addresses();
    } catch {
      return; // The next check tries again.
    }
    for (const [name, { config, stopped }] of modules()) {
      // The server of a distant copy may legitimately be in another network. An address with several network cards
      // keeps its routes when the card that belongs to the network is gone.
      const isMoving = config.vip?.interfaces.some(({ cards }) => cards.length > 1) === true;
      const isOwn = config.service.mode !== 'mirror' || config.servers.includes(me);
      const isHere = !stopped && isOwn && !isMoving;
      const { warnings } = checkReach(config, cluster(), isHere ? addresses : [], '');
      const stray = warnings.find(({ code }) => code === 'HF-CONFIG-141');
      const isFine = stray === undefined || (paths && isMovedByScript(config, paths));
      const looks = isFine ? 0 : (this.#found.get(name) ?? 0) + 1;
      if (looks > 0) found.set(name, looks);
      const text = `${name}: ${stray?.message} [${stray?.code}]`;
      alerts.set(alertId('reach', { module: name }), looks >= looksMin, 'warning', text);
    }
    this.#found = found;
  }
}
