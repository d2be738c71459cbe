/** Runs keepalived in the benchmarks: VRRPv3 with its defaults, except for the interval. */
import type { Daemon, Place } from './daemon.ts';

const configPath = '/run/keepalived.conf';

/**
 * The default priorities are so high that skew_time (RFC 5798, section 6.1) adds almost nothing to the
 * detection time. With nopreempt, the surviving server stays master until the next fault.
 */
function configOf(
  { host, vip, prefix, isFirst }: Place,
  intervalMs: number,
  priority: number,
): string {
  return `global_defs {
  vrrp_version 3
}
vrrp_instance probe {
  state BACKUP
  nopreempt
  interface ${host.device()}
  virtual_router_id 51
  priority ${isFirst ? priority : priority - 1}
  advert_int ${intervalMs / 1000}
  virtual_ipaddress {
    ${vip}/${prefix} dev ${host.device()}
  }
}
`;
}

export function keepalived(intervalMs: number, priority = 254): Daemon {
  return {
    title: `keepalived ${intervalMs} ms${priority === 254 ? '' : `, priority ${priority}`}`,
    says: 'Entering ',
    processes: { SIGTERM: /^keepalived /, SIGKILL: /^keepalived / },
    prepare: (place) => {
      place.host.writeFile(configPath, configOf(place, intervalMs, priority));
      const argv = ['keepalived', '--dont-fork', '--log-console', '--vrrp', '-f', configPath];
      return [...argv, '-p', '/run/keepalived.pid', '-r', '/run/vrrp.pid'];
    },
  };
}
