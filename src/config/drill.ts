/** Reads `<drill>`, with which a mirror declares itself fit for rehearsals. */
import { belowBin, childOf, type Fields } from './fields.ts';
import type { DrillConfig, ModuleConfig } from './model.ts';
import { sizeWithin } from './rfs.ts';
import { durationMsMax } from './values.ts';
import type { Element } from './xml.ts';

/** What an empty `<drill/>` means. */
export const drillDefaults: DrillConfig = {
  probe: null,
  everyMs: null,
  timeoutMs: 600_000,
  backlogBytes: 64 * 2 ** 20,
};

/** Returns the interval of a schedule, or null for 0. */
export function readInterval(element: Element, name: string, fields: Fields): number | null {
  if (/^0+[a-z]*$/.test(fields.text(element, name))) return null;
  return fields.msWithin(element, name, [60_000, '1m'], [durationMsMax, '365d']);
}

export function readDrill(service: Element, fields: Fields): Pick<ModuleConfig, 'drill'> {
  const element = childOf(service, 'drill');
  if (element === undefined) return {};
  const probe = fields.text(element, 'probe');
  belowBin(element, 'probe', probe, fields);
  return {
    drill: {
      probe: probe === '' ? null : probe,
      everyMs: readInterval(element, 'every', fields),
      timeoutMs: fields.msWithin(element, 'timeout', [1000, '1s'], [86_400_000, '1d']),
      backlogBytes: sizeWithin(element, 'backlog', { low: 2 ** 20, high: 2 ** 35 }, fields),
      ...(fields.given(element, 'scratch') && { scratch: fields.text(element, 'scratch') }),
      ...(fields.given(element, 'memory') && {
        memoryBytes: sizeWithin(element, 'memory', { low: 2 ** 27, high: 2 ** 42 }, fields),
      }),
      ...(fields.on(element, 'proof') && { proof: true }),
    },
  };
}
