/** Sends one HTTP request to a URL that is a secret. Redirects are never followed. */
import { type IncomingMessage, request as plainRequest } from 'node:http';
import { request as secureRequest } from 'node:https';
import { unescape } from 'node:querystring';
import type { DeliveryError } from '../message.ts';
import { codeOf, connectionFailure, failure, quote, trustIn, within } from './attempt.ts';
import type { Endpoint } from './secret.ts';

export interface Call extends Endpoint {
  /** JSON to post, or null for a GET. */
  readonly body: string | null;
  readonly headers: Readonly<Record<string, string>>;
  readonly ca: string | null;
  readonly limitMs: number;
}

const answerBytesMax = 8192;
/** A receiver cannot silence a channel for longer than this. */
const retryAfterMsMax = 3_600_000;
/** The statuses with which a receiver refuses the content itself. */
const finalStatuses: readonly number[] = [400, 413, 422];
/**
 * Some receivers also answer 400 to what an administrator can mend: a wrong key, a workflow that is switched off, or
 * plain HTTP at a port for TLS.
 */
const mendable =
  /routing.?key|invalid_token|WorkflowTrigger|to (?:an )?HTTPS (?:port|server)|SSL-enabled/i;

/** Resolves with the status once the receiver has accepted the request, or rejects with a DeliveryError. */
export function call(request: Call): Promise<string> {
  return within(request.limitMs, async (over) => {
    const response = await send(request, over);
    const status = response.statusCode ?? 0;
    if (status >= 200 && status < 300) return `HTTP ${status}`;
    if (status >= 300 && status < 400) throw failure('HF-CHANNEL-010', { status });
    throw refusal(request, response, await beginningOf(response));
  });
}

async function send({ url, body, headers, ca }: Call, signal: AbortSignal) {
  const trust = await trustIn(ca);
  const content =
    body === null
      ? {}
      : { 'Content-Type': 'application/json', 'Content-Length': Buffer.byteLength(body) };
  const login = loginOf(url);
  const bare = new URL(url);
  bare.username = bare.password = '';
  const options = {
    method: body === null ? 'GET' : 'POST',
    headers: { 'User-Agent': 'Holdfast', ...content, ...headers },
    auth: login,
    // A connection that is kept for the next alert would be stale by then.
    agent: false,
    signal,
    ...trust,
  };
  return await new Promise<IncomingMessage>((resolve, reject) => {
    const request = url.protocol === 'http:' ? plainRequest : secureRequest;
    request(bare, options, resolve)
      .on('error', (error) => reject(connectionFailure(codeOf(error))))
      .end(body ?? undefined);
  });
}

/** Unlike the decoder that Node.js would use, `unescape` accepts a password with a bare "%". */
function loginOf({ username, password }: URL): string | null {
  return username === '' && password === '' ? null : unescape(`${username}:${password}`);
}

async function beginningOf(response: IncomingMessage): Promise<string> {
  let bytes = Buffer.alloc(0);
  try {
    for await (const chunk of response) {
      bytes = Buffer.concat([bytes, chunk as Buffer]);
      if (bytes.length >= answerBytesMax) break;
    }
  } catch {
    // The status says enough if the rest is cut off.
  }
  return bytes.toString('utf8', 0, answerBytesMax);
}

function refusal(request: Call, response: IncomingMessage, body: string): DeliveryError {
  const status = response.statusCode ?? 0;
  const words = quote(body.replace(/<[^<>]*>/g, ' '), secretsOf(request));
  const values = { answer: words === '' ? `HTTP ${status}` : `HTTP ${status}: ${words}` };
  if (finalStatuses.includes(status) && !mendable.test(body)) {
    return failure('HF-CHANNEL-008', values, { isFinal: true });
  }
  const retryAfterMs = waitOf(response.headers['retry-after']);
  const isLogin = status === 401 || status === 403;
  return failure(isLogin ? 'HF-CHANNEL-007' : 'HF-CHANNEL-009', values, { retryAfterMs });
}

function secretsOf({ url, key }: Call): string[] {
  const target = url.pathname + url.search;
  const login = Buffer.from(loginOf(url) ?? '').toString('base64');
  const parts = [url.href, target, url.password, ...url.searchParams.values()];
  return [...parts, ...parts.map((part) => unescape(part)), login, key ?? ''].filter(
    (part) => part !== '/',
  );
}

/** Reads Retry-After, which is a number of seconds or a date. */
function waitOf(header = ''): number | null {
  const isSeconds = /^\d+(?:\.\d+)?$/.test(header);
  const ms = isSeconds ? Number(header) * 1000 : Date.parse(header) - Date.now();
  return Number.isNaN(ms) ? null : Math.min(Math.max(0, Math.ceil(ms)), retryAfterMsMax);
}
