/** Describes, on the server whose files count, all that another server needs of a module. */
import { existsSync, statSync } from 'node:fs';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { KeptEqual } from '../contract/observation.ts';
import type { Stock } from '../contract/protection.ts';
import { type AccountKind } from '../system/accounts.ts';
import { architecture } from '../system/architecture.ts';
import { execute } from '../system/spawn.ts';
import { residentsOf } from '../machine/observation/logins.ts';
import { type Account, AccountDatabase, type WantedAccount } from './accounts.ts';
import { allowedBy, type Approval, joined } from './approval.ts';
import type { FoundEntry, HeldFile, Side } from './compare.ts';
import { programOptions } from './programs.ts';
import { select, type SelectionOrder } from './selection.ts';
import { type Software, softwareOf } from './software.ts';
import { SyncStore } from './store.ts';
import { describe, type Naming, Tree } from './tree.ts';
import type { needsOfUnits } from '../machine/unit-files.ts';

type Owners = Readonly<Record<AccountKind, readonly string[]>>;

export interface Scope extends KeptEqual, Pick<SelectionOrder, 'compared' | 'expected'> {
  readonly units: readonly string[];
  /** The users of the application's processes. */
  readonly users: readonly string[];
  /** The replicated directories, and the owners of their files. With null, those are searched. */
  readonly dirs: readonly string[];
  readonly owners: Owners | null;
  readonly stocks: readonly Stock[];
}

export interface Snapshot extends Side {
  readonly roots: readonly string[];
  readonly ignored: readonly string[];
  readonly naming: Naming;
  readonly wanted: readonly WantedAccount[];
  readonly accounts: readonly Account[];
  readonly software: Software;
  /** A server before 0.4.0 sends none. */
  readonly limits?: {
    /** What the servers store, and the same with all that the module's configuration adds. */
    readonly approval: Approval;
    readonly granted: Approval;
    /** These are in `ignored` too, so that an older server leaves them alone. */
    readonly withheld: readonly HeldFile[];
  };
}

/** The agents only pass a long list on, and parsing it would hold up their other work. */
export const pack = (value: unknown): string => gzipSync(JSON.stringify(value)).toString('base64');
export const unpack = (text: string): unknown =>
  JSON.parse(gunzipSync(Buffer.from(text, 'base64')).toString());

/** In a huge directory, the search ends at its limit with the owners that it has found. */
async function ownersIn(dirs: readonly string[]): Promise<Owners> {
  if (dirs.length === 0) return { user: [], group: [] };
  const upperLevels = ['-xdev', '-maxdepth', '4', '-name', '.holdfast*', '-prune', '-o'];
  const args = [...dirs, ...upperLevels, '-printf', '%U %G\\n'];
  const { stdout } = await execute('find', args, { ...programOptions, timeout: 45_000 });
  const numbers = (pattern: RegExp): string[] => [...new Set(stdout.match(pattern))];
  return { user: numbers(/\d+(?= )/g), group: numbers(/\d+(?=\n)/g) };
}

async function wantedAccounts(
  accounts: AccountDatabase,
  scope: Scope,
  units: Awaited<ReturnType<typeof needsOfUnits>>,
  entries: readonly FoundEntry[],
): Promise<WantedAccount[]> {
  const exactness = new Map<Account, boolean>();
  const want = async (kind: AccountKind, keys: readonly (string | number)[], isExact: boolean) => {
    for (const key of new Set(keys)) {
      const one = await accounts.find(kind, key);
      if (one === undefined || one.number === 0) continue;
      exactness.set(one, isExact || exactness.get(one) === true);
      if (kind === 'user') await want('group', [one.gid], isExact);
    }
  };
  const running = [...scope.users, ...units.users].filter((name) => name !== 'root');
  const membersOf = ({ members }: Account) => members.filter((name) => running.includes(name));
  const joined = accounts.known.filter((one) => membersOf(one).length > 0).map(({ name }) => name);
  const owners = scope.owners ?? (await ownersIn(scope.dirs));
  // Numbers matter only to replicated files.
  await want('user', [...running, ...owners.user], scope.dirs.length > 0);
  await want('group', [...units.groups, ...owners.group], scope.dirs.length > 0);
  for (const { name, places } of residentsOf(scope.dirs))
    await want('user', [name], places.some(existsSync));
  await want(
    'user',
    entries.map(({ user }) => user),
    false,
  );
  await want(
    'group',
    [...entries.map(({ group }) => group), ...units.otherGroups, ...joined],
    false,
  );
  return [...exactness].map(([one, isExact]) => ({ ...one, isExact, members: membersOf(one) }));
}

export interface SnapshotOrder {
  readonly folder: string;
  readonly scope: Scope;
  readonly naming: Naming;
  readonly isFirst: boolean;
  readonly widens: boolean;
  /** The paths that an administrator has just named. */
  readonly named: readonly string[];
}

const watchedMax = 2000;

/** Returns the packed snapshot, and the paths in /etc whose changes are worth watching. */
export async function takeSnapshot({ folder, scope, naming, named, ...order }: SnapshotOrder) {
  const store = new SyncStore(folder);
  const accounts = new AccountDatabase();
  const ignored = [...scope.ignored, ...scope.dirs];
  const stored = store.approval();
  const known = joined(stored, { named });
  const selection = await select({ ...scope, ...order, ignored, approval: known });
  const { tree, units, packaged, packages, links, added, withheld, granted } = selection;
  const approval = joined(known, { shown: added });
  // A unit needs its working directory even if each server keeps its own files there.
  const folders = new Tree(scope.dirs);
  const homes = residentsOf(scope.dirs).map(({ home }) => home);
  for (const path of [...units.folders, ...homes]) folders.follow(path, 'needed');
  for (const path of folders.found.keys()) {
    const isFolder = statSync(path, { throwIfNoEntry: false })?.isDirectory();
    if (isFolder && !tree.found.has(path)) tree.found.set(path, 'needed');
  }
  const files = await describe(tree.found, accounts, naming, store.cache);
  const isAllowed = allowedBy(granted);
  const entries = Object.entries(files).flatMap(([path, one]) =>
    one.role === 'needed' || isAllowed(path) ? one : [],
  );
  const snapshot: Snapshot = {
    ...{ files, naming, architecture },
    ignored: [...ignored, ...withheld.map(({ path }) => path)],
    limits: { approval, granted, withheld },
    excluded: [
      ...packaged,
      ...links.flatMap(({ path, cause }) => (cause === 'hardLink' ? path : [])),
    ],
    roots: [...tree.roots],
    baseline: store.baseline(),
    wanted: await wantedAccounts(accounts, scope, units, entries),
    accounts: accounts.known,
    software: await softwareOf([...scope.packages, ...packages], units.locales, scope.stocks),
  };
  // A root may not exist yet, like a unit's first drop-in, and a directory may still be empty.
  const watched = [...new Set([...tree.roots, ...Object.keys(files)])]
    .filter((path) => path.startsWith('/etc/') && files[path]?.role !== 'needed')
    .flatMap((path) => (files[path]?.kind === 'directory' ? [path, `${path}/.`] : path));
  return {
    packed: pack(snapshot),
    watched: watched.slice(0, watchedMax),
    links,
    added,
    withheld,
    stored,
    approval,
  };
}
