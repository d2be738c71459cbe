/**
 * What the servers of a cluster remember about their console, and how two copies of it are merged. Each server
 * has a copy and changes it without asking the others. The order in which copies meet makes no difference,
 * because `merge` is commutative, associative and idempotent:
 *
 * - A value with a greater version replaces one with a lower version. Equal versions come from two sides of a cut
 *   network, and then the order of their texts decides.
 * - The role, the password and the sessions of a person have separate versions, so a change of one never undoes a
 *   change of another.
 * - A removed person stays removed, whatever happened to them elsewhere. Only an invitation that was issued after
 *   the removal brings them back, and that begins another `life`.
 * - An invitation that was used on any server is used.
 * - The certificate of a reader that was withdrawn on any server is withdrawn.
 * - A session that was ended on any server has ended.
 */
import type { Logouts, OidcAccess } from '../../contract/answers/access.ts';
import type { KeyPair } from '../certificates/pki.ts';
import type { Role } from '../../contract/role.ts';
import { mergeExpiries } from './logouts.ts';

export interface Versioned<T> {
  readonly version: number;
  readonly value: T;
}

/** The rights, the password and the sessions of a person. */
export interface Account {
  /** The name as it was written in the last invitation. */
  readonly rights: Versioned<{ readonly name: string; readonly role: Role }>;
  /** The salted hash of the password; null until the person has chosen one. */
  readonly password: Versioned<string | null>;
  /** A random number, which is replaced to end all sessions. */
  readonly sessions: Versioned<number>;
}

/** A person who may use the console, or was removed. */
export interface PersonEntry {
  /** The name in a form that is the same for all spellings of it; see names.ts. */
  readonly key: string;
  /** 1, and one more for each time that the person was invited after a removal. */
  readonly life: number;
  /** Null if the person has been removed. */
  readonly account: Account | null;
}

/** An invitation, as the servers remember it. */
export interface InvitationEntry {
  /** SHA-256 of the secret in the link, as hex. */
  readonly key: string;
  readonly person: string;
  /** The person's `life` at the time of the invitation. */
  readonly life: number;
  readonly expiresWallMs: number;
  /** True if somebody has accepted the invitation, or a later one has replaced it. */
  readonly isUsed: boolean;
}

/** A certificate that may only read; see ../certificates/readers.ts. */
export interface ReaderEntry {
  /** SHA-256 of the certificate, as hex. */
  readonly key: string;
  readonly name: string;
  readonly issuedWallMs: number;
  readonly isWithdrawn: boolean;
}

export interface LogoutEntry extends Logouts {
  /** The version of the account's `sessions` at the last logout, or 0 for people of a provider. */
  readonly version: number;
}

/** The lists are sorted by key. */
export interface ConsoleState {
  readonly people: readonly PersonEntry[];
  readonly invitations: readonly InvitationEntry[];
  readonly certificate: Versioned<KeyPair | null>;
  readonly oidc: Versioned<OidcAccess | null>;
  readonly readers: readonly ReaderEntry[];
  /** Missing in what older versions send and store. */
  readonly logouts?: readonly LogoutEntry[] | undefined;
}

export const emptyState: ConsoleState = {
  people: [],
  invitations: [],
  certificate: { version: 0, value: null },
  oidc: { version: 0, value: null },
  readers: [],
  logouts: [],
};

export function merge(a: ConsoleState, b: ConsoleState): ConsoleState {
  return {
    people: mergeLists(a.people, b.people, mergePeople),
    invitations: mergeLists(a.invitations, b.invitations, mergeInvitations),
    certificate: newest(a.certificate, b.certificate),
    oidc: newest(a.oidc, b.oidc),
    readers: mergeLists(a.readers, b.readers, mergeReaders),
    logouts: mergeLists(a.logouts ?? [], b.logouts ?? [], mergeLogouts),
  };
}

/** Returns the JSON of a value with sorted names, which is the same on all servers. */
export function textOf(value: unknown): string {
  return JSON.stringify(value, (_name, part: unknown) =>
    part === null || typeof part !== 'object' || Array.isArray(part)
      ? part
      : Object.fromEntries(Object.entries(part).toSorted(([a], [b]) => order(a, b))),
  );
}

/** Compares texts by their code units. Unlike localeCompare, it gives the same result everywhere. */
function order(a: string, b: string): number {
  return a === b ? 0 : a < b ? -1 : 1;
}

function newest<T>(a: Versioned<T>, b: Versioned<T>): Versioned<T> {
  if (a.version !== b.version) return a.version > b.version ? a : b;
  return order(textOf(a.value), textOf(b.value)) >= 0 ? a : b;
}

function mergePeople(a: PersonEntry, b: PersonEntry): PersonEntry {
  if (a.life !== b.life) return a.life > b.life ? a : b;
  if (a.account === null || b.account === null) return { ...a, account: null };
  return {
    ...a,
    account: {
      rights: newest(a.account.rights, b.account.rights),
      password: newest(a.account.password, b.account.password),
      sessions: newest(a.account.sessions, b.account.sessions),
    },
  };
}

function mergeInvitations(a: InvitationEntry, b: InvitationEntry): InvitationEntry {
  return newest({ version: Number(a.isUsed), value: a }, { version: Number(b.isUsed), value: b })
    .value;
}

function mergeReaders(a: ReaderEntry, b: ReaderEntry): ReaderEntry {
  const versioned = (value: ReaderEntry) => ({ version: Number(value.isWithdrawn), value });
  return newest(versioned(a), versioned(b)).value;
}

function mergeLogouts(a: LogoutEntry, b: LogoutEntry): LogoutEntry {
  return { key: a.key, expiries: mergeExpiries(a, b), version: Math.max(a.version, b.version) };
}

function mergeLists<T extends { readonly key: string }>(
  a: readonly T[],
  b: readonly T[],
  mergeTwo: (a: T, b: T) => T,
): readonly T[] {
  const merged = new Map(a.map((entry) => [entry.key, entry]));
  for (const entry of b) {
    const own = merged.get(entry.key);
    merged.set(entry.key, own === undefined ? entry : mergeTwo(own, entry));
  }
  return [...merged.values()].toSorted((one, other) => order(one.key, other.key));
}
