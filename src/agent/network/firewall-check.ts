/**
 * Warns about a firewall that keeps strays from the kernel (machine/firewall). After a server has died, its clients
 * would then hang instead of reconnecting at once. The alert shows the rule that lets the packets in.
 */
import { isIPv4 } from 'node:net';
import { alertId } from '../../messages/alert-ids.ts';
import { hasArbiter } from '../../config/heart.ts';
import type { ClusterConfig, ModuleConfig } from '../../config/model.ts';
import { HoldfastError } from '../../errors.ts';
import type { Alerts } from '../alerts/active-alerts.ts';
import { isDropped, mayTranslate, type Stray } from '../../machine/firewall/firewall.ts';
import { readIptables } from '../../machine/firewall/iptables.ts';
import { readNft } from '../../machine/firewall/nftables.ts';
import { readRulesets, type Rulesets } from '../../machine/firewall/rulesets.ts';

export { readRulesets, type Rulesets };

/** A virtual IP with the TCP ports of its rules. An empty list means all ports. */
export interface Service {
  readonly addr: string;
  readonly ports: readonly (readonly [low: number, high: number])[];
  readonly isUdp?: boolean;
}

export function servicesOf({ vip }: Pick<ModuleConfig, 'vip'>): readonly Service[] {
  const rules = vip?.groups.flatMap((group) => group.rules).filter(({ proto }) => proto === 'tcp');
  const addrs = vip?.interfaces.flatMap((iface) => iface.virtualInterface?.addrs ?? []) ?? [];
  return addrs.flatMap(({ addr }) => {
    const own = rules?.filter(({ virtualAddr }) => (virtualAddr ?? addr) === addr) ?? [];
    const ports = own.map(({ portLow, portHigh }) => [portLow, portHigh] as const);
    // A farm answers only on ports with a rule. A mirror has no rules, and answers on all ports.
    if (ports.length === 0 && (vip?.groups.length ?? 0) > 0) return [];
    return [{ addr, ports: ports.some(([low]) => low === 0) ? [] : ports }];
  });
}

/**
 * Returns the commands that let in the strays of these services, or an empty list if they already
 * get in. With `isSyn`, does the same for new connections.
 */
export function missingRules(
  services: readonly Service[],
  rulesets: Rulesets,
  isSyn = false,
): readonly string[] {
  return [...new Set(services.flatMap((service) => missingFor(service, rulesets, isSyn)))];
}

function missingFor(
  { addr, ports, isUdp = false }: Service,
  rulesets: Rulesets,
  isSyn: boolean,
): readonly string[] {
  const family = isIPv4(addr) ? 4 : 6;
  const state = isSyn || rulesets.isLoose ? 'new' : 'invalid';
  const tool = family === 4 ? 'iptables' : 'ip6tables';
  const proto = isUdp ? 'udp' : 'tcp';
  const tries = ports.length === 0 ? [null] : ports.map(([low]) => low);
  return tries.flatMap((port, at) => {
    const sent: Stray = { addr, family, port, state, isSyn, isUdp };
    const mayBeTranslated =
      mayTranslate(readIptables(rulesets[tool], sent, 'nat')) ||
      readNft(rulesets.nft || '{}', sent).some(({ chains }) => mayTranslate(chains));
    const stray = { ...sent, mayBeTranslated };
    const range = ports[at]?.[0] === ports[at]?.[1] ? [ports[at]?.[0]] : (ports[at] ?? []);
    const found: string[] = [];
    for (const { table, chains, bases } of readNft(rulesets.nft || '{}', stray)) {
      for (const base of bases.filter((name) => isDropped(chains, name))) {
        // firewalld may forbid others to change its table.
        if (table === 'inet firewalld' && state === 'new' && port !== null) {
          found.push(`firewall-cmd --add-port=${range.join('-')}/${proto}`);
          continue;
        }
        const to = port === null ? '' : ` ${proto} dport ${range.join('-')}`;
        const ip = family === 4 ? 'ip' : 'ip6';
        const only = isSyn ? 'accept' : 'tcp flags & (syn | ack) == ack accept';
        found.push(`nft 'insert rule ${table} ${base} ${ip} daddr ${addr}${to} ${only}'`);
      }
    }
    if (isDropped(readIptables(rulesets[tool], stray), 'INPUT')) {
      const to = port === null ? '' : ` --dport ${range.join(':')}`;
      const only = isSyn ? '' : ' --tcp-flags SYN,ACK ACK';
      found.push(`${tool} -I INPUT -d ${addr} -p ${proto}${to}${only} -j ACCEPT`);
    }
    return found;
  });
}

/**
 * Checks whether the firewall blocks strays of the modules that are running. Sets or clears an
 * alert for each module.
 */
export async function checkFirewall(
  modules: Iterable<
    readonly [string, { readonly config: ModuleConfig; readonly stopped: boolean }]
  >,
  cluster: ClusterConfig,
  alerts: Pick<Alerts, 'set'>,
  read: () => Promise<Rulesets> = readRulesets,
): Promise<void> {
  // The operator manages the address of a manual mirror, whatever its <vip> says.
  const isOurs = ({ service }: ModuleConfig): boolean =>
    service.mode !== 'mirror' || hasArbiter(cluster);
  const all = [...modules].map(([name, { config, stopped }]) => ({
    id: alertId('firewall', { module: name }),
    services: !stopped && isOurs(config) ? servicesOf(config) : [],
  }));
  const rulesets = all.some(({ services }) => services.length > 0) ? await read() : null;
  for (const { id, services } of all) {
    const missing = rulesets === null ? [] : missingRules(services, rulesets);
    // Rules that could not be read are no reason to end an alert.
    if (rulesets?.failure !== undefined && services.length > 0 && missing.length === 0) continue;
    const rules = missing.map((rule) => `\`${rule}\``).join(', ');
    const text =
      missing.length === 0 ? '' : new HoldfastError('HF-AGENT-025', { rules }).line('warning');
    alerts.set(id, missing.length > 0, 'warning', text);
  }
}
