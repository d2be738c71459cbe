/** Reads the checks of applications whose attributes are all in one element: `<http>`, `<greeting>` and `<script>`. */
import { actions, belowBin, type Fields } from './fields.ts';
import {
  type AutomaticAction,
  type CheckBase,
  type CheckConfig,
  type CheckWhen,
  type GreetingProtocol,
  greetingPorts,
} from './model.ts';
import type { Element } from './xml.ts';

/** A single failed look at an application is often only a slow moment. */
const monitorFailures = 2;

export function isMonitor(element: Element): boolean {
  return ['http', 'greeting', 'script'].includes(element.name);
}

export function readMonitor(element: Element, base: CheckBase, fields: Fields): CheckConfig {
  const failures = fields.given(element, 'failures') ? base.failures : monitorFailures;
  const common = { ...base, failures, ...readTiming(element, fields) };
  if (element.name === 'script') {
    const exec = fields.text(element, 'exec');
    belowBin(element, 'exec', exec, fields);
    return { ...common, kind: 'script', exec, arg: fields.raw(element, 'arg') };
  }
  const addr = fields.host(element, 'addr') ?? '';
  const given = fields.given(element, 'port') ? fields.int(element, 'port') : null;
  if (element.name === 'greeting') {
    const protocol = readProtocol(element, fields);
    return { ...common, kind: 'greeting', protocol, addr, port: given ?? greetingPorts[protocol] };
  }
  const tls = fields.on(element, 'tls');
  const text = fields.raw(element, 'text').trim();
  return {
    ...common,
    kind: 'http',
    addr,
    port: given ?? (tls ? 443 : 80),
    path: readPath(element, fields),
    tls,
    host: fields.given(element, 'host') ? fields.host(element, 'host') : null,
    status: readStatus(element, fields),
    text: text === '' ? null : text,
  };
}

/** Adds a missing slash at the beginning, and encodes characters that a URL cannot contain. */
function readPath(element: Element, fields: Fields): string {
  const path = fields.text(element, 'path');
  const url = new URL(`http://x/${path.replace(/^\/+/, '')}`);
  return `${url.pathname}${url.search}`;
}

export function readProtocol(element: Element, fields: Fields): GreetingProtocol {
  const protocols = Object.keys(greetingPorts) as [GreetingProtocol, ...GreetingProtocol[]];
  return fields.oneOf(element, 'protocol', protocols);
}

export function readStatus(
  element: Element,
  fields: Fields,
): readonly (readonly [number, number])[] {
  const text = fields.text(element, 'status');
  const ranges = [...text.matchAll(/(\d{3})(?: ?- ?(\d{3}))?/g)].map(
    ([, low, high]) => [Number(low), Number(high ?? low)] as const,
  );
  if (ranges.every(([low, high]) => low <= high)) return ranges;
  const values = {
    attribute: 'status',
    element: element.name,
    value: text,
    origin: element.attributes.get('status')?.origin ?? '',
    wanted: 'ranges that begin with their lower number',
  };
  fields.problems.error('HF-CONFIG-016', fields.line(element, 'status'), values);
  return ranges;
}

/** The action of a check of the application. Before the application starts, there is nothing to restart. */
export function readAction(element: Element, when: CheckWhen, fields: Fields): AutomaticAction {
  if (fields.given(element, 'action')) return fields.oneOf(element, 'action', actions);
  return when === 'pre' ? 'wait' : 'restart';
}

export function readTiming(
  element: Element,
  fields: Fields,
): { readonly intervalMs: number; readonly timeoutMs: number } {
  return {
    intervalMs: atLeastOneSecond(element, 'interval', fields),
    timeoutMs: atLeastOneSecond(element, 'timeout', fields),
  };
}

export function atLeastOneSecond(element: Element, attribute: string, fields: Fields): number {
  return fields.msWithin(element, attribute, [1000, '1s'], [86_400_000, '1d']);
}
