/** Compares this server with the snapshot of another one, and stages what would make it equal. */
import { realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { SyncChange } from '../../contract/sync.ts';
import { type ErrorRecord, HoldfastError } from '../../errors.ts';
import { architecture } from '../../system/architecture.ts';
import { leadsTo, orNull } from '../inspection/places.ts';
import { AccountDatabase, type AccountPlan, planAccounts, type Renumbering } from './accounts.ts';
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
import { pack, removePackaged, type Snapshot, unpack } from './snapshot.ts';
import { type Lack, lacksOf } from './software.ts';
import { SyncStore } from './store.ts';
import { describe, Tree } from './tree.ts';

export interface DifferenceOrder extends Omit<RenumberOrder, 'renumberings'> {
  readonly folder: string;
  readonly snapshot: string;
  /** What this server leaves out, in addition to what the other one does. */
  readonly ignored: readonly string[];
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

async function ownSide(source: Snapshot, accounts: AccountDatabase, order: DifferenceOrder) {
  const store = new SyncStore(order.folder);
  const tree = new Tree([...source.ignored, ...order.ignored, ...order.replicas]);
  for (const root of source.roots) tree.read(root);
  const folders = new Tree(order.replicas);
  // This server decides what it never accepts, also where one of its own links leads there.
  const refuses = (path: string): boolean => {
    const { role, kind } = source.files[path] ?? {};
    const rules = role === 'needed' && kind === 'directory' ? folders : tree;
    return rules.excludes(path) || rules.excludes(join(leadsTo(dirname(path)), basename(path)));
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

const packUnlessEmpty = (agreed: Baseline): string | null =>
  Object.keys(agreed).length === 0 ? null : pack(agreed);

export async function findDifference(order: DifferenceOrder): Promise<Difference> {
  const { node, isFirst, purpose } = order;
  const store = new SyncStore(order.folder);
  const source = unpack(order.snapshot) as Snapshot;
  const accounts = new AccountDatabase();
  const target = await ownSide(source, accounts, order);
  const choices = { ...order.choices, ...(isFirst && { overwrite: true }) };
  const { changes, held, equivalent, agreed } = compare(
    source,
    { ...target, architecture, inUse: order.inUse },
    choices,
  );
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
  if (purpose !== 'look') store.remember(now.target);
  if (purpose === 'stage') store.stage(isEmpty ? null : Candidate.parse(candidate));
  const prints = changes.map((one) => [one.path, fingerprintOf(one.after)]);
  const links = Object.keys(target.files).filter(
    (path) =>
      target.files[path]?.kind === 'link' &&
      equivalent.includes(orNull(() => realpathSync(path)) ?? ''),
  );
  const uploads = (purpose === 'stage' ? changes : []).flatMap(({ path, isAdapted, ...one }) =>
    one.after?.kind === 'file' ? { path, checksum: one.after.content, isAdapted } : [],
  );
  return {
    ...{ renumberings, lacks, obstacles },
    id: isEmpty ? null : sha256(JSON.stringify([prints, additions, lacks])),
    changes: [...settled.changes, ...fileChanges(changes, node)],
    held: held.slice(0, listedMax),
    equivalent: [...equivalent, ...links].slice(0, listedMax),
    uploads: [...new Map(uploads.map((one) => [one.checksum, one])).values()],
    agreed: packUnlessEmpty(now.source),
    agreedAfter: packUnlessEmpty(after.source),
  };
}
