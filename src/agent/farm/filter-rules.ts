/** Translates the configuration of a farm into the virtual IPs and rules of its filter. */
import type {
  LoadGroup,
  LoadRule,
  ModuleConfig,
  VirtualAddr,
  VirtualInterface,
} from '../../config/model.ts';
import { isTunnelled } from '../../config/tunnel.ts';
import { arrivalTraits } from '../network/arrival.ts';
import type { BalancingRule } from '../../core/farm/balancing.ts';
import type { PartRule, PartVip } from '../network/device.ts';

/** Returns the groups of a module. A farm without a load-balancing list has none. */
export function groupsOf(config: ModuleConfig): readonly LoadGroup[] {
  if (config.float) return [{ name: 'float', powers: config.float.priorities, rules: [] }];
  return config.vip?.groups ?? [];
}

/** Returns the rules in the order in which the filter tries them. Those for ARP concern no client's packets. */
export function balancingOf(groups: readonly LoadGroup[]): BalancingRule[] {
  return groups.flatMap(({ rules }, group) =>
    rules.flatMap(({ line: _line, ...rule }) => (rule.proto === 'arp' ? [] : [{ ...rule, group }])),
  );
}

export function partVips(config: ModuleConfig, index: number): readonly PartVip[] {
  const iface = config.vip?.interfaces[index];
  const virtual = iface?.virtualInterface;
  const traits = {
    ...arrivalTraits(config, iface),
    ...(iface && isTunnelled(config, iface) && { tunnelLans: config.farmLans }),
  };
  return virtual?.addrs.map((addr) => ({ ...partVip(config, virtual, addr), ...traits })) ?? [];
}

function partVip(config: ModuleConfig, virtual: VirtualInterface, addr: VirtualAddr): PartVip {
  const groups = groupsOf(config);
  const matches = (rule: LoadRule) => rule.virtualAddr === null || rule.virtualAddr === addr.addr;
  const arp = groups.findIndex((group) =>
    group.rules.some((rule) => rule.proto === 'arp' && matches(rule)),
  );
  return {
    addr: addr.addr,
    mode: virtual.type,
    farmMac: virtual.mac,
    // With vmac_directed, each requester needs exactly one answer, even if no ARP rule names a
    // group.
    arpGroup: arp >= 0 ? arp : groups.length > 0 ? 0 : -1,
    ...(config.dynamicPorts === true && { dynamicPorts: true }),
  };
}

export function partRules(config: ModuleConfig, vips: readonly PartVip[]): readonly PartRule[] {
  const rules: PartRule[] = [];
  for (const [group, { rules: own }] of groupsOf(config).entries()) {
    for (const rule of own) {
      if (rule.proto === 'arp') continue;
      const matching = [...vips.keys()].filter(
        (index) => rule.virtualAddr === null || vips[index]?.addr === rule.virtualAddr,
      );
      rules.push({
        vips: matching,
        proto: rule.proto,
        portLow: rule.portLow,
        portHigh: rule.portHigh,
        hash: rule.filter,
        group,
      });
    }
  }
  return rules;
}
