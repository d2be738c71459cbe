/** Where a request comes from: its address, also behind a reverse proxy, and whether a page of ours has sent it. */
import type { IncomingMessage } from 'node:http';
import { BlockList, isIP } from 'node:net';
import type { ConsoleAccess } from '../contract/answers/access.ts';
import { HoldfastError } from '../errors.ts';
import { plainAddress as plain } from '../system/plain-address.ts';

/** @deprecated It is now in `system/plain-address.ts`. */
export const plainAddress = plain;

/** Returns the address of the browser. `X-Forwarded-For` counts only if a trusted proxy has sent it. */
export function addressOf(request: IncomingMessage, trustProxy: readonly string[]): string {
  const direct = plain(request.socket.remoteAddress ?? '');
  if (trustProxy.length === 0) return direct;
  const proxies = new BlockList();
  for (const proxy of trustProxy) proxies.addAddress(proxy, familyOf(proxy));
  const header = request.headers['x-forwarded-for'];
  const named = (typeof header === 'string' ? header : '').split(',').map((part) => plain(part));
  // Each proxy appends the address that it sees, so only the entries behind the last stranger are reliable.
  let from = direct;
  while (isIP(from) !== 0 && proxies.check(from, familyOf(from))) {
    const before = named.pop() ?? '';
    if (isIP(before) === 0) break;
    from = before;
  }
  return from;
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIP(address) === 6 ? 'ipv6' : 'ipv4';
}

/** Returns the URL at which the browser sees the console, without a slash at its end. */
export function baseUrl(request: IncomingMessage, access: ConsoleAccess): string {
  return access.publicUrl ?? `https://${request.headers.host ?? ''}`;
}

/**
 * Throws HF-LOGIN-006 if a request that changes something was not sent by a page of the console. Another site can
 * make a browser send requests, but not with these headers.
 */
export function checkOrigin(request: IncomingMessage, access: ConsoleAccess): void {
  if (request.method === 'GET' || request.method === 'HEAD') return;
  const site = request.headers['sec-fetch-site'];
  const { origin } = request.headers;
  const base = baseUrl(request, access);
  // Browsers from before 2023 do not send Sec-Fetch-Site.
  const isOwn =
    site === undefined
      ? origin !== undefined && URL.canParse(base) && origin === new URL(base).origin
      : site === 'same-origin';
  if (!isOwn) throw new HoldfastError('HF-LOGIN-006');
}
