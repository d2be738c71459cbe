/** Records of the event journal, in words for people. */
import type { EventRecord } from '../../contract/agent.ts';
import type { Tone } from '../parts/state.tsx';
import { plain } from './plain.ts';
import { duration } from './text.ts';
import type { HoldfastEvent } from '../../messages/events.ts';
import { eventOf } from '../../messages/legacy.ts';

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

const readiness: Readonly<Record<string, string>> = {
  Ready: 'ready',
  Transient: 'in transition',
  NotReady: 'not ready',
};

/** Returns the sentence for a record. What is not recognised is shown as it is. */
export function tell(event: EventRecord): Told {
  const text = plain(event.text);
  const fact = eventOf(event);
  if (fact?.event === 'phase') return tellState(fact, text);
  if (fact?.event === 'script') return tellScript(fact);
  if (event.kind === 'refusal') return { tone: 'warn', title: text, more: '' };
  if (event.kind === 'command' || event.kind === 'config') {
    const by = texts(event.data['by']);
    const from = texts(event.data['from']);
    const who = by === '' ? '' : `by ${by}${from === '' ? '' : ` from ${from}`}`;
    return { tone: 'idle', title: text, more: who };
  }
  return { tone: event.kind === 'alert' ? 'warn' : 'idle', title: text, more: '' };
}

function tellState({ before, shown, why }: HoldfastEvent<'phase'>, text: string): Told {
  if (shown === undefined) return { tone: 'idle', title: text, more: '' };
  const { state, readiness: is } = shown;
  const tone = toneIn(state, is);
  // Within the same state, only the reason matters.
  if (before?.state === state && before.readiness === is)
    return { tone, title: plain(why), more: '' };
  return { tone, title: `${state}, ${readiness[is] ?? is}`, more: plain(why), state };
}

/** A module that was stopped is not a failure. */
const toneIn = (state: string, ready: string): Tone =>
  state === 'STOP' ? 'idle' : (tones[ready] ?? 'idle');

function tellScript({ script, force, ms, failure }: HoldfastEvent<'script'>): Told {
  const name = `${plain(script)}${force ? ' force' : ''}`;
  return failure === null
    ? { tone: 'good', title: `${name} was done after ${duration(ms)}.`, more: '' }
    : { tone: 'bad', title: `${name} failed after ${duration(ms)}.`, more: plain(failure) };
}
