/**
 * What the servers know about the keys of their cluster, and how it changes. Any two states can be merged, so a server
 * that was away learns from whichever member it meets. See docs/decisions/members-are-admitted-by-their-keys.md.
 */
import * as z from 'zod';
import type { KeyState, MemberEntry } from '../../contract/answers/keys.ts';
import { anyKey, type MemberLine } from '../../system/member-list.ts';

export type Member = Pick<MemberEntry, 'kind' | 'name'>;
type Heartbeats = KeyState['heartbeats'];

/** How many retired and replaced keys of a member are remembered. */
const pastMax = 4;

export const hex256 = z.string().regex(/^[0-9a-f]{64}$/);
const count = z.int().min(0);
export const MembersForm = z.object({
  members: z.array(
    z.object({
      kind: z.enum(['server', 'witness']),
      name: z.string().regex(/^[\w.-]{1,63}$/),
      version: count,
      keys: z.array(hex256).max(2),
      former: z.array(hex256).max(pastMax),
      replaced: z.array(hex256.or(z.literal(anyKey))).max(pastMax),
    }),
  ),
  clusterMs: count,
});
export const SecretsForm = z.object({
  secret: z.object({ version: count, value: hex256 }),
  heartbeats: z.object({ step: count, signing: hex256, accepted: hex256.nullable() }),
});
export const StateForm = MembersForm.extend(SecretsForm.shape);

/** Returns the state of a cluster that knows no key yet, and has its first secret. */
export const firstState = (secret: string): KeyState => ({
  members: [],
  clusterMs: 0,
  secret: { version: 0, value: secret },
  heartbeats: { step: 0, signing: secret, accepted: null },
});

export const server = (name: string): Member => ({ kind: 'server', name });
export const witness = (name: string): Member => ({ kind: 'witness', name });
const isSame = (a: Member, b: Member): boolean => a.kind === b.kind && a.name === b.name;

/** Returns the entry of a member. One that is not known has no keys, and a version below all others. */
export function entryOf({ members }: KeyState, { kind, name }: Member): MemberEntry {
  const unknown = { kind, name, version: -1, keys: [], former: [], replaced: [] };
  return members.find((entry) => isSame(entry, unknown)) ?? unknown;
}

function withEntry(state: KeyState, entry: MemberEntry): KeyState {
  const members = [...state.members.filter((other) => !isSame(other, entry)), entry];
  return {
    ...state,
    members: members.sort((a, b) => (a.kind + a.name < b.kind + b.name ? -1 : 1)),
  };
}

const latestVersion = ({ members }: KeyState): number =>
  Math.max(0, ...members.map(({ version }) => version));

/** Records an order, which counts for more than all that are known, whatever the clocks show. */
export function withOrder(state: KeyState, entry: MemberEntry, wallMs: number): KeyState {
  return withEntry(state, { ...entry, version: Math.max(wallMs, latestVersion(state) + 1) });
}

/** Lists the key that a member is found to use, unless one is known. Any order outweighs this. */
export function withFoundKey(state: KeyState, member: Member, key: string): KeyState {
  const entry = entryOf(state, member);
  if (entry.keys.length > 0) return state;
  return withEntry(state, { ...entry, version: entry.version + 1, keys: [key] });
}

/** Returns the entry of a member that stays the same machine, but has other keys. */
export function renewed(entry: MemberEntry, keys: readonly string[]): MemberEntry {
  const former = [...entry.former, ...entry.keys].filter((key) => !keys.includes(key));
  return { ...entry, keys, former: former.slice(-pastMax) };
}

/** Returns the entry of a machine that takes the place of any other with that name. */
export function replacing(entry: MemberEntry, key: string): MemberEntry {
  const replaced = [...entry.replaced, ...entry.keys].filter((one) => one !== key);
  return { ...entry, keys: [key], former: [], replaced: replaced.slice(-pastMax) };
}

export function withSecret(state: KeyState, value: string, wallMs: number): KeyState {
  return { ...state, secret: { version: Math.max(wallMs, state.secret.version + 1), value } };
}

/** Returns the value with the higher rank. All servers break a tie in the same way. */
function later<Value>(a: Value, b: Value, rank: (value: Value) => [number, string]): Value {
  const [[countA, textA], [countB, textB]] = [rank(a), rank(b)];
  return countB > countA || (countB === countA && textB > textA) ? b : a;
}

/** Returns what two servers know together. `clusterMs` belongs to a cluster.xml, and is taken only with the same one. */
export function merged(own: KeyState, other: KeyState, isSameCluster: boolean): KeyState {
  // A tie between two found keys must not displace the one that this server already talks to.
  const news = other.members.filter((entry) => entry.version > entryOf(own, entry).version);
  return {
    members: news.reduce(withEntry, own).members,
    clusterMs: Math.max(own.clusterMs, isSameCluster ? other.clusterMs : 0),
    secret: later(own.secret, other.secret, ({ version, value }) => [version, value]),
    heartbeats: later(own.heartbeats, other.heartbeats, (one) => [
      one.step,
      one.signing + one.accepted,
    ]),
  };
}

/**
 * Returns the next step by which the heartbeats move to a secret, or null if they use only that one: accept it, sign with
 * it, and forget the former one. Servers that are one step apart hear each other, so a step may be taken only when
 * all of them have stored the one before.
 */
export function nextHeartbeats(present: Heartbeats, wanted: string): Heartbeats | null {
  const { signing, accepted } = present;
  const step = present.step + 1;
  if (accepted === null) return signing === wanted ? null : { step, signing, accepted: wanted };
  if (step % 3 === 2) return { step, signing: accepted, accepted: signing };
  return { step, signing, accepted: null };
}

/** Returns a member's lines in the member list. */
export function linesOf(state: KeyState, member: Member): MemberLine[] {
  const { kind, name, keys, former } = entryOf(state, member);
  if (kind === 'witness') return keys.map((key) => ({ kind, name, key }));
  return [
    ...(keys.length === 0 ? [anyKey] : keys).map((key) => ({ kind, name, key })),
    ...former.map((key) => ({ kind: 'former', name, key }) as const),
  ];
}

/** Returns a number that grows with each order about keys, and with each change of cluster.xml. */
export const serialOf = (state: KeyState): number => state.clusterMs + latestVersion(state);
