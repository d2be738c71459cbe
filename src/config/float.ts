/** Reads `<float>`, and the `<vip>` that belongs to it. */
import { belowBin, childOf, childrenOf, type Fields } from './fields.ts';
import type { FloatConfig, RouteConfig, TrackConfig } from './float-model.ts';
import type { ClusterConfig, ModuleConfig } from './model.ts';
import { suggestion } from './suggest.ts';
import { readVip } from './vip.ts';
import type { Element } from './xml.ts';

export const defaultPriority = 100;
/** A busy server may need this long for a command that has not failed. */
const leastDefaultTimeoutMs = 5000;
const day = [86_400_000, '1d'] as const;

export function readFloat(
  service: Element,
  fields: Fields,
  cluster: ClusterConfig,
): Pick<ModuleConfig, 'vip' | 'float'> {
  const element = fields.child(service, 'float');
  const notify = fields.text(element, 'notify');
  belowBin(element, 'notify', notify, fields);
  const preempt = fields.on(element, 'preempt');
  const tracks = namedOnce(element, 'track', fields).map((track) => readTrack(track, fields));
  const preemptDelayMs = fields.msWithin(element, 'preempt_delay', [0, '0'], day);
  if (!preempt && tracks.some(({ weight }) => weight !== 0)) {
    fields.problems.warning('HF-FLOATING-004', element.line);
  }
  const priorities = readPriorities(element, fields, cluster);
  const routes = childrenOf(element, 'route').map((route) => readRoute(route, fields, cluster));
  const vip = childOf(service, 'vip');
  const wrong = vip === undefined ? element : misfitOf(vip, fields);
  if (wrong !== undefined) fields.problems.error('HF-FLOATING-001', wrong.line);
  return {
    vip: wrong === undefined ? readVip(vip, 'mirror', fields, cluster, true) : null,
    float: {
      priorities,
      preempt,
      preemptDelayMs,
      notify: notify || null,
      tracks,
      ...(routes.length > 0 && { routes }),
      ...(fields.on(element, 'script_security') && { scriptSecurity: true }),
    },
  };
}

/** Returns the part of `<vip>` that does not describe addresses on one device of one server. */
function misfitOf(vip: Element, fields: Fields): Element | undefined {
  const interfaces = childrenOf(childOf(vip, 'interface_list'), 'interface');
  const addrs = interfaces.flatMap((one) =>
    childrenOf(childOf(one, 'real_interface'), 'virtual_addr'),
  );
  return [
    ...interfaces.flatMap((one) => childrenOf(one, 'virtual_interface')),
    ...interfaces.filter((one) => /[\s,;]/.test(fields.text(one, 'name'))),
    ...childrenOf(vip, 'loadbalancing_list'),
    ...addrs.filter((one) => fields.given(one, 'where') && fields.text(one, 'where') === 'alias'),
    ...(addrs.length === 0 ? [vip] : []),
  ][0];
}

function namedOnce(float: Element, element: string, fields: Fields): readonly Element[] {
  const lines = new Map<string, number>();
  const children = childrenOf(float, element);
  for (const child of children) {
    const name = fields.text(child, 'name');
    const first = lines.get(name);
    if (first === undefined) lines.set(name, child.line);
    else fields.problems.error('HF-CONFIG-068', child.line, { element, name, first });
  }
  return children;
}

function readPriorities(
  float: Element,
  fields: Fields,
  { nodes }: ClusterConfig,
): FloatConfig['priorities'] {
  const priorities = Object.fromEntries(nodes.map(({ id }) => [id, defaultPriority]));
  const names = nodes.map(({ name }) => name);
  for (const host of namedOnce(float, 'host', fields)) {
    const name = fields.text(host, 'name');
    const node = nodes.find((one) => one.name === name);
    if (node !== undefined) priorities[node.id] = fields.int(host, 'priority');
    else {
      const values = { name, suggestion: suggestion(name, names), allowed: names.join(', ') };
      fields.problems.error('HF-CONFIG-090', fields.line(host, 'name'), values);
    }
  }
  if (Object.values(priorities).every((priority) => priority === 0)) {
    fields.problems.error('HF-FLOATING-003', float.line);
  }
  return priorities;
}

function readRoute(element: Element, fields: Fields, { nodes }: ClusterConfig): RouteConfig {
  const name = fields.text(element, 'host');
  const names = nodes.map((node) => node.name);
  if (name !== '' && !names.includes(name)) {
    const values = { name, suggestion: suggestion(name, names), allowed: names.join(', ') };
    fields.problems.error('HF-CONFIG-090', fields.line(element, 'host'), values);
  }
  return { to: fields.text(element, 'to').replace(/\s+/g, ' '), host: name || null };
}

function readTrack(element: Element, fields: Fields): TrackConfig {
  const name = fields.text(element, 'name');
  const kinds = (['unit', 'exec', 'interface'] as const).filter((one) =>
    fields.given(element, one),
  );
  if (kinds.length !== 1 && !fields.bad(element)) {
    fields.problems.error('HF-FLOATING-002', element.line, { name });
  }
  const [kind = 'exec'] = kinds;
  const intervalMs = fields.msWithin(element, 'interval', [100, '100ms'], day);
  return {
    name,
    kind,
    target: fields.raw(element, kind).trim(),
    intervalMs,
    timeoutMs: fields.given(element, 'timeout')
      ? fields.msWithin(element, 'timeout', [100, '100ms'], day)
      : Math.max(intervalMs, leastDefaultTimeoutMs),
    rise: fields.int(element, 'rise'),
    fall: fields.int(element, 'fall'),
    weight: fields.int(element, 'weight'),
    user: fields.text(element, 'user') || null,
  };
}
