/**
 * The audit: which orders this server received through the API, from whom, and what became of them. It is a journal
 * of its own, so that a restless checker cannot displace it.
 */
import { HoldfastError, messageOf } from '../errors.ts';
import type { Journal } from '../agent/history/journal.ts';
import { inOrderOf } from '../agent/history/order-context.ts';
import type { AuditRecord } from '../contract/answers/audit.ts';
import type { Caller, Route, RouteAnswer, RouteRequest } from './route.ts';

const maxDetailsChars = 1500;
const maxTextChars = 500;

/** An order, as far as the audit shows it. */
export interface AuditEntry {
  readonly method: string;
  /** Path below /api/v1, with :name for parameters and * for the rest. */
  readonly path: string;
  readonly params: Readonly<Record<string, string>>;
  readonly caller: Caller;
  readonly details?: Readonly<Record<string, unknown>>;
}

/** Adds an order. `cause` is why it was refused or has failed, or null. */
export function writeAudit(audit: Journal, entry: AuditEntry, cause: unknown): void {
  const { method, params, caller, details: all = {} } = entry;
  const path = entry.path.replace(/:(\w+)|\*/g, (_, name: string = '*') =>
    (params[name] ?? '').split('/').map(encodeURIComponent).join('/'),
  );
  // The journal would leave out the name, too, if the whole record were too large.
  const details = JSON.stringify(all).length > maxDetailsChars ? { left_out: 'too large' } : all;
  const message = messageOf(cause).slice(0, maxTextChars);
  const code = cause instanceof HoldfastError ? cause.code : 'HF-API-005';
  const { person: by, from } = caller;
  audit.append({
    kind: 'command',
    module: /^\/(?:nodes\/[^/]+\/)?modules\/([^/]+)/.exec(path)?.[1] ?? null,
    text: `${method} ${path}`,
    data: { by, from, details, error: cause === null ? null : { code, message } },
  });
}

/** Returns the newest orders with a number above `after`, oldest first. */
export function readAudit(audit: Journal, after: number, limit: number): readonly AuditRecord[] {
  return audit
    .query({ after, limit, module: null })
    .map(({ seq, wallMs, node, module, text, data }) => {
      const { by, from, details, error } = data as Partial<AuditRecord>;
      return {
        seq,
        wallMs,
        node,
        module,
        order: text,
        details: details ?? {},
        by: by ?? '',
        from: from ?? '',
        error: error ?? null,
      };
    });
}

/** Returns whether requests with this method are orders. */
export function isChange(method: string): boolean {
  return method !== 'GET' && method !== 'HEAD';
}

/** Returns whether the audit lists what this caller asks of a route. */
export function isAudited({ method, audit }: Route, caller: Caller): boolean {
  if (!isChange(method) || audit === 'never') return false;
  return audit !== 'console' || caller.from !== '';
}

/** Carries out a request. Its records name the caller, and the audit lists it if it is an order. */
export async function carryOut(
  route: Route,
  request: RouteRequest,
  audit: Journal,
): Promise<RouteAnswer> {
  const { caller, body, params } = request;
  if (!isAudited(route, caller)) return route.handle(request);
  const given = Object.entries((body ?? {}) as Readonly<Record<string, unknown>>);
  const details = Object.fromEntries(given.filter(([name]) => route.shown?.includes(name)));
  const entry = { method: route.method, path: route.path, params, caller, details };
  try {
    const answer = await inOrderOf(caller, () => route.handle(request));
    writeAudit(audit, entry, null);
    return answer;
  } catch (cause) {
    // Strangers may fail as often as they like, and must not displace the orders of operators.
    if (caller.role !== null) writeAudit(audit, entry, cause);
    throw cause;
  }
}
