/** Reads the sentences of older servers, saved states and journals, which have no codes. No other file may do that. */
import type { HoldfastEvent } from './events.ts';
import { asReason, type Reason, type Why } from './reason.ts';
import { wording } from './wording.ts';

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

/** What the first version said differently. Before you reword a sentence of the registry, add it here. */
export const formerSentences: Readonly<Record<string, string | readonly string[]>> = {
  'HF-AGENT-014':
    'this server has none of the addresses that cluster.xml gives {node} ({addrs}): it takes no part, and starts no module',
  'HF-AGENT-015':
    'this server cannot open its heartbeats on any network of {node} ({reason}): it takes no part, and starts no module',
  'HF-MIRROR-016':
    'both servers of {module} took changes while they were apart: {own} here, {other} on {node}, after change {common}',
  'HF-MIRROR-017': '{node} has {other} changes of {module} that this server lacks, and lacks none',
  'HF-MIRROR-018': 'the copies of {module} here and on {node} have no history in common',
  'HF-MIRROR-102':
    'not taking over ({cause}) because this copy is not up to date: waits for {node}, which has the up-to-date data (epoch {epoch})',
  'HF-MIRROR-110':
    'waits: nobody was primary yet; run `prim` on the server whose data is the right one',
  'HF-MIRROR-111': "waits: the arbiter's register is empty, and {node} knows epoch {epoch}",
  'HF-MIRROR-112':
    "waits for the arbiter: the arbiter's register is empty, and this server knows epoch {epoch}",
  'HF-MIRROR-113':
    "waits for the arbiter: the arbiter's register is an abandoned one ({own} of {newest})",
  'HF-MIRROR-114':
    "waits for the arbiter: the arbiter's register is older than what this server knows: epoch {epoch} of {known}",
  'HF-MIRROR-115':
    "waits for the arbiter: the arbiter's register was changed by another hand in epoch {epoch}",
  'HF-MIRROR-116': 'waits for the arbiter: {reason}',
  'HF-MIRROR-117': 'waits for {node} to be primary',
  'HF-MIRROR-118':
    'waits for {node}, which has the up-to-date data (epoch {epoch}); `primforce` would give up what only the other has',
  'HF-MIRROR-119':
    'waits for {node}, which has the up-to-date data (epoch {epoch}): this server {copy}',
  'HF-MIRROR-120': 'waits for {node}, which has the up-to-date data (epoch {epoch})',
  'HF-MIRROR-121':
    'waits for `primforce`: this server alone had the data of epoch {epoch}, and {copy}',
  'HF-MIRROR-125': 'Failover-off configured: waits for `prim` or the primary',
  'HF-MIRROR-126': 'waits for `start`: swap nosync',
  'HF-MIRROR-127': [
    'waits for `start`: its state cannot be kept',
    'waiting for `start`: its state cannot be saved',
  ],
  'HF-MIRROR-170': 'waits: another server that goes by the name of {node} serves (epoch {epoch})',
  'HF-MIRROR-171': 'waits: {node} serves (epoch {epoch}), and is not in reach',
  'HF-MIRROR-129': 'waits: {dir} is not the directory that this copy was in',
  'HF-MIRROR-128': 'waits: {reason}',
  'HF-MIRROR-131': 'not carrying out {verb}: {node} is not in reach',
  'HF-MIRROR-133': 'not carrying out {verb}: it is not serving as primary',
  'HF-MIRROR-140': 'synced writes wait for {node}',
  'HF-MIRROR-141': 'the address is silent: its lease ran out',
  'HF-MIRROR-142': 'waits until the lease of {node} is surely over',
  'HF-MIRROR-143': 'waits for the application to answer',
  'HF-MIRROR-144': 'this copy has failed: stop it, then mend the disk',
  'HF-MIRROR-145': 'this copy is not up to date yet with {node}',
  'HF-MIRROR-146': 'failover is off: it will not take over from {node}',
  'HF-MIRROR-147': 'asks {node} for leave to go',
  'HF-MIRROR-148': 'asks {node} who goes first',
  'HF-MIRROR-172': 'asks at the arbiter whether {node} serves',
  'HF-MIRROR-173': 'another server goes by the name of {node}: it is told to wait',
  'HF-MIRROR-152': '{reason}; {node} is silent: either it serves alone, or nobody does',
  'HF-MIRROR-149': '{reason}; service goes on, but no failure would be survived',
  'HF-MIRROR-160': '{cause}, and the arbiter does not answer: the lease ran out',
  'HF-MIRROR-174': 'another server that goes by the name of {node} holds epoch {epoch}',
  'HF-MIRROR-164': 'its state cannot be kept: {reason}',
  'HF-MIRROR-165': 'the replication engine is gone: {reason}',
  'HF-MIRROR-169': 'its disk has done nothing for {seconds} s',
};

/** Placeholders that may hold several words. All others hold a single name or number. */
const wide = /^(?:reason|cause|copy|verb|state|by|node|dir|addrs|devices)$/;

/** Returns a pattern that matches a sentence with any values for its placeholders. */
function patternOf(sentence: string): RegExp {
  const parts = sentence
    .split(/\{(\w+)\}/)
    .map((part, at) =>
      at % 2 === 0
        ? part.replace(/[.*+?^$()[\]\\|{}]/g, '\\$&')
        : `(?<${part}>${wide.test(part) ? '.+?' : '\\S+?'})`,
    );
  return new RegExp(`^${parts.join('')}$`, 's');
}

function registeredForms(): readonly (readonly [string, RegExp])[] {
  return [...wording]
    .filter(([code]) => code.startsWith('HF-'))
    .flatMap(([code, sentence]) =>
      [sentence, formerSentences[code] ?? []]
        .flat()
        .map((text) => [code, patternOf(text)] as const),
    );
}

const forms = /* @__PURE__ */ registeredForms();

/** Returns the reason that a sentence stands for, or the sentence itself if it has no code. */
export function readSentence(text: string, known = forms): Why {
  for (const [code, pattern] of known) {
    const found = pattern.exec(text);
    if (found !== null) return { code, values: { ...found.groups } };
  }
  return text;
}

/** Reads why a rule holds a module back. */
export const readHold = (text: string): Why =>
  readSentence(text, [['rule', patternOf('{label}: {reason}')]]);

/** Reads why the replication engine refuses a directory, which it names only within its sentence. */
export const readDirectoryFault = (text: string): Why =>
  readSentence(text, [
    ['otherDirectory', patternOf('{dir} is not the directory that this copy was in')],
    ['unsuitableDirectory', patternOf('the file system of {dir} does not support {reason}')],
    ['linkedDirectories', patternOf('two replicated directories share a file: {reason}')],
  ]);

/** Returns the reasons in the status of a module, in the order of `why`. */
export function reasonsOf(status: {
  readonly why: readonly string[];
  readonly reasons?: readonly Reason[];
}): readonly Reason[] {
  return status.reasons ?? status.why.map((text) => asReason(readSentence(text)));
}
