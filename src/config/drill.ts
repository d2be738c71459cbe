/** Reads `<drill>`, with which a mirror declares itself fit for rehearsals. */
import { belowBin, childOf, type Fields } from './fields.ts';
import type { ModuleConfig } from './model.ts';
import { sizeWithin } from './rfs.ts';
import { durationMsMax } from './values.ts';
import type { Element } from './xml.ts';

export function readDrill(service: Element, fields: Fields): Pick<ModuleConfig, 'drill'> {
  const element = childOf(service, 'drill');
  if (element === undefined) return {};
  const probe = fields.text(element, 'probe');
  belowBin(element, 'probe', probe, fields);
  const isScheduled = !/^0+[a-z]*$/.test(fields.text(element, 'every'));
  return {
    drill: {
      probe: probe === '' ? null : probe,
      everyMs: isScheduled
        ? fields.msWithin(element, 'every', [60_000, '1m'], [durationMsMax, '365d'])
        : null,
      timeoutMs: fields.msWithin(element, 'timeout', [1000, '1s'], [86_400_000, '1d']),
      backlogBytes: sizeWithin(element, 'backlog', { low: 2 ** 20, high: 2 ** 35 }, fields),
      ...(fields.given(element, 'scratch') && { scratch: fields.text(element, 'scratch') }),
    },
  };
}
