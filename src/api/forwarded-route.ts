/**
 * Finds out what another server will do with a request that is forwarded to it. The rights of the person are checked
 * here, because a server of an older version does not know them.
 */
import { Readable } from 'node:stream';
import { HoldfastError, messageOf } from '../errors.ts';
import { checked } from './validation.ts';
import { maxJsonBytes, type Route } from './route.ts';
import { readBody } from '../client/transport.ts';

/** A route, as far as it matters to the server that forwards a request to it. */
export type InnerRoute = Omit<Route, 'handle'>;

/** A segment that every server reads in the same way, because nothing in it can be decoded. */
const plain = /^[\w.~-]+$/;

/**
 * Returns the route for a path below /api/v1, or null if this version has none, or if the path is written in an
 * unusual way. Such a request is for administrators.
 */
export function innerRoute(
  table: readonly InnerRoute[],
  method: string,
  pathAndQuery: string,
): InnerRoute | null {
  const [path = ''] = pathAndQuery.split('?', 1);
  const segments = path.split('/');
  if (!segments.every((segment) => plain.test(segment))) return null;
  const asked = method === 'HEAD' ? 'GET' : method;
  const found = table.filter((route) => {
    const pattern = route.path.slice(1).split('/');
    const fits = pattern.every((part, index) => part.startsWith(':') || part === segments[index]);
    return route.method === asked && pattern.length === segments.length && fits;
  });
  // Like the router, this prefers a fixed segment to a parameter, from left to right.
  const order = ({ path: one }: InnerRoute): string => one.replace(/:\w+/g, '~');
  return found.toSorted((a, b) => (order(a) < order(b) ? -1 : 1))[0] ?? null;
}

/** Reads the body of a request to a route with `roleFor`. Throws HF-API-001, -004 or -012. */
export async function innerBody(route: InnerRoute, body: Readable | undefined): Promise<unknown> {
  const bytes = await readBody(body ?? Readable.from([]), maxJsonBytes);
  if (bytes === null) throw new HoldfastError('HF-API-004', { limit: maxJsonBytes });
  let value: unknown;
  try {
    value = JSON.parse(bytes.toString('utf8') || '{}');
  } catch (cause) {
    throw new HoldfastError('HF-API-012', { reason: messageOf(cause) }, null, cause);
  }
  return route.body === undefined ? value : checked(route.body, value, 'body');
}
