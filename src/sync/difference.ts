/** Compares this server with the snapshot of another one, and stages what would make it equal. */
import { realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { SyncChange } from '../contract/sync.ts';
import { type ErrorRecord, HoldfastError } from '../errors.ts';
import { architecture } from '../system/architecture.ts';
import { isWithin, leadsTo, orNull } from '../machine/places.ts';
import { isAccessSetting } from '../machine/observation/rules.ts';
import { AccountDatabase, type AccountPlan, planAccounts, type Renumbering } from './accounts.ts';
import { allowedBy, type Approval, joined } from './approval.ts';
import { Candidate } from './candidate.ts';
import {
  agreements,
  type Baseline,
  type Choices,
  compare,
  type FileChange,
  type HeldFile,
  type Side,
} from './compare.ts';
import { fingerprintOf, sha256 } from './entry.ts';
import { checkRenumbering, type RenumberOrder } from './renumber.ts';
import { removePackaged } from './selection.ts';
import { pack, type Snapshot, unpack } from './snapshot.ts';
import { type Lack, lacksOf } from './software.ts';
import { SyncStore } from './store.ts';
import { describe, Tree } from './tree.ts';

export interface DifferenceOrder extends Omit<RenumberOrder, 'renumberings'> {
  readonly folder: string;
  readonly snapshot: string;
  /** What this server leaves out, in addition to what the other one does. */
  readonly ignored: readonly string[];
  /** What this server's configuration of the module allows to be copied. */
  readonly configured?: Approval;
  readonly inUse?: Side['inUse'];
  readonly choices: Choices;
  readonly isFirst: boolean;
  /** `look` stores nothing, `remember` notes what is equal, and `stage` also prepares the change. */
  readonly purpose: 'look' | 'remember' | 'stage';
}

export interface Difference {
  /** Identifies the change of files and the new accounts; null if there are none. */
  readonly id: string | null;
  readonly changes: readonly SyncChange[];
  readonly held: readonly HeldFile[];
  /** Files that differ only because each names its own server, and the links to them. */
  readonly equivalent: readonly string[];
  /** The files that differ within the paths that await approval, and the links to them. */
  readonly unapproved?: readonly string[];
  /** All that this server knows to be approved. */
  readonly approval?: Approval;
  readonly renumberings: readonly Renumbering[];
  readonly lacks: readonly Lack[];
  /** Nothing can be changed unless this is empty. */
  readonly obstacles: readonly ErrorRecord[];
  /** The files that the staged change needs. */
  readonly uploads: readonly { path: string; checksum: string; isAdapted: boolean }[];
  /** Packed additions to the other server's baseline, for now and for after the change. */
  readonly agreed: string | null;
  readonly agreedAfter: string | null;
}

const listedMax = 1000;

function fileText({ path, before, after, isAdapted }: FileChange, node: string): string {
  if (after === null) return `remove ${path}`;
  if (after.kind === 'link') return `link ${path} to ${after.content}`;
  if (before?.kind === after.kind && before.content === after.content)
    return `give ${path} the owner ${after.user}:${after.group} and the mode ${after.mode.toString(8)}`;
  const how = isAdapted ? `, with the name and addresses of ${node}` : '';
  return `${before === null ? 'create' : 'replace'} ${path}${how}`;
}

function fileChanges(changes: readonly FileChange[], node: string): SyncChange[] {
  const rest = changes.length - listedMax;
  return [
    ...changes.slice(0, listedMax).map((one) => ({ subject: one.path, text: fileText(one, node) })),
    ...(rest > 0 ? [{ subject: '', text: `change ${rest} more files` }] : []),
  ].map((one) => ({ kind: 'file', ...one }));
}

function accountChanges({ renumberings, additions }: AccountPlan, units: readonly string[]) {
  const line = (subject: string, text: string): SyncChange => ({ kind: 'account', subject, text });
  return [
    ...renumberings.map(({ kind, name, from, to }) =>
      line(name, `renumber the ${kind} ${name} and its files from ${from} to ${to}`),
    ),
    ...units.map((unit) => line(unit, `restart ${unit}, which runs with such a number`)),
    ...additions.groups.map(({ name }) => line(name, `create the group ${name}`)),
    ...additions.users.map(({ name }) => line(name, `create the user ${name}`)),
    ...additions.memberships.map(({ user, group }) =>
      line(user, `add ${user} to the group ${group}`),
    ),
  ];
}

async function settleAccounts(source: Snapshot, accounts: AccountDatabase, order: DifferenceOrder) {
  const { node } = order;
  for (const { kind, name, number } of source.wanted) {
    if ((await accounts.find(kind, name))?.number !== number) await accounts.find(kind, number);
  }
  const plan = planAccounts(source.wanted, source.accounts, accounts.known);
  const { renumberings, refusals } = plan;
  const errors: HoldfastError[] = refusals.map(
    ({ kind, name, reason }) => new HoldfastError('HF-SYNC-008', { kind, name, reason, node }),
  );
  let units: string[] = [];
  try {
    if (renumberings.length > 0) units = await checkRenumbering({ ...order, renumberings });
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    errors.push(error as HoldfastError);
  }
  const obstacles = errors.map((one) => one.toRecord());
  return { ...plan, obstacles, changes: accountChanges(plan, units) };
}

const placeOf = (path: string): string => join(leadsTo(dirname(path)), basename(path));

async function ownSide(source: Snapshot, accounts: AccountDatabase, order: DifferenceOrder) {
  const store = new SyncStore(order.folder);
  const withheld = new Set(source.limits?.withheld.map(({ path }) => path));
  const ignored = source.ignored.filter((path) => !withheld.has(path));
  const tree = new Tree([...ignored, ...order.ignored, ...order.replicas]);
  for (const root of source.roots) tree.read(root);
  const folders = new Tree(order.replicas);
  // This server decides what it never accepts, also where one of its own links leads there.
  const refuses = (path: string): boolean => {
    const { role, kind } = source.files[path] ?? {};
    const rules = role === 'needed' && kind === 'directory' ? folders : tree;
    return rules.excludes(path) || rules.excludes(placeOf(path));
  };
  for (const path of Object.keys(source.files))
    if (!tree.found.has(path) && !refuses(path)) tree.found.set(path, 'needed');
  for (const path of source.excluded) tree.found.delete(path);
  const additional = [...tree.found.keys()].filter((path) => source.files[path] === undefined);
  const { packaged } = removePackaged(tree, additional);
  const refused = [...Object.keys(source.files), ...additional].filter(refuses);
  const naming = { own: source.naming.other, other: source.naming.own };
  const files = await describe(tree.found, accounts, naming, store.cache);
  return { files, excluded: [...packaged, ...refused], baseline: store.baseline() } satisfies Side;
}

/** Decides what this server accepts, also from an older one that sends whatever it has found. */
function admission({ limits, roots, files }: Snapshot, stored: Approval, order: DifferenceOrder) {
  // Only an administrator's command prepares a new server.
  const approval = joined(stored, limits?.approval ?? { inherited: order.isFirst ? roots : [] });
  const allows = allowedBy(joined(approval, limits?.granted, order.configured));
  const isAllowed = (path: string): boolean => {
    const place = placeOf(path);
    // What merely has to exist replaces nothing.
    const { role, kind, user } = files[path] ?? {};
    const isNeeded = role === 'needed';
    if (isNeeded && kind === 'directory') return true;
    if (isAccessSetting(place) && !allows(place)) return false;
    return allows(path) || (isNeeded && (order.isFirst || (kind === 'link' && user === 'root')));
  };
  return { approval, isAllowed };
}

/** Returns one entry for each path that awaits a decision. An older server knows no such cause. */
function awaited({ limits }: Snapshot, files: readonly string[]): HeldFile[] {
  if (limits === undefined) return [];
  const entryOf = (file: string): HeldFile =>
    limits.withheld.find(({ path }) => isWithin(file, [path])) ?? {
      path: placeOf(file),
      cause: isAccessSetting(placeOf(file)) ? 'accessSetting' : 'unapproved',
    };
  return [...new Set(files.map(entryOf))];
}

const packUnlessEmpty = (agreed: Baseline): string | null =>
  Object.keys(agreed).length === 0 ? null : pack(agreed);

export async function findDifference(order: DifferenceOrder): Promise<Difference> {
  const { node, isFirst, purpose } = order;
  const store = new SyncStore(order.folder);
  const source = unpack(order.snapshot) as Snapshot;
  const accounts = new AccountDatabase();
  const target = await ownSide(source, accounts, order);
  const choices = { ...order.choices, ...(isFirst && { overwrite: true }) };
  const { approval, isAllowed } = admission(source, store.approval(), order);
  const { changes, held, equivalent, agreed } = compare(
    source,
    { ...target, architecture, inUse: order.inUse },
    choices,
    isAllowed,
  );
  const unapproved = held.flatMap(({ path, cause }) => (cause === 'unapproved' ? path : []));
  const others = held.filter(({ cause }) => cause !== 'unapproved');
  const { additions, renumberings, obstacles, ...settled } = await settleAccounts(
    source,
    accounts,
    order,
  );
  const lacks = await lacksOf(source.software);
  const [now, after] = [
    agreements(source, target, agreed, []),
    agreements(source, target, [], changes),
  ];
  const isEmpty = [changes, ...Object.values(additions)].every(({ length }) => length === 0);
  const candidate = { version: 1, isFirst, additions, changes, baseline: after.target };
  if (purpose !== 'look') store.remember(now.target, approval);
  if (purpose === 'stage') store.stage(isEmpty ? null : Candidate.parse(candidate));
  const prints = changes.map((one) => [one.path, fingerprintOf(one.after)]);
  const links = Object.keys(target.files).filter((path) => target.files[path]?.kind === 'link');
  const withLinks = (paths: readonly string[]): string[] =>
    [
      ...paths,
      ...links.filter((link) => paths.includes(orNull(() => realpathSync(link)) ?? '')),
    ].slice(0, listedMax);
  const uploads = (purpose === 'stage' ? changes : []).flatMap(({ path, isAdapted, ...one }) =>
    one.after?.kind === 'file' ? { path, checksum: one.after.content, isAdapted } : [],
  );
  return {
    ...{ renumberings, lacks, obstacles, approval },
    id: isEmpty ? null : sha256(JSON.stringify([prints, additions, lacks])),
    changes: [...settled.changes, ...fileChanges(changes, node)],
    held: [...others, ...awaited(source, unapproved)].slice(0, listedMax),
    equivalent: withLinks(equivalent),
    unapproved: withLinks(unapproved),
    uploads: [...new Map(uploads.map((one) => [one.checksum, one])).values()],
    agreed: packUnlessEmpty(now.source),
    agreedAfter: packUnlessEmpty(after.source),
  };
}
