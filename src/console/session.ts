/**
 * Sessions of the console. A session is a signed cookie and nothing else, so that every server of the cluster
 * accepts it, and a restart ends none. It ends when it expires, and when the person is removed, gets another role
 * or logs out.
 */
import { createHash, createHmac, timingSafeEqual } from 'node:crypto';
import { isLoggedOut } from '../cluster/users/logouts.ts';
import type { ConsoleAccess, SessionId } from '../contract/answers/access.ts';
import { lesser, type Role } from '../contract/role.ts';

const sessionMs = 8 * 3600_000;
const displayMs = 30 * 24 * 3600_000;

/** The content of the cookie. The names are short because each request carries it. */
interface Ticket {
  /** The person's name. */
  readonly n: string;
  /** Their own role, which is not always the role of the session. */
  readonly r: Role;
  /** Their generation, or 0 for people of a provider. */
  readonly g: number;
  /** When the session expires. */
  readonly e: number;
  /** 1 for a wall display. */
  readonly d?: 1;
  /** For people of a provider: its address, and the group that gives them their role. */
  readonly o?: readonly [issuer: string, group: string];
}

export interface Session {
  readonly person: string;
  readonly role: Role;
  readonly expiresWallMs: number;
  readonly hasPassword: boolean;
}

/** Who logs in. */
export type Visitor =
  | { readonly name: string; readonly role: Role; readonly generation: number }
  | {
      readonly name: string;
      readonly role: Role;
      readonly issuer: string;
      readonly group: string;
    };

/** Signs a value for one purpose, so that it cannot be used for another one. */
export function sign(key: string, purpose: string, value: unknown): string {
  const text = Buffer.from(JSON.stringify(value)).toString('base64url');
  return `${text}.${tagOf(key, purpose, text).toString('base64url')}`;
}

/** Returns the value, or null if we did not sign it for this purpose. */
export function opened(key: string, purpose: string, signed: string): unknown {
  const [text = '', tag = '', ...more] = signed.split('.');
  const given = Buffer.from(tag, 'base64url');
  const expected = tagOf(key, purpose, text);
  const isOurs =
    more.length === 0 && given.length === expected.length && timingSafeEqual(given, expected);
  return isOurs ? JSON.parse(Buffer.from(text, 'base64url').toString()) : null;
}

function tagOf(key: string, purpose: string, text: string): Buffer {
  return createHmac('sha256', Buffer.from(key, 'hex')).update(`${purpose}\0${text}`).digest();
}

/**
 * Returns the name of a cookie. It is different for each cluster, because browsers send a cookie to all ports and
 * paths of a host, and several consoles may share one there.
 */
export function cookieName(access: ConsoleAccess, purpose: 'session' | 'oidc'): string {
  const cluster = createHash('sha256').update(`cookie\0${access.sessionKey}`).digest('hex');
  return `__Host-holdfast${purpose === 'session' ? '' : `-${purpose}`}-${cluster.slice(0, 8)}`;
}

/** Returns the value of a cookie in a `Cookie` header, or null. */
export function cookieIn(header: string | undefined, name: string): string | null {
  for (const part of (header ?? '').split(';')) {
    const at = part.indexOf('=');
    if (at > 0 && part.slice(0, at).trim() === name) return part.slice(at + 1).trim();
  }
  return null;
}

/**
 * Returns what a page has to send beside its cookie. Browsers send a cookie to every port and path of a host, and thus
 * to other applications, but only the console's page can read this value.
 */
export function proofOf(access: ConsoleAccess, header: string | undefined): string {
  const value = cookieIn(header, cookieName(access, 'session')) ?? '';
  return tagOf(access.sessionKey, 'proof', value).toString('base64url');
}

/** Returns whether `proof` belongs to the session in a `Cookie` header. */
export function isProven(
  access: ConsoleAccess,
  header: string | undefined,
  proof: unknown,
): boolean {
  const expected = Buffer.from(proofOf(access, header));
  const given = Buffer.from(typeof proof === 'string' ? proof : '');
  return given.length === expected.length && timingSafeEqual(given, expected);
}

/** Returns a `Set-Cookie` header. An empty value removes the cookie. */
export function setCookie(
  name: string,
  value: string,
  maxAgeMs: number,
  sameSite: 'Strict' | 'Lax' = 'Strict',
): string {
  const age = value === '' ? 0 : Math.floor(maxAgeMs / 1000);
  return `${name}=${value}; Path=/; Max-Age=${age}; Secure; HttpOnly; SameSite=${sameSite}`;
}

/** Begins a session, and returns its cookie. */
export function begin(
  access: ConsoleAccess,
  visitor: Visitor,
  isDisplay: boolean,
  nowMs = Date.now(),
): { readonly cookie: string; readonly session: Session } {
  const lifeMs = isDisplay ? displayMs : sessionMs;
  const ticket: Ticket = {
    n: visitor.name,
    r: visitor.role,
    g: 'issuer' in visitor ? 0 : visitor.generation,
    e: nowMs + lifeMs,
    ...(isDisplay ? { d: 1 } : {}),
    ...('issuer' in visitor ? { o: [visitor.issuer, visitor.group] } : {}),
  };
  const value = sign(access.sessionKey, 'session', ticket);
  const cookie = setCookie(cookieName(access, 'session'), value, lifeMs);
  return { cookie, session: sessionOf(access, ticket) };
}

/** Returns the session to which the `Cookie` header of a request belongs, or null if it has ended. */
export function sessionIn(
  access: ConsoleAccess,
  header: string | undefined,
  nowMs = Date.now(),
): Session | null {
  const ticket = ticketIn(access, header, nowMs);
  return ticket !== null && isWelcome(access, ticket) ? sessionOf(access, ticket) : null;
}

/** Returns the session that a logout with this `Cookie` header ends, or null if there is none. */
export function sessionIdIn(access: ConsoleAccess, header: string | undefined): SessionId | null {
  const ticket = ticketIn(access, header, Date.now());
  return ticket !== null && isWelcome(access, ticket) ? idOf(ticket) : null;
}

function idOf({ n, d, e }: Ticket): SessionId {
  return { person: n, isDisplay: d === 1, expiresWallMs: e };
}

function ticketIn(access: ConsoleAccess, header: string | undefined, nowMs: number): Ticket | null {
  const value = cookieIn(header, cookieName(access, 'session'));
  if (value === null) return null;
  const ticket = opened(access.sessionKey, 'session', value) as Ticket | null;
  return ticket !== null && ticket.e > nowMs ? ticket : null;
}

/** Returns whether the person may still use the console, with the same role as when they logged in. */
function isWelcome(access: ConsoleAccess, ticket: Ticket): boolean {
  if (isLoggedOut(access.logouts ?? [], idOf(ticket))) return false;
  if (ticket.o !== undefined) {
    const [issuer, group] = ticket.o;
    const { oidc } = access;
    if (oidc === null || oidc.issuer !== issuer) return false;
    return Object.hasOwn(oidc.roles, group) && oidc.roles[group] === ticket.r;
  }
  const person = access.people.find(({ name }) => name === ticket.n);
  return person !== undefined && person.role === ticket.r && person.generation === ticket.g;
}

function sessionOf(access: ConsoleAccess, ticket: Ticket): Session {
  const own = ticket.d === 1 ? 'monitor' : ticket.r;
  return {
    person: ticket.n,
    role: lesser(own, access.maxRole),
    expiresWallMs: ticket.e,
    hasPassword: ticket.d !== 1 && ticket.o === undefined,
  };
}
