/**
 * The audit: who has logged in, which orders this server received through the API, and what became of them. It is a
 * journal of its own, so that a restless checker cannot displace it, and it also goes to the system's journal.
 */
import type { FastifyRequest } from 'fastify';
import { HoldfastError, messageOf } from '../errors.ts';
import type { AuditTrail } from '../agent/journal/audit-trail.ts';
import type { Journal } from '../agent/journal/journal.ts';
import { inOrderOf } from '../agent/journal/order-context.ts';
import type { AuditRecord, LoginReport } from '../contract/answers/audit.ts';
import { plainAddress } from '../system/plain-address.ts';
import type { Admittance, Need, Place } from './caller.ts';
import type { Caller, Route, RouteAnswer, RouteContext, RouteRequest } from './route.ts';

const maxDetailsChars = 1500;
const maxTextChars = 500;
/** Among the records that can be queried, the failures of one role may take this many places. */
const maxFailures = 512;
const queriedRecords = 4096;
/** An order that takes longer is announced, because the server may not live to record its end. */
const announceMs = 1000;

type Audit = Pick<RouteContext, 'audit' | 'trail'>;

/** An order, as far as the audit shows it. */
export interface AuditEntry {
  readonly method: string;
  /** Path below /api/v1, with :name for parameters and * for the rest. */
  readonly path: string;
  readonly params: Readonly<Record<string, string>>;
  readonly caller: Caller;
  readonly details?: Readonly<Record<string, unknown>>;
}

function describe(entry: AuditEntry) {
  const { method, params, caller, details: all = {} } = entry;
  const path = entry.path.replace(/:(\w+)|\*/g, (_, name: string = '*') =>
    (params[name] ?? '').split('/').map(encodeURIComponent).join('/'),
  );
  // The journal would leave out the name, too, if the whole record were too large.
  const details = JSON.stringify(all).length > maxDetailsChars ? { left_out: 'too large' } : all;
  const { person: by, role, via } = caller;
  const module = /^\/(?:nodes\/[^/]+\/)?modules\/([^/]{1,100})/.exec(path)?.[1] ?? null;
  const order = `${method} ${path}`.slice(0, maxTextChars);
  return { from: plainAddress(caller.from), via, by, role, module, order, details };
}

type Described = ReturnType<typeof describe>;

/** An error's sentence may quote a secret, and more people read the system's journal, so it gets only the code. */
function fieldsOf(order: Described, result: 'begun' | 'ok' | 'failed', code?: string) {
  const details = Object.keys(order.details).length === 0 ? null : JSON.stringify(order.details);
  return { event: 'order', result, code, ...order, details };
}

function store(audit: Journal, described: Described, error: AuditRecord['error']): void {
  const { module, order: text, ...data } = described;
  if (error !== null && !hasRoomForFailure(audit, data.role)) return;
  audit.append({ kind: 'command', module, text, data: { ...data, error } });
}

/** Beyond their share, failures are stored only one for each success, so that no flood displaces the other records. */
function hasRoomForFailure(audit: Journal, role: Caller['role']): boolean {
  if (role === 'admin') return true;
  const records = audit.query({ after: 0, limit: queriedRecords, module: null });
  const failures = records.filter(({ data }) => data['error'] !== null && data['role'] === role);
  return failures.length < maxFailures || records.at(-1)?.data['error'] === null;
}

/** Adds an order. `cause` is why it was refused or has failed, or null. */
export function writeAudit(
  audit: Journal,
  entry: AuditEntry,
  cause: unknown,
  trail?: AuditTrail,
): void {
  const order = describe(entry);
  if (cause === null) {
    trail?.write('notice', fieldsOf(order, 'ok'));
    return store(audit, order, null);
  }
  const code = cause instanceof HoldfastError ? cause.code : 'HF-API-005';
  const { by, from, role } = order;
  const fields = fieldsOf(order, 'failed', code);
  if (role === 'admin') trail?.write('warning', fields);
  else trail?.writeLimited({ by, from, code }, fields);
  // What strangers and readers try is only in the system's journal.
  if (role === null || code === 'HF-API-040') return;
  store(audit, order, { code, message: messageOf(cause).slice(0, maxTextChars) });
}

/** Adds a login or a logout. The console's process has already limited the failures. */
export function auditLogin({ audit, trail }: Audit, report: LoginReport): void {
  const { event, method, by, from, count, role = null, error = null } = report;
  const result = error === null ? 'ok' : 'failed';
  const fields = { event, result, code: error?.code, count, from, by, role, method };
  trail?.write(error === null ? 'notice' : 'warning', fields);
  const order = `${event === 'login' ? 'POST' : 'DELETE'} /console/session`;
  const details = method === undefined ? {} : { method };
  store(audit, { from, via: 'console', by, role, module: null, order, details }, error);
}

/** Returns a function that admits the requests of one place, and records the orders that it refuses. */
export function auditedAdmit(
  admittance: Admittance,
  { audit, trail, place }: Audit & { readonly place: Place },
) {
  return (request: FastifyRequest, need: Need): Caller => {
    const https = plainAddress(request.raw.socket.remoteAddress ?? '');
    const via = { root: 'local', console: 'console', https }[place];
    try {
      return { ...admittance.admit(request, need), via };
    } catch (cause) {
      const { method, routeOptions, params } = request;
      const caller = { ...admittance.caller(request), via };
      const path = routeOptions.url?.replace('/api/v1', '') ?? '';
      const order = { method, path, params: params as Record<string, string>, caller };
      if (isChange(method)) writeAudit(audit, order, cause, trail);
      throw cause;
    }
  };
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
  trail?: AuditTrail,
): Promise<RouteAnswer> {
  const { caller, body, params } = request;
  if (!isAudited(route, caller)) return route.handle(request);
  const given = Object.entries((body ?? {}) as Readonly<Record<string, unknown>>);
  const details = Object.fromEntries(given.filter(([name]) => route.shown?.includes(name)));
  const entry = { method: route.method, path: route.path, params, caller, details };
  const announce = () => trail?.write('notice', fieldsOf(describe(entry), 'begun'));
  const slow = caller.role === null ? undefined : setTimeout(announce, announceMs);
  try {
    const answer = await inOrderOf(caller, () => route.handle(request));
    writeAudit(audit, entry, null, trail);
    return answer;
  } catch (cause) {
    writeAudit(audit, entry, cause, trail);
    throw cause;
  } finally {
    clearTimeout(slow);
  }
}
