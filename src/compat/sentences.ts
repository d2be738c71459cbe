/** Translates for programs from the time when states, events and effects held sentences instead of reasons. */
import { noRecovery } from '../core/manual/recovery.ts';
import type { ManualFacts } from '../core/manual/types.ts';
import { allLinked } from '../core/mirror/messages.ts';
import { noLadder } from '../core/recovery/ladder.ts';
import type { Report } from '../messages/events.ts';
import { readHold } from '../messages/legacy.ts';
import { isReason, type Reason } from '../messages/reason.ts';
import { sentenceOf } from '../messages/wording.ts';

/** A type as those programs know it. */
export type Former<T> = T extends Reason
  ? string
  : T extends Report<infer Kind>
    ? { kind: 'record' | 'log'; record?: Kind; text: string; data: Fields }
    : T extends ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>
      ? T
      : { [Name in keyof T]: Former<T[Name]> };

type Fields = Readonly<Record<string, unknown>>;

/** The fields whose sentence begins with the name of a check, and the other fields that hold reasons. */
const labelled = new Set(['by', 'auto', 'hold']);
const unlabelled = new Set([
  ...['why', 'cause', 'refusal', 'refuses', 'veto', 'stalled', 'data'],
  ...['arbiterBad', 'swapObstacle', 'failure', 'pause'],
]);

/** The reasons behind the latest sentences. Without them, a state machine would take a known reason for news. */
const reasons = new Map<string, Reason>();
const reasonsMax = 10_000;

const unmonitored: ManualFacts['settings'] = {
  hasHealth: false,
  healthAction: 'noaction',
  startMs: 0,
  maxloop: 0,
  loopIntervalMs: 0,
};

/** The fields that have been added since, by two fields that identify the type. */
const additions: readonly (readonly [string, string, Fields])[] = [
  ['tried', 'readyMs', { ...noLadder }],
  ['refuses', 'handOver', { links: allLinked, offers: false, failure: null }],
  ['swapTried', 'phase', { links: allLinked, isOnTrial: false, unused: null, mayRest: false }],
  ['healthWhy', 'phase', { pause: null }],
  ['goal', 'phase', { recovery: noRecovery }],
  ['goal', 'busy', { veto: null, answerByMs: null }],
  ['peerConnected', 'isDistant', { settings: unmonitored, stalled: false }],
];

const isPlain = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype;

/** Converts the members of an array or a plain object. It is only copied if one of them changes. */
function mapMembers(value: unknown, convert: (member: unknown, name?: string) => unknown): unknown {
  if (Array.isArray(value)) {
    const next = value.map((member) => convert(member));
    return next.every((member, at) => member === value[at]) ? value : next;
  }
  if (!isPlain(value)) return value;
  let next = value;
  for (const name in value) {
    const member = convert(value[name], name);
    if (member !== value[name]) next = { ...next, [name]: member };
  }
  return next;
}

function remember(reason: Reason): string {
  const sentence = sentenceOf(reason);
  reasons.delete(sentence);
  reasons.set(sentence, reason);
  if (reasons.size > reasonsMax) reasons.delete(reasons.keys().next().value ?? '');
  return sentence;
}

export function toFormer<T>(value: T): Former<T>;
export function toFormer(value: unknown): unknown {
  if (!isPlain(value)) return Array.isArray(value) ? mapMembers(value, toFormer) : value;
  if ('code' in value && 'values' in value) return remember(value as Fields & Reason);
  if (!('record' in value && 'message' in value)) return mapMembers(value, toFormer);
  const { kind, record, message, data } = value as Fields & Report<string>;
  const head = isReason(message, 'manualPhase', 'aloneByOrder')
    ? { kind: 'log' }
    : { kind, record };
  return { ...head, text: toFormer(message), data: toFormer(data) };
}

/** `field` is the name under which the value is kept. */
export function fromFormer<T>(value: T, field?: string): T;
export function fromFormer(value: unknown, field = ''): unknown {
  if (typeof value === 'string') {
    if (labelled.has(field)) return reasons.get(value) ?? readHold(value);
    return unlabelled.has(field) ? (reasons.get(value) ?? value) : value;
  }
  if (typeof value !== 'object' || value === null) return value;
  const next = mapMembers(value, (member, name = field) => fromFormer(member, name));
  return isPlain(next) ? completed(next) : next;
}

function completed(fields: Fields): Fields {
  let all = fields;
  for (const [one, other, added] of additions) {
    if (one in fields && other in fields && !Object.keys(added).every((name) => name in fields))
      all = { ...added, ...all };
  }
  return all;
}

/** Adapts a function of a state machine, including one that changes the work that it is given. */
export function inSentences<Args extends unknown[], Result>(
  call: (...args: Args) => Result,
): (...args: Args) => Former<Result> {
  return (...given) => {
    const args = fromFormer(given, 'why');
    const result = call(...args);
    const [work] = given;
    if (isPlain(work) && ('out' in work || 'effects' in work))
      Object.assign(work, toFormer(args[0]));
    return toFormer(result);
  };
}
