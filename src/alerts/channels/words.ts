/** The words of a message, in the form that all channels share. */
import { createHash } from 'node:crypto';
import type { Message } from '../message.ts';

/** The longest deduplication key that PagerDuty accepts. */
const keyBytesMax = 255;

/** Returns a text on one line, without control characters and without broken pairs of surrogates. */
export function oneLine(text: string): string {
  return text
    .replace(/[\p{Cc}\u2028\u2029]+/gu, ' ')
    .replace(/\p{Cs}/gu, '\ufffd')
    .trim();
}

/** Shortens a text to so many bytes of UTF-8, without splitting a character. */
export function cut(text: string, bytesMax: number): string {
  const bytes = Buffer.from(text);
  if (bytes.length <= bytesMax) return text;
  let end = bytesMax - Buffer.byteLength('…');
  while (((bytes[end] ?? 0) & 0xc0) === 0x80) end -= 1;
  return `${bytes.toString('utf8', 0, end)}…`;
}

export const digestOf = (text: string): string =>
  createHash('sha256').update(text).digest('hex').slice(0, 16);

/** Returns the name of an alert among those of all clusters. It is the same for its begin and its end. */
export function dedupKeyOf({ clusterId, key }: Message): string {
  const whole = `${clusterId}/${key}`;
  if (Buffer.byteLength(whole) <= keyBytesMax) return whole;
  const digest = digestOf(whole);
  return cut(whole, keyBytesMax - digest.length) + digest;
}

export const isoTime = (wallMs: number): string => new Date(wallMs).toISOString();

const readableTime = (wallMs: number): string =>
  `${isoTime(wallMs).slice(0, 19).replace('T', ' ')} UTC`;

function stateOf({ kind, severity }: Message): string {
  switch (kind) {
    case 'begin':
    case 'notice':
      return { info: 'Info', warning: 'Warning', critical: 'Critical' }[severity];
    case 'repeat':
      return `Still ${severity === 'warning' ? 'open' : severity}`;
    case 'flapping':
      return 'Flapping';
    case 'end':
      return 'Resolved';
  }
}

/** Returns one line such as "[shop] Resolved: db2 is silent". */
export function headlineOf(message: Message): string {
  const state = message.isTest ? `Test, ${stateOf(message).toLowerCase()}` : stateOf(message);
  return oneLine(`[${message.cluster}] ${state}: ${message.text}`);
}

/** Returns what clients notice, the next step and the rest of the story, one line each. An end needs no next step. */
export function explanationOf({ kind, impact, story, hint }: Message): string[] {
  const next = kind === 'end' || hint === '' ? [] : [`What to do: ${hint}`];
  return [...(impact ? [impact] : []), ...next, ...story].map(oneLine);
}

/** Returns where and when it happened, as pairs of a label and a value. */
export function factsOf(message: Message): (readonly [string, string])[] {
  const { node, module, wallMs, sinceWallMs, code, key } = message;
  return Object.entries({
    Server: node,
    Module: module,
    Time: readableTime(wallMs),
    Since: sinceWallMs === wallMs ? null : readableTime(sinceWallMs),
    Code: code,
    Key: key,
  }).flatMap(([label, value]) => (value === null ? [] : [[label, oneLine(value)] as const]));
}

/** Returns the message that stands for several: the first of the gravest ones that are not ends. */
export function gravestOf(messages: readonly [Message, ...Message[]]): Message {
  const weight = ({ kind, severity }: Message): number =>
    kind === 'end' ? 0 : { info: 1, warning: 2, critical: 3 }[severity];
  return messages.reduce((best, next) => (weight(next) > weight(best) ? next : best));
}
