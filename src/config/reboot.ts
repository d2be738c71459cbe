/** Reads `<reboot>`, and refuses actions that would reboot a server without permission. */
import { withinMaxMs, type RebootLimits } from '../core/recovery/reboot.ts';
import { childOf, type Fields } from './fields.ts';
import type { FailoverConfig } from './model.ts';
import type { Element } from './xml.ts';

export function readReboot(service: Element, fields: Fields): RebootLimits {
  const given = childOf(service, 'reboot');
  if (given !== undefined && !fields.on(service, 'automatic_reboot')) {
    const reason = 'automatic_reboot is not on';
    const values = { element: 'reboot', attribute: 'every attribute', reason };
    fields.problems.warning('HF-CONFIG-049', given.line, values);
  }
  const element = given ?? fields.child(service, 'reboot');
  return {
    max: fields.int(element, 'max'),
    withinMs: fields.msWithin(element, 'within', [60_000, '1m'], [withinMaxMs, '30d']),
    graceMs: fields.msWithin(element, 'grace', [1000, '1s'], [3_600_000, '1h']),
    last: fields.oneOf(element, 'last', ['none', 'reset', 'panic']),
  };
}

/** Reports every check and rule with the action `reboot`, unless automatic_reboot is on. */
export function checkReboots(
  service: Element,
  failover: FailoverConfig | null,
  fields: Fields,
): void {
  if (fields.on(service, 'automatic_reboot')) return;
  const refuse = (line: number, what: string): void =>
    fields.problems.error('HF-CONFIG-160', line, { what });
  // For a <proc>, every other word is the name of a script.
  for (const one of below(service).filter(({ name }) => name !== 'proc')) {
    if (fields.text(one, 'action') !== 'reboot') continue;
    refuse(fields.line(one, 'action'), `<${one.name}> ${fields.text(one, 'ident')}`.trim());
  }
  const { line } = childOf(service, 'failover') ?? service;
  for (const { label, action } of failover?.rules ?? []) {
    if (action === 'reboot') refuse(line, `the rule ${label}`);
  }
}

function below(element: Element): readonly Element[] {
  return element.children.flatMap((child) => [child, ...below(child)]);
}
