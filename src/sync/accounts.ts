/** Reads users and groups, works out how two servers get the same ones, and creates them. */
import { readFileSync } from 'node:fs';
import * as z from 'zod';
import { HoldfastError } from '../errors.ts';
import {
  type AccountEntry,
  type AccountKind,
  databases,
  lookUpAccounts,
  parseAccounts,
} from '../system/accounts.ts';
import { change, queryOptions } from './programs.ts';

export const accountKinds = ['group', 'user'] as const;

export interface Account extends AccountEntry {
  readonly kind: AccountKind;
  /** False if it comes from a directory service, where `sync` changes nothing. */
  readonly isLocal: boolean;
}

/** An account that the other server needs. An exact one owns replicated files. */
export interface WantedAccount extends Account {
  readonly isExact: boolean;
}

const name = z.string().regex(/^[^-:,\s][^:,\n]*$/);
const kind = z.enum(accountKinds);
const positive = z.int().positive();

export const Renumbering = z.object({ kind, name, from: positive, to: positive });
export type Renumbering = z.infer<typeof Renumbering>;

export const Additions = z.object({
  groups: z.array(z.object({ name, number: positive })),
  users: z.array(
    z.object({ name, number: positive, group: name, home: z.string(), shell: z.string() }),
  ),
  memberships: z.array(z.object({ user: name, group: name })),
});
export type Additions = z.infer<typeof Additions>;

/** systemd takes the numbers of DynamicUser= from this range, and corrects owners at each start. */
export const isDynamic = (number: number): boolean => number >= 61_184 && number <= 65_519;

const tagged = (of: AccountKind, entries: readonly AccountEntry[], isLocal: boolean): Account[] =>
  entries.map((entry) => ({ kind: of, ...entry, isLocal }));

/** The accounts of this server. A directory service is asked only for those that are needed. */
export class AccountDatabase {
  readonly known: Account[] = accountKinds.flatMap((of) =>
    // A file that cannot be read must not pass for one without accounts.
    tagged(of, parseAccounts(of, readFileSync(`/etc/${databases[of]}`, 'utf8')), true),
  );
  readonly #asked = new Set<string>();

  /** Finds an account by its name or its number. */
  async find(of: AccountKind, key: string | number): Promise<Account | undefined> {
    const fits = (one: Account): boolean =>
      one.kind === of && (one.name === key || String(one.number) === String(key));
    if (!this.known.some(fits) && !this.#asked.has(`${of} ${key}`)) {
      this.#asked.add(`${of} ${key}`);
      const found = await lookUpAccounts(of, [String(key)], queryOptions);
      this.known.push(...tagged(of, found, false).filter(({ number }) => !isDynamic(number)));
    }
    return this.known.find(fits);
  }

  async nameOf(of: AccountKind, number: number): Promise<string> {
    return (await this.find(of, number))?.name ?? String(number);
  }

  /** Returns the number of the owner of `path`. Throws HF-SYNC-006. */
  async numberOf(of: AccountKind, owner: string, path: string): Promise<number> {
    const number = /^\d+$/.test(owner) ? Number(owner) : (await this.find(of, owner))?.number;
    if (number !== undefined) return number;
    throw new HoldfastError('HF-SYNC-006', { path, reason: `the ${of} ${owner} does not exist` });
  }
}

export interface AccountPlan {
  readonly renumberings: Renumbering[];
  readonly additions: Additions;
  /** The accounts that cannot be settled. */
  readonly refusals: { kind: AccountKind; name: string; reason: string }[];
}

/** Returns a function that hands out numbers which neither server uses. */
function spareNumbers(all: readonly Account[]): (like: Account) => number {
  const taken = new Set(all.map((one) => `${one.kind} ${one.number}`));
  return ({ kind: of, number }) => {
    // Packages count up from 100 and down from 999, so the middle stays free on both servers.
    let spare = number < 1000 ? 500 : 30_000;
    while (taken.has(`${of} ${spare}`)) spare++;
    taken.add(`${of} ${spare}`);
    return spare;
  };
}

/** Plans the changes of the target. Whoever has a wanted number there moves to a spare one. */
export function planAccounts(
  wanted: readonly WantedAccount[],
  source: readonly Account[],
  target: readonly Account[],
): AccountPlan {
  const additions: Additions = { groups: [], users: [], memberships: [] };
  const plan: AccountPlan = { renumberings: [], additions, refusals: [] };
  const spare = spareNumbers([...source, ...target]);
  const isNamesake = (a: Account) => (b: Account) => a.kind === b.kind && a.name === b.name;
  const refuse = (one: Account): unknown =>
    plan.refusals.push({ ...one, reason: 'it is root, or comes from a directory service' });
  const move = (one: Account, to: number): unknown =>
    one.isLocal && one.number !== 0 && to !== 0
      ? plan.renumberings.push({ kind: one.kind, name: one.name, from: one.number, to })
      : refuse(one);
  const exact = wanted.filter(({ isExact }) => isExact);
  for (const one of wanted) {
    const present = target.find(isNamesake(one));
    for (const user of one.members) {
      if (one.isLocal && !present?.members.includes(user))
        additions.memberships.push({ user, group: one.name });
    }
    if (present !== undefined && (present.number === one.number || !one.isExact)) continue;
    const holders = target.filter((to) => to.kind === one.kind && to.number === one.number);
    if (one.isExact && holders.length > 0) {
      const to = spare(one);
      for (const holder of holders) if (!exact.some(isNamesake(holder))) move(holder, to);
    }
    const number = one.isExact || holders.length === 0 ? one.number : spare(one);
    if (present !== undefined) move(present, number);
    else if (!one.isLocal || one.number === 0) refuse(one);
    else if (one.kind === 'group') additions.groups.push({ name: one.name, number });
    else {
      const own = source.find((group) => group.kind === 'group' && group.number === one.gid);
      const { home, shell } = one;
      additions.users.push({ name: one.name, number, home, shell, group: own?.name ?? '65534' });
    }
  }
  return plan;
}

/** Creates what is still missing. The new users have no password, and so cannot log in. */
export async function addAccounts({ groups, users, memberships }: Additions): Promise<void> {
  const accounts = new AccountDatabase();
  for (const group of groups) {
    if (await accounts.find('group', group.name)) continue;
    await change('groupadd', ['--gid', String(group.number), group.name]);
  }
  for (const { number, group, home, shell, ...user } of users) {
    if (await accounts.find('user', user.name)) continue;
    const settings = ['--uid', String(number), '--gid', group, '--home', home, '--shell', shell];
    await change('useradd', ['--system', '--no-create-home', ...settings, user.name]);
  }
  for (const { user, group } of memberships) await change('gpasswd', ['--add', user, group]);
}
