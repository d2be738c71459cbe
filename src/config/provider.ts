/** Reads `<provider>`, which says who moves the addresses with `arrival="provider"`. */
import { isIPv6 } from 'node:net';
import { HoldfastError } from '../errors.ts';
import { arrivalOf } from './arrival.ts';
import { childOf, childrenOf, type Fields } from './fields.ts';
import type { ClusterConfig, ModuleConfig, VipInterface } from './model.ts';
import type { ProviderConfig } from './provider-model.ts';
import { networkOf } from './reach.ts';
import { suggestion } from './suggest.ts';
import type { Element } from './xml.ts';

type Type = ProviderConfig['type'];

const forms = {
  region: { pattern: /^[a-z]+(-[a-z]+)+-\d+$/, example: 'eu-central-1' },
  table: { pattern: /^rtb-[0-9a-f]+$/, example: 'rtb-0123456789abcdef0' },
  aws: { pattern: /^eni-[0-9a-f]+$/, example: 'eni-0123456789abcdef0' },
  hetzner: { pattern: /^[1-9]\d{0,14}$/, example: '4711' },
};
const unused: Readonly<Record<Type, readonly string[]>> = {
  script: ['endpoint', 'region', 'route_tables'],
  aws: ['check', 'validate'],
  hetzner: ['check', 'validate', 'region', 'route_tables'],
};
const day = [86_400_000, '1d'] as const;

/** Returns the addresses that a provider moves, each with its interface. */
export function providedAddrsOf({ vip }: ModuleConfig): { addr: string; iface: VipInterface }[] {
  return (vip?.interfaces ?? [])
    .filter((iface) => arrivalOf(iface) === 'provider')
    .flatMap((iface) => iface.virtualInterface?.addrs.map(({ addr }) => ({ addr, iface })) ?? []);
}

/** Finds modules that would take a floating IP from each other, because Hetzner moves a whole /64. */
export function sharedFloatingIps(modules: readonly ModuleConfig[]): HoldfastError[] {
  const used = modules
    .filter(({ provider }) => provider?.type === 'hetzner')
    .flatMap((module) => providedAddrsOf(module).map(({ addr }) => ({ name: module.name, addr })))
    .flatMap(({ name, addr }) => (isIPv6(addr) ? { name, net: networkOf(addr, 64) } : []));
  return used.flatMap(({ name: other, net }) => {
    const name = used.find((one) => one.net === net)?.name ?? other;
    const reason = `have addresses in ${net}/64, which Hetzner Cloud assigns as a whole`;
    return name === other ? [] : new HoldfastError('HF-CONFIG-078', { name, other, reason });
  });
}

/** `hasHolder`: the module is a mirror or a float, whose addresses move between servers. */
export function readProvider(
  service: Element,
  hasHolder: boolean,
  fields: Fields,
  cluster: ClusterConfig,
): Pick<ModuleConfig, 'provider'> {
  const { problems } = fields;
  const element = childOf(service, 'provider');
  const iface = childrenOf(childOf(childOf(service, 'vip'), 'interface_list'), 'interface').find(
    (one) => fields.text(one, 'arrival') === 'provider',
  );
  const misplaced = hasHolder ? undefined : (iface ?? element);
  if (misplaced !== undefined) problems.error('HF-CONFIG-540', misplaced.line);
  if (element === undefined || !hasHolder || fields.bad(element)) return {};
  const type = fields.oneOf(element, 'type', ['script', 'aws', 'hetzner']);
  const isCloud = type !== 'script';
  if (isCloud && iface === undefined) problems.error('HF-CONFIG-541', element.line, { type });
  for (const attribute of unused[type].filter((name) => fields.given(element, name))) {
    const values = { attribute, element: 'provider', reason: `the type is "${type}"` };
    problems.warning('HF-CONFIG-049', fields.line(element, attribute), values);
  }
  const aws = type === 'aws' ? readAws(element, fields) : { region: '', routeTables: [] };
  const firstMs = fields.msWithin(element, 'pause', [100, '100ms'], day);
  const lastMs = Math.max(firstMs, fields.msWithin(element, 'max_pause', [1000, '1s'], day));
  return {
    provider: {
      type,
      ...aws,
      secret: fields.text(element, 'secret') || (isCloud ? type : ''),
      endpoint: isCloud ? readEndpoint(element, usualEndpoint(type, aws.region), fields) : '',
      ids: readIds(element, type, fields, cluster),
      // A script that knows no verbs would move the address whenever it is asked anything.
      checks: isCloud || fields.on(element, 'check'),
      validates: isCloud || fields.on(element, 'validate'),
      intervalMs: fields.msWithin(element, 'interval', [1000, '1s'], day),
      pauses: { firstMs, lastMs },
    },
  };
}

function readAws(element: Element, fields: Fields) {
  const region = fields.text(element, 'region').toLowerCase();
  if (region === '') fields.problems.error('HF-CONFIG-542', element.line);
  else checkValue(element, 'region', region, forms.region, fields);
  const listed = fields.text(element, 'route_tables').toLowerCase();
  const routeTables = [...new Set(listed.match(/[^\s,;]+/g))];
  for (const id of routeTables) checkValue(element, 'route_tables', id, forms.table, fields);
  return { region, routeTables };
}

function usualEndpoint(type: Type, region: string): string {
  if (type === 'hetzner') return 'https://api.hetzner.cloud/v1';
  if (region.startsWith('eusc-')) return `https://ec2.${region}.amazonaws.eu`;
  return `https://ec2.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`;
}

function readEndpoint(element: Element, usual: string, fields: Fields): string {
  if (!fields.given(element, 'endpoint')) return usual;
  const text = fields.text(element, 'endpoint');
  if (/^https?:\/\/[^\s@?#]+$/i.test(text) && URL.canParse(text)) {
    return new URL(text).href.replace(/\/+$/, '');
  }
  // The value is not shown, because it may contain a password.
  fields.problems.error('HF-CONFIG-544', fields.line(element, 'endpoint'), { example: usual });
  return '';
}

function readIds(provider: Element, type: Type, fields: Fields, { nodes }: ClusterConfig) {
  const ids: Record<number, string> = {};
  const names = nodes.map(({ name }) => name);
  const hosts = childrenOf(provider, 'host');
  for (const host of hosts) {
    const [name, id] = [fields.text(host, 'name'), fields.text(host, 'id')];
    const node = nodes.find((one) => one.name === name);
    // With one id for two servers, a takeover would send the clients to the server that has failed.
    const first = hosts.find(
      (one) => fields.text(one, 'name') === name || fields.text(one, 'id') === id,
    );
    if (type !== 'script') checkValue(host, 'id', id, forms[type], fields);
    if (node === undefined) {
      const values = { name, suggestion: suggestion(name, names), allowed: names.join(', ') };
      fields.problems.error('HF-CONFIG-090', fields.line(host, 'name'), values);
    } else if (first === host) ids[node.id] = id;
    else fields.problems.error('HF-CONFIG-545', host.line, { first: first?.line ?? 0 });
  }
  return ids;
}

function checkValue(
  element: Element,
  attribute: string,
  value: string,
  { pattern, example }: (typeof forms)['region'],
  fields: Fields,
): void {
  if (pattern.test(value)) return;
  const values = { attribute, element: element.name, value, example };
  fields.problems.error('HF-CONFIG-543', fields.line(element, attribute), values);
}
