/** Which farms forward through the tunnel, and on which port. See docs/operate/subnets.md. */
import { arrivalOf } from './arrival.ts';
import type { ClusterConfig, ModuleConfig, VipInterface } from './model.ts';

/** A network that does not go by ARP cannot be trusted to forward by MAC address either. */
export function isTunnelled({ service, float }: ModuleConfig, iface: VipInterface): boolean {
  const isFarm = service.mode === 'farm' && float === undefined;
  return isFarm && arrivalOf(iface) !== 'arp' && (iface.virtualInterface?.addrs.length ?? 0) > 0;
}

export const usesTunnel = (config: ModuleConfig): boolean =>
  config.vip?.interfaces.some((iface) => isTunnelled(config, iface)) ?? false;

/** Returns the neighbour of the heartbeats' port, because the usual ones have other users. */
export const tunnelPortOf = ({ port }: Pick<ClusterConfig, 'port'>): number =>
  port === 65_535 ? port - 1 : port + 1;
