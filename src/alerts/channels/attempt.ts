/** What all channels need for one attempt: a time limit, and errors that are fit to be shown. */
import { readFile } from 'node:fs/promises';
import { formatDuration } from '../../config/values.ts';
import { type ErrorCode, type ErrorValues, HoldfastError } from '../../errors.ts';
import { type Deliver, DeliveryError, type Message } from '../message.ts';
import { cut, oneLine } from './words.ts';

export interface Limits {
  /** Replaces the channel's own time limit for one attempt. */
  readonly limitMs?: number;
}

const quoteBytesMax = 200;

/** Returns the error for a code of the registry. Its message ends with the code, under which the advice is found. */
export function failure<Code extends ErrorCode>(
  code: Code,
  values: ErrorValues<Code>,
  options: ConstructorParameters<typeof DeliveryError>[1] = {},
): DeliveryError {
  return new DeliveryError(`${new HoldfastError(code, values).message} (${code})`, options);
}

/** Returns only the code of an error, because its message may contain parts of a URL. */
export function codeOf(error: unknown): string {
  const { code } = (error ?? {}) as { readonly code?: unknown };
  return typeof code === 'string' ? code : 'no reason is known';
}

/**
 * Makes the words of a receiver fit to be shown: on one short line, and without the secrets that it may repeat.
 * Receivers escape and shorten what they repeat, so the longer runs of letters and digits in a secret are hidden too.
 */
export function quote(answer: string, secrets: readonly string[] = []): string {
  const parts = secrets.flatMap((secret) => [
    secret,
    ...(secret.match(/[\p{L}\p{N}]{4,}/gu) ?? []),
  ]);
  const pattern = parts
    .filter((part) => part !== '')
    .toSorted((a, b) => b.length - a.length)
    .map((part) => RegExp.escape(part))
    .join('|');
  const hidden = pattern === '' ? answer : answer.replace(new RegExp(pattern, 'gi'), '***');
  return cut(oneLine(hidden).replace(/ +/g, ' '), quoteBytesMax);
}

/**
 * Runs `work`, but rejects at the time limit. The signal is aborted as soon as the attempt is over, for whatever
 * reason, and `work` must then release what it holds.
 */
export async function within<T>(
  limitMs: number,
  work: (over: AbortSignal) => Promise<T>,
  late = failure('HF-CHANNEL-002', { limit: formatDuration(limitMs) }),
): Promise<T> {
  const over = new AbortController();
  let timer: NodeJS.Timeout | undefined;
  const limit = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => reject(late), limitMs);
  });
  try {
    return await Promise.race([work(over.signal), limit]);
  } catch (error) {
    if (error instanceof DeliveryError) throw error;
    throw failure('HF-CHANNEL-003', { reason: codeOf(error) });
  } finally {
    clearTimeout(timer);
    over.abort();
  }
}

/** Returns a channel that sends messages one after the other, and stops at the first failure. */
export function oneByOne(send: (message: Message) => Promise<string>): Deliver {
  return async (messages) => {
    let answer = 'nothing to send';
    for (const message of messages) answer = await send(message);
    return answer;
  };
}

/** Returns a channel that sends all messages of a call as one. */
export function together(
  send: (messages: readonly [Message, ...Message[]]) => Promise<string>,
): Deliver {
  return async ([first, ...others]) =>
    first === undefined ? 'nothing to send' : await send([first, ...others]);
}

/** Returns the TLS options for a private authority. The file is read at each attempt, so that it can be replaced. */
export async function trustIn(path: string | null): Promise<{ readonly ca?: string }> {
  if (path === null) return {};
  const ca = await readFile(path, 'utf8').catch((error: unknown) => {
    throw failure('HF-CHANNEL-005', { path, reason: codeOf(error) });
  });
  if (ca.includes('CERTIFICATE-----')) return { ca };
  throw failure('HF-CHANNEL-005', { path, reason: 'it contains no certificate in PEM format' });
}

/** Returns the error for a connection that has failed with this code of Node.js or OpenSSL. */
export function connectionFailure(code: string): DeliveryError {
  if (/CERT|SIGNATURE|ISSUER/.test(code)) return failure('HF-CHANNEL-006', { reason: code });
  if (/^EPROTO$|^ERR_SSL_|^ETLS$/.test(code)) return failure('HF-CHANNEL-004', { reason: code });
  return failure('HF-CHANNEL-003', { reason: code });
}
