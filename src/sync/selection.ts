/** Selects the files of a module, and tells which of them still need an administrator's decision. */
import { lstatSync, statSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { isRootOnly, readRegular } from '../system/safe-path.ts';
import { leftover } from '../machine/inspection/checksums.ts';
import { isDisposable, isWithin, leadsTo, orNull } from '../machine/places.ts';
import { isGivenTo, isMeantFor, isPublic } from '../machine/observation/influence.ts';
import { outermostOf } from '../machine/observation/learned.ts';
import { Packages } from '../machine/observation/packages.ts';
import { isAccessSetting, isCommonFolder, isOfSystem } from '../machine/observation/rules.ts';
import { isSmall, pathsNamedIn } from '../machine/observation/usage.ts';
import { AccountDatabase } from './accounts.ts';
import { allowedBy, type Approval, isRenewable, joined } from './approval.ts';
import type { HeldFile } from './compare.ts';
import { searchedMax, Tree } from './tree.ts';
import { needsOfUnits } from '../machine/unit-files.ts';

export interface SelectionOrder {
  readonly paths: readonly string[];
  /** Those of the paths that the module's configuration lists, by default all. The others were learned. */
  readonly compared?: readonly string[] | undefined;
  /** Further paths that a plan expects the application to read. */
  readonly expected?: readonly string[] | undefined;
  readonly ignored: readonly string[];
  readonly units: readonly string[];
  readonly users?: readonly string[];
  readonly approval: Approval;
  /** True if an administrator sees the new paths, which approves them. */
  readonly widens: boolean;
  /** True if the application's start may not have been observed yet. */
  readonly isFirst?: boolean;
}

/** Takes out of a tree what is as its package has shipped it, apart from the configuration. */
export function removePackaged(tree: Tree, candidates: readonly string[]) {
  const packages = new Packages();
  const outside = candidates.filter(
    (path) => !path.startsWith('/etc/') && tree.found.get(path) !== 'needed',
  );
  const parents = new Set([...tree.found.keys()].map((path) => dirname(path)));
  const packaged: string[] = [];
  const names = new Set<string>();
  for (const [path, [owner, second]] of packages.ownersOf(outside)) {
    const isShipped = packages.exist
      ? owner !== undefined && !packages.isChanged(path, owner)
      : /^\/usr\/(?!local\/)/.test(path);
    if (!isShipped) continue;
    if (parents.has(path)) tree.found.set(path, 'needed');
    else {
      tree.found.delete(path);
      packaged.push(path);
      if (owner !== undefined && second === undefined) names.add(owner);
    }
  }
  return { packaged, names: [...names] };
}

function referencesIn(file: string): string[] {
  if (!orNull(() => lstatSync(file).isFile())) return [];
  const text = orNull(() => readRegular(file, searchedMax).toString()) ?? '';
  const settings = text.includes('\0') ? '' : text.replace(/#.*|^\s*;.*/gm, '');
  const certificates = (settings.match(/(?<![\w./])\/\w[\w./@+-]+/g) ?? []).filter(isRenewable);
  return [...pathsNamedIn(settings), ...certificates.map((path) => resolve(path))]
    .filter((path) => !leftover.test(basename(path)) && !isCommonFolder(path))
    .filter((path) => !isAccessSetting(path) && !isOfSystem(path) && !isDisposable(path))
    .filter((path) => isRootOnly(file) || isMeantFor(file, path));
}

/** Adds what settings and scripts name, so that a plan shows it before the application reads it. */
function followReferences(tree: Tree, searched = new Set<string>()): void {
  const files = [...tree.found.keys()].filter(
    (path) => !searched.has(path) && (path.startsWith('/etc/') || tree.roots.has(path)),
  );
  if (files.length === 0) return;
  for (const file of files) searched.add(file);
  // Debian's web servers read a file in sites-available only through its link in sites-enabled.
  const enabled = files.filter((file) => file.includes('-enabled/')).map(leadsTo);
  const named = files
    .filter(
      (file) => !isAccessSetting(file) && (!file.includes('-available/') || enabled.includes(file)),
    )
    .flatMap(referencesIn);
  const dpkg = new Packages();
  for (const [path, [owner]] of dpkg.ownersOf(named.filter((one) => !tree.excludes(one)))) {
    const stat = orNull(() => statSync(path));
    const isOwn = owner === undefined || path.startsWith('/var/www/');
    if (stat?.isFile())
      tree.follow(path, isOwn || dpkg.isChanged(path, owner) ? undefined : 'needed');
    else if (stat?.isDirectory() && isOwn && isSmall(path)) tree.follow(path);
  }
  followReferences(tree, searched);
}

/** Returns a test for the files that are kept from all of these users. */
async function hiddenFrom(users: readonly string[]) {
  const accounts = new AccountDatabase();
  const found = await Promise.all(users.map((name) => accounts.find('user', name)));
  return (path: string): boolean =>
    orNull(() => lstatSync(path).isFile()) === true &&
    !isPublic(path) &&
    !found.some((one) => isGivenTo(one?.number, path));
}

export async function select(order: SelectionOrder) {
  const { paths, compared = paths, approval } = order;
  const units = await needsOfUnits(order.units);
  const tree = new Tree(order.ignored);
  const given = [...compared, ...approval.named, ...units.files, ...(order.expected ?? [])];
  for (const path of given) tree.follow(path);
  if (order.isFirst) followReferences(tree);
  const declared = new Set(tree.roots);
  // What has been shown stays equal, even if nothing reads it. A link may merely have been on the way.
  const shown = approval.shown.filter((path) => !orNull(() => lstatSync(path).isSymbolicLink()));
  for (const path of [...paths, ...shown]) tree.follow(path);
  const links = tree.barred();
  const { packaged, names: packages } = removePackaged(tree, [...tree.found.keys()]);
  const before = joined(approval, { named: compared, shown: units.overrides });
  const isAllowed = allowedBy(before);
  const open = [...tree.found].flatMap(([path, role]) =>
    role === 'needed' || isAllowed(path) ? [] : path,
  );
  const roots = [...tree.roots].filter((path) => !isAllowed(path) && !packaged.includes(path));
  // One read stands for its whole installation, which may be that of another product.
  const isHidden = await hiddenFrom([...(order.users ?? []), ...units.users]);
  const secrets = open.filter(
    (path) => !paths.includes(path) && !isWithin(path, [...declared]) && isHidden(path),
  );
  const fresh = outermostOf(roots.filter((path) => !isAccessSetting(path))).map(
    (path): HeldFile => ({
      path,
      cause: secrets.some((one) => isWithin(one, [path])) ? 'hasSecrets' : 'unapproved',
    }),
  );
  const added = fresh.flatMap(({ path, cause }) =>
    order.widens && cause === 'unapproved' ? path : [],
  );
  const settings = outermostOf([...roots, ...open].filter(isAccessSetting));
  const withheld = [
    ...settings.map((path): HeldFile => ({ path, cause: 'accessSetting' })),
    ...fresh.filter(({ path }) => !added.includes(path)),
  ];
  return {
    ...{ tree, units, packaged, packages },
    /** The links that have not been followed. */
    links,
    /** The paths that this order approves. */
    added,
    /** These are compared, but not copied. */
    withheld,
    /** The files among them that only an administrator's naming releases. */
    guarded: [...secrets, ...open.filter(isAccessSetting)],
    granted: joined(before, { shown: added }),
  };
}

/** Returns the paths that are copied, and those that are held back, for `holdfast files`. */
export async function outline(order: SelectionOrder) {
  const { tree, withheld, links } = await select(order);
  const roots = outermostOf([...tree.roots].filter((path) => tree.found.has(path)));
  return { roots, withheld, links };
}
