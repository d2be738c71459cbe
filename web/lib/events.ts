/** Records of the event journal, in words for people. */
import type { EventRecord } from '../../src/contract/agent.ts';
import type { Tone } from '../parts/state.tsx';
import { plain } from './plain.ts';
import { duration } from './text.ts';

export type Group = 'state' | 'script' | 'refusal' | 'order' | 'note';

export const groups: readonly (readonly [Group, string])[] = [
  ['state', 'States'],
  ['script', 'Scripts'],
  ['refusal', 'Refusals'],
  ['order', 'Orders'],
  ['note', 'Observations'],
];

const groupOfKind: Readonly<Record<string, Group>> = {
  transition: 'state',
  script: 'script',
  refusal: 'refusal',
  command: 'order',
  config: 'order',
};

export const groupOf = ({ kind }: EventRecord): Group => groupOfKind[kind] ?? 'note';

export interface Told {
  readonly tone: Tone;
  readonly title: string;
  /** The reason or a detail; can be empty. */
  readonly more: string;
  /** Set if the module changed the state that users see. */
  readonly state?: string;
}

const texts = (value: unknown): string => (typeof value === 'string' ? plain(value) : '');
const tones: Readonly<Record<string, Tone>> = {
  Ready: 'good',
  Transient: 'moving',
  NotReady: 'bad',
};
/** Such as `WAIT(Transient) starting -> UP(Ready) serving: the application runs`. */
const change = /^(\w+) ?\((\w+)\) \w+ -> (\w+) ?\((\w+)\) \w+: (.*)$/s;
/** Such as `second -> prim: PRIM (Ready), by order`. */
const manual = /^\w+ -> (\w+): (\w+) \((\w+)\), (.*)$/s;
const script = /^(\S+)( force)? (done|failed: .*) after (\d+) ms$/s;

const readiness: Readonly<Record<string, string>> = {
  Ready: 'ready',
  Transient: 'in transition',
  NotReady: 'not ready',
};

/** Returns the sentence for a record. What is not recognised is shown as it is. */
export function tell(event: EventRecord): Told {
  const text = plain(event.text);
  if (event.kind === 'transition') return tellState(text);
  if (event.kind === 'script') return tellScript(text);
  if (event.kind === 'refusal') {
    const [, code = '', message = text] = /^(HF-[A-Z]+-\d+): (.*)$/s.exec(text) ?? [];
    return { tone: 'warn', title: message, more: code };
  }
  if (event.kind === 'command' || event.kind === 'config') {
    const by = texts(event.data['by']);
    const from = texts(event.data['from']);
    const who = by === '' ? '' : `by ${by}${from === '' ? '' : ` from ${from}`}`;
    return { tone: 'idle', title: text, more: who };
  }
  return { tone: event.kind === 'alert' ? 'warn' : 'idle', title: text, more: '' };
}

function tellState(text: string): Told {
  const [, before = '', was = '', state = '', is = '', why = ''] = change.exec(text) ?? [];
  if (state !== '') {
    const tone = toneIn(state, is);
    // Within the same state, only the reason matters.
    if (before === state && was === is) return { tone, title: why, more: '' };
    return { tone, title: `${state}, ${readiness[is] ?? is}`, more: why, state };
  }
  const [, , now = '', ready = '', reason = ''] = manual.exec(text) ?? [];
  if (now === '') return { tone: 'idle', title: text, more: '' };
  const title = `${now}, ${readiness[ready] ?? ready}`;
  return { tone: toneIn(now, ready), title, more: reason, state: now };
}

/** A module that was stopped is not a failure. */
const toneIn = (state: string, ready: string): Tone =>
  state === 'STOP' ? 'idle' : (tones[ready] ?? 'idle');

function tellScript(text: string): Told {
  const [, name = '', force = '', outcome = '', ms = ''] = script.exec(text) ?? [];
  if (name === '') return { tone: 'idle', title: text, more: '' };
  const took = duration(Number(ms));
  if (outcome === 'done') {
    return { tone: 'good', title: `${name}${force} was done after ${took}.`, more: '' };
  }
  const why = outcome.slice('failed: '.length);
  return { tone: 'bad', title: `${name}${force} failed after ${took}.`, more: why };
}
