/** Reads the element `<alerts>` of cluster.xml. */
import { isChannel, listOf, readChannel } from './alerts-channels.ts';
import type { AlertRoute, AlertsConfig, BeatConfig, ChannelConfig } from './alerts-model.ts';
import { childOf, childrenOf, type Fields } from './fields.ts';
import { ruleOf, type Schema } from './schema.ts';
import { suggestion } from './suggest.ts';
import { parseDuration } from './values.ts';
import type { Element, XmlFile } from './xml.ts';

/** Other common spellings of the values that the schema allows. */
const synonyms: ReadonlyMap<string, string> = new Map([
  ['2', '2c'],
  ['v2', '2c'],
  ['v2c', '2c'],
  ['v3', '3'],
  ['sha', 'sha1'],
  ['sha-1', 'sha1'],
  ['sha-256', 'sha256'],
  ['sha-512', 'sha512'],
  ['starttls', 'on'],
]);

/**
 * Gives keywords in `<alerts>` the spelling of the schema, before the file is checked against it. Products write them
 * in many ways: "PagerDuty", "v2c", "SHA-256".
 */
export function tidyAlerts(file: XmlFile, schema: Schema): void {
  for (const element of childOf(file.root, 'alerts')?.children ?? []) {
    for (const [name, { value }] of element.attributes) {
      const lower = value.trim().toLowerCase();
      const meant = synonyms.get(lower) ?? lower;
      const keywords = ruleOf(schema, element)?.attributes.get(name)?.values ?? [];
      if (keywords.includes(meant)) file.set(element, name, meant);
    }
  }
}

/** Reads `<alerts>`. Every error is reported, and the result means nothing if there is one. */
export function readAlerts(element: Element, fields: Fields): AlertsConfig {
  const elements = element.children.filter(isChannel);
  const channels = elements.map((child) => readChannel(child, fields));
  refuseTwins(elements, fields);
  const routes = childrenOf(element, 'route').flatMap((one) => readRoute(one, channels, fields));
  if (routes.length > 0 && !fields.problems.failed) warnOfUnused(elements, routes, fields);
  return {
    cluster: fields.text(element, 'cluster') || null,
    holdDownMs: timespan(element, 'holddown', ['0', '1h'], fields),
    calmMs: timespan(element, 'calm', ['0', '1d'], fields),
    repeatMs: timespan(element, 'repeat', ['0', '30d'], fields),
    flapCount: fields.int(element, 'flapcount'),
    channels,
    routes,
    beat: readBeat(childrenOf(element, 'beat'), fields),
  };
}

function msOf(text: string): number {
  const duration = parseDuration(text, 'ms');
  return duration.ok ? duration.ms : Infinity;
}

function timespan(
  element: Element,
  attribute: string,
  [low, high]: readonly [string, string],
  fields: Fields,
): number {
  const value = fields.text(element, attribute);
  const ms = msOf(value);
  if (ms < msOf(low) || ms > msOf(high)) {
    const values = { attribute, element: element.name, value, low, high };
    fields.problems.error('HF-CONFIG-072', fields.line(element, attribute), values);
  }
  return ms;
}

function refuseTwins(channels: readonly Element[], fields: Fields): void {
  const firsts = new Map<string, Element>();
  // An invalid name has been reported, and replaced by the default.
  for (const element of channels.filter((one) => !fields.bad(one))) {
    const name = fields.text(element, 'name');
    const first = firsts.get(name.toLowerCase());
    if (first === undefined) firsts.set(name.toLowerCase(), element);
    else fields.problems.error('HF-CONFIG-200', element.line, { name, first: first.line });
  }
}

/** Returns one route for each module that the element names. */
function readRoute(
  element: Element,
  channels: readonly ChannelConfig[],
  fields: Fields,
): AlertRoute[] {
  const severity = fields.oneOf(element, 'severity', ['info', 'warning', 'critical']);
  const names = channels.map(({ name }) => name);
  const to = new Set<string>();
  for (const name of listOf(element, 'to', fields)) {
    const found = names.find((other) => other.toLowerCase() === name.toLowerCase());
    if (found !== undefined) to.add(found);
    else {
      const known = names.join(', ') || 'none';
      const values = { name, suggestion: suggestion(name, names), known };
      fields.problems.error('HF-CONFIG-201', fields.line(element, 'to'), values);
    }
  }
  if (!fields.given(element, 'module')) return [{ severity, module: null, to: [...to] }];
  const modules = listOf(element, 'module', fields);
  for (const name of modules.filter((one) => !/^[A-Za-z0-9][\w.-]{0,31}$/.test(one))) {
    fields.problems.error('HF-CONFIG-209', fields.line(element, 'module'), { name });
  }
  return modules.map((module) => ({ severity, module, to: [...to] }));
}

function warnOfUnused(
  channels: readonly Element[],
  routes: readonly AlertRoute[],
  fields: Fields,
): void {
  const used = new Set(routes.flatMap(({ to }) => to));
  for (const element of channels) {
    const name = fields.text(element, 'name');
    if (!used.has(name)) fields.problems.warning('HF-CONFIG-210', element.line, { name });
  }
}

function readBeat([first, second]: readonly Element[], fields: Fields): BeatConfig | null {
  if (first === undefined) return null;
  if (second !== undefined) {
    fields.problems.error('HF-CONFIG-011', second.line, {
      element: 'beat',
      parent: 'alerts',
      reason: `only one is allowed, and line ${first.line} has one`,
      allowed: '<route>, <mail>, <snmp>, <webhook>, <exec>, <journald>, <beat>',
    });
  }
  const intervalMs = timespan(first, 'interval', ['1s', '1d'], fields);
  return { secret: fields.text(first, 'secret'), intervalMs };
}
