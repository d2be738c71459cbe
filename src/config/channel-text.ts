/** Changes the channels for alerts in the text of a cluster.xml, and keeps the routes in step with them. */
import { isChannel } from './alerts-channels.ts';
import type { AlertRoute } from './alerts-model.ts';
import {
  appendChild,
  elementText,
  replaceElement,
  rootOf,
  type Values,
  valuesOf,
} from './element-text.ts';
import { childOf } from './fields.ts';
import type { Element } from './xml.ts';

export interface ChannelEdit {
  readonly kind: string;
  /** All attributes except the name. */
  readonly values: Values;
  /** The least severity that it gets. With null, a channel keeps its routes, and a new one gets everything. */
  readonly severity: AlertRoute['severity'] | null;
}

const isSame = (a: string, b: string): boolean => a.toLowerCase() === b.toLowerCase();
const nameOf = (channel: Element): string => valuesOf(channel)['name']?.trim() ?? channel.name;

function entriesOf(xml: string): readonly Element[] {
  const root = rootOf(xml);
  return (root && childOf(root, 'alerts'))?.children ?? [];
}

const routesOf = (xml: string): Element[] => entriesOf(xml).filter(({ name }) => name === 'route');

const channelOf = (xml: string, name: string): Element | undefined =>
  entriesOf(xml).find((one) => isChannel(one) && isSame(nameOf(one), name));

/** Returns the attributes of a channel as they are written, or null if there is no such channel. */
export function channelIn(xml: string, name: string): Values | null {
  const channel = channelOf(xml, name);
  return channel === undefined ? null : valuesOf(channel);
}

/** Adds or replaces a channel. The other channels get the same messages as before. */
export function withChannel(
  xml: string,
  name: string,
  { kind, values, severity }: ChannelEdit,
): string {
  const former = channelOf(xml, name);
  const element = elementText(kind, { name, ...values });
  let text = former === undefined ? withEntry(xml, element) : replaceElement(xml, former, element);
  if (former !== undefined && severity === null) return text;
  if (routesOf(xml).length === 0) {
    if (severity === null || severity === 'info') return text;
    // As soon as there is a route, a channel that none names gets nothing.
    const to = entriesOf(text).filter(isChannel).map(nameOf).join(' ');
    text = withEntry(text, elementText('route', { to }));
  }
  const route = elementText('route', { severity: severity ?? '', to: name });
  return withEntry(withoutRoutes(text, name), route);
}

/** Removes a channel, also from the routes that name it. */
export function withoutChannel(xml: string, name: string): string {
  const channel = channelOf(xml, name);
  return channel === undefined ? xml : withoutRoutes(replaceElement(xml, channel, ''), name);
}

function withoutRoutes(xml: string, name: string): string {
  // Going backwards keeps the positions of the remaining routes valid.
  return routesOf(xml).reduceRight((text, route) => {
    const values = valuesOf(route);
    const all = values['to']?.match(/[^\s,;]+/g) ?? [];
    const rest = all.filter((one) => !isSame(one, name));
    if (rest.length === all.length) return text;
    const to = rest.join(' ');
    return replaceElement(text, route, to === '' ? '' : elementText('route', { ...values, to }));
  }, xml);
}

function withEntry(xml: string, entry: string): string {
  const root = rootOf(xml);
  if (root === null) return xml;
  const alerts = childOf(root, 'alerts');
  if (alerts) return appendChild(xml, alerts, entry);
  return appendChild(xml, root, `<alerts>\n    ${entry}\n  </alerts>`);
}
