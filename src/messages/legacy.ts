/** Reads the sentences of older servers, saved states and journals, which have no codes. No other file may do that. */
import type { HoldfastEvent } from './events.ts';

interface Recorded {
  readonly kind: string;
  readonly text: string;
  readonly data: Readonly<Record<string, unknown>>;
}

/** Returns the event that a record of the journal reports, or null if the record is only for people. */
export function eventOf(record: Recorded): HoldfastEvent | null {
  if ('event' in record.data) return record.data as HoldfastEvent;
  const missing = missingFields(record);
  return missing && ({ ...missing, ...record.data } as HoldfastEvent);
}

const formerOrders: Readonly<Record<string, string>> = {
  'start at boot': 'boot',
  drain: 'farm drain',
  'end of drain': 'farm undrain',
};

function missingFields({ kind, text, data }: Recorded): Partial<HoldfastEvent> | null {
  for (const event of ['opened', 'answered', 'tookOver', 'primary'] as const) {
    if (event in data) return { event };
  }
  switch (kind) {
    case 'transition':
      if ('leader' in data || [data.from, data['to']].includes('excluded'))
        return { event: 'role' };
      return 'to' in data || 'phase' in data ? phaseFields(text, data) : null;
    case 'view':
      return 'epoch' in data || 'left_out' in data ? { event: 'view' } : null;
    case 'peer': {
      const [node = ''] = text.split(' is ');
      if ('reach' in data) return { event: 'reach', node };
      return 'suspectMs' in data ? { event: 'suspect', node } : null;
    }
    case 'command':
      return { event: 'order', order: formerOrders[text] ?? text };
    case 'check':
      return 'action' in data ? { event: 'action' } : null;
    case 'script': {
      const [, script, force, failure = null, ms] =
        /^(\S+)( force)? (?:done|failed: (.*)) after (\d+) ms$/s.exec(text) ?? [];
      if (script === undefined) return null;
      return { event: 'script', script, force: force !== undefined, failure, ms: Number(ms) };
    }
    default:
      return 'raised' in data
        ? { event: 'alert', message: text.replace(/^(?:raised|ended): /, '') }
        : null;
  }
}

function phaseFields(text: string, data: Recorded['data']): Partial<HoldfastEvent<'phase'>> {
  const [, was, wasReady = '', state, readiness = '', told = ''] =
    /^(\w+) ?\((\w+)\) \w+ -> (\w+) ?\((\w+)\) \w+: (.*)$/s.exec(text) ??
    // A manual mirror does not name its state before.
    /^()()\w+ -> \w+: (\w+) \((\w+)\), (.*)$/s.exec(text) ??
    [];
  const { cause = told, why = cause, phase = '' } = data as Partial<Record<string, string>>;
  const after = /^epoch \d+ granted, after (?!none$)(.+)$/.exec(why)?.[1];
  return {
    ...{ event: 'phase', to: phase, why },
    ...(was && { before: { state: was, readiness: wasReady } }),
    ...(state && { shown: { state, readiness } }),
    ...(after && { after }),
  };
}

/** Returns whether a primary has handed over for a swap of which it does not know who ordered it. */
export const isRelayedSwap = (change: {
  isRelayed?: boolean;
  handoverCause: string | null;
}): boolean => change.isRelayed ?? change.handoverCause?.startsWith('`swap') === true;
