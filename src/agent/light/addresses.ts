/** The virtual IPs of light modules. All modules of this server share the settings of its network cards. */
import type { ModuleConfig } from '../../config/model.ts';
import type { Beat } from '../../native/beat.ts';
import type { Paths } from '../../system/paths.ts';
import type { Alerts } from '../alerts/active-alerts.ts';
import { CardSettings } from './interface-sysctls.ts';
import { type CardPorts, MovingAddresses } from './interface-failover.ts';
import { resetAddrsOf, resetClients, type ResetPorts } from '../connections/reset.ts';
import type { Fabric } from '../network/fabric.ts';
import type { CardsStatus } from '../../contract/agent.ts';
import { Gateways } from '../network/gateway-probe.ts';

/** Numbers of the routing tables: a range for each module, with one for each of its interfaces. */
const firstTable = 48_000;
const tablesPerModule = 32;

export class LightAddresses {
  readonly #groups: readonly MovingAddresses[];
  /** Resets the connections that the application has left. Never rejects. */
  readonly resetClients: () => Promise<unknown>;

  /** @param slot a number from 0 to 63 that no other module of this server has */
  constructor(config: ModuleConfig, slot: number, ports: CardPorts & ResetPorts) {
    this.resetClients = () => resetClients(resetAddrsOf(config), ports);
    const interfaces = config.service.mode === 'light' ? (config.vip?.interfaces ?? []) : [];
    const first = firstTable + slot * tablesPerModule;
    this.#groups = interfaces.flatMap((iface, n) =>
      iface.proxied ? [] : new MovingAddresses(iface, first + n, ports),
    );
  }

  start(): void {
    for (const group of this.#groups) group.start();
  }

  stop(): void {
    for (const group of this.#groups) group.stop();
  }

  abandon(): void {
    for (const group of this.#groups) group.abandon();
  }

  has(addr: string): boolean {
    return this.#groups.some((group) => group.has(addr));
  }

  status(): readonly CardsStatus[] {
    return this.#groups.map((group) => group.status());
  }
}

export type OpenAddresses = (
  config: ModuleConfig,
  slot: number,
  record: CardPorts['record'],
) => LightAddresses;

export interface LightParts {
  readonly paths: Paths;
  readonly fabric: Fabric;
  readonly beat: Beat;
  readonly alerts: Alerts;
  readonly node: string;
}

/** Returns a function that creates the virtual IPs of a module. */
export function lightAddresses({ paths, fabric, beat, alerts, node }: LightParts): OpenAddresses {
  const { link, links } = fabric;
  const nowMs = (): number => beat.nowMs();
  const isFiltered = (card: string): boolean =>
    fabric.devices().some((device) => device.name === card);
  const shared = {
    ...{ node, link, links, nowMs },
    settings: new CardSettings(paths.run, link, isFiltered),
    gateways: new Gateways(link, nowMs),
    serverOf: (mac: string) => fabric.serverOf(mac),
    alert: alerts.set.bind(alerts),
  };
  return (config, slot, record) =>
    new LightAddresses(config, slot, { ...shared, module: config.name, record });
}
