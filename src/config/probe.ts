/** Reads `<probe>`, which adjusts how other servers observe the virtual IPs of a module. */
import { childOf, type Fields } from './fields.ts';
import type { ClusterConfig, ModuleConfig, ProbeConfig } from './model.ts';
import { suggestion } from './suggest.ts';
import type { Element } from './xml.ts';

const usual: ProbeConfig = {
  enabled: true,
  intervalMs: 4000,
  observer: null,
  ports: [],
  pingsRouters: true,
};

export const probeOf = (config: ModuleConfig): ProbeConfig => config.probe ?? usual;

/** Returns how long the network may take to follow a move, unless clients arrive by ARP. */
export const settleMsOf = ({ probe }: ModuleConfig, isRoute = false): number =>
  probe?.settleMs ?? (isRoute ? 15_000 : 60_000);

export function readProbe(
  service: Element,
  fields: Fields,
  { nodes }: ClusterConfig,
): Pick<ModuleConfig, 'probe'> {
  const element = childOf(service, 'probe');
  if (element === undefined) return {};
  const name = fields.text(element, 'observer');
  const observer = nodes.find((node) => node.name === name)?.id ?? null;
  if (name !== '' && observer === null) {
    const names = nodes.map((node) => node.name);
    const values = { name, suggestion: suggestion(name, names), allowed: names.join(', ') };
    fields.problems.error('HF-CONFIG-090', fields.line(element, 'observer'), values);
  }
  return {
    probe: {
      enabled: fields.on(element, 'enabled'),
      intervalMs: fields.msWithin(element, 'interval', [1000, '1s'], [600_000, '10m']),
      observer,
      ports: [...new Set(fields.text(element, 'ports').match(/\d+/g)?.map(Number))],
      pingsRouters: fields.on(element, 'routers'),
      ...(fields.given(element, 'settle') && {
        settleMs: fields.msWithin(element, 'settle', [1000, '1s'], [600_000, '10m']),
      }),
    },
  };
}
