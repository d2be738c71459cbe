/** Checks that the rest of a module fits the ways in which its clients arrive. */
import { arrivalOf } from './arrival.ts';
import { childOf, childrenOf, type Fields } from './fields.ts';
import type { ModuleConfig, VipInterface } from './model.ts';
import { isTunnelled } from './tunnel.ts';
import type { Element } from './xml.ts';

/** Returns the configuration, in which the addresses of a proxy are no longer the servers' own. */
export function withArrivals(config: ModuleConfig, service: Element, fields: Fields): ModuleConfig {
  const { vip, balancer } = config;
  if (balancer && config.ready?.kind !== 'script' && config.ready?.port === balancer.port) {
    const { line } = childOf(service, 'balancer') ?? service;
    fields.problems.error('HF-CONFIG-500', line, { port: balancer.port });
  }
  if (vip === null) return config;
  const elements = childrenOf(childOf(childOf(service, 'vip'), 'interface_list'), 'interface');
  const interfaces = vip.interfaces.map((iface, at) => {
    const element = elements[at];
    if (element === undefined || arrivalOf(iface) === 'arp') return iface;
    checkWithoutArp(iface, element, fields);
    if (isTunnelled(config, iface) && iface.hook.startsWith('xdp')) {
      const values = { arrival: arrivalOf(iface), hook: iface.hook };
      fields.problems.error('HF-CONFIG-530', fields.line(element, 'hook'), values);
    }
    if (iface.arrival !== 'balancer') return iface;
    if (balancer === undefined) fields.problems.error('HF-CONFIG-510', element.line);
    return balancer?.mode === 'proxy' ? behindProxy(iface, config, fields) : iface;
  });
  return { ...config, vip: { ...vip, interfaces } };
}

function checkWithoutArp(iface: VipInterface, element: Element, fields: Fields): void {
  const { problems } = fields;
  const arrival = arrivalOf(iface);
  const { line } = childOf(element, 'virtual_interface') ?? element;
  if (iface.virtualInterface?.type === 'vmac_invisible')
    problems.error('HF-CONFIG-511', line, { arrival });
  if (iface.cards.length > 1) problems.error('HF-CONFIG-512', element.line, { arrival });
  if (iface.arpreroute) {
    const reason = `nothing is announced with arrival="${arrival}"`;
    const values = { attribute: 'arpreroute', element: 'interface', reason };
    problems.warning('HF-CONFIG-049', fields.line(element, 'arpreroute'), values);
  }
}

function behindProxy(iface: VipInterface, config: ModuleConfig, fields: Fields): VipInterface {
  const { virtualInterface } = iface;
  if (virtualInterface === null) return iface;
  for (const { addr, line } of virtualInterface.addrs) {
    if (config.ready?.addr === addr) fields.problems.error('HF-CONFIG-513', line, { addr });
    // Another module may be behind the same balancer, so a monitor may be meant for that.
    for (const check of config.checks) {
      if ('addr' in check && check.addr === addr)
        fields.problems.warning('HF-CONFIG-514', check.line, { addr });
    }
  }
  const proxied = virtualInterface.addrs.map(({ addr }) => addr);
  return { ...iface, proxied, virtualInterface: { ...virtualInterface, addrs: [] } };
}
