/**
 * A staged change of this server, which a rehearsal can try first. Its folder holds the list of
 * changes, the new contents under their checksums in `new`, and the former files in `replaced`.
 */
import * as fs from 'node:fs';
import { basename, dirname, join } from 'node:path';
import * as z from 'zod';
import { HoldfastError } from '../errors.ts';
import { errnoOf, makePrivateFolder, syncFolder } from '../system/durable.ts';
import { inParent, isAbsent, withEntry, withOwn } from '../system/safe-path.ts';
import { isWithin } from '../machine/places.ts';
import { AccountDatabase, addAccounts, Additions } from './accounts.ts';
import { Baseline, FileChange } from './compare.ts';
import {
  checksumOfFile,
  chunksOf,
  differInKind,
  type Entry,
  entryAt,
  fingerprintOf,
  plainFile,
  withFile,
} from './entry.ts';

export const Candidate = z.object({
  version: z.literal(1),
  /** True while a server is being prepared, and has not run the module yet. */
  isFirst: z.boolean(),
  additions: Additions,
  changes: z.array(FileChange),
  /** What the changes add to this server's baseline. */
  baseline: Baseline,
});
export type Candidate = z.infer<typeof Candidate>;

export const listIn = (folder: string): string => join(folder, 'changes.json');
export const contentsIn = (folder: string): string => join(folder, 'new');
export const replacedIn = (folder: string): string => join(folder, 'replaced');

export const readCandidate = (folder: string): Candidate =>
  Candidate.parse(JSON.parse(fs.readFileSync(listIn(folder), 'utf8')));

const { O_CREAT, O_DIRECTORY, O_EXCL, O_NOFOLLOW, O_WRONLY } = fs.constants;

/** Puts an entry in place with one rename. Nobody can read it before it has its owner and mode. */
function place(at: string, entry: Entry, [uid, gid]: readonly [number, number], from: string) {
  // Neither a pattern such as *.conf nor a comparison includes this name.
  const temporary = join(dirname(at), '.holdfast-sync~');
  const exchanged = () => new HoldfastError('HF-SYNC-005', { path: fs.realpathSync(dirname(at)) });
  const finish = (fd: number): void => {
    fs.fchownSync(fd, uid, gid);
    fs.fchmodSync(fd, entry.mode);
    fs.futimesSync(fd, new Date(), entry.modifiedMs / 1000);
    fs.fsyncSync(fd);
  };
  if (entry.kind === 'directory' && fs.existsSync(at))
    return withFile(at, O_DIRECTORY | O_NOFOLLOW, finish);
  remove(temporary);
  if (entry.kind === 'link') {
    fs.symlinkSync(entry.content, temporary);
    withEntry(temporary, (link, stat) => {
      // The owner of the folder may have put something else in its place.
      if (!stat.isSymbolicLink() || stat.nlink !== 1) throw exchanged();
      fs.chownSync(link, uid, gid);
    });
  } else if (entry.kind === 'directory') {
    fs.mkdirSync(temporary, 0o700);
    withOwn(temporary, (folder) => {
      if (fs.readdirSync(folder).length > 0) throw exchanged();
      withFile(folder, O_DIRECTORY, finish);
    });
  } else {
    withFile(temporary, O_WRONLY | O_CREAT | O_EXCL, (to) => {
      withFile(from, plainFile, (fd) => {
        for (const chunk of chunksOf(fd)) fs.writeFileSync(to, chunk);
      });
      finish(to);
    });
  }
  fs.renameSync(temporary, at);
  syncFolder(dirname(at));
}

/** A directory stays if it still contains something, such as an ignored file. */
function remove(at: string): void {
  try {
    (fs.lstatSync(at).isDirectory() ? fs.rmdirSync : fs.unlinkSync)(at);
    syncFolder(dirname(at));
  } catch (error) {
    if (!isAbsent(error) && !['ENOTEMPTY', 'EBUSY'].includes(errnoOf(error))) throw error;
  }
}

async function ownerOf(path: string, { user, group }: Entry, accounts: AccountDatabase) {
  const uid = await accounts.numberOf('user', user, path);
  return [uid, await accounts.numberOf('group', group, path)] as const;
}

/** Returns the changes whose path is still as they expect it. Any other is done, or was edited. */
async function stillDue(changes: readonly FileChange[], accounts: AccountDatabase) {
  const due: FileChange[] = [];
  for (const one of changes) {
    const present = await entryAt(one.path, accounts);
    if (fingerprintOf(present) === fingerprintOf(one.before)) due.push(one);
  }
  return due;
}

async function carryOut(
  changes: readonly FileChange[],
  accounts: AccountDatabase,
  contentOf: (path: string, entry: Entry) => string,
): Promise<void> {
  // A link is switched only when its new target exists, and a directory is removed after its files.
  const linksLast = changes.toSorted(
    (a, b) => Number(a.after?.kind === 'link') - Number(b.after?.kind === 'link'),
  );
  for (const { path, after } of linksLast) {
    if (after === null) continue;
    const owner = await ownerOf(path, after, accounts);
    inParent(path, (at) => place(at, after, owner, contentOf(path, after)));
  }
  for (const { path, after } of changes.toReversed()) if (after === null) inParent(path, remove);
}

async function keep(folder: string, { path, before }: FileChange, accounts: AccountDatabase) {
  if (before === null || before.kind === 'directory') return;
  const kept = join(folder, path);
  const owner = await ownerOf(path, before, accounts);
  makePrivateFolder(dirname(kept));
  inParent(path, (at) => place(kept, before, owner, at));
  for (let dir = dirname(kept); dir !== dirname(folder);) syncFolder((dir = dirname(dir)));
}

const stagedIn = (folder: string, { content }: Entry): string =>
  join(contentsIn(folder), basename(content));

/** Throws HF-SYNC-005 if a file has changed on either server since they were compared. */
export async function checkCandidate(folder: string): Promise<void> {
  const { changes } = readCandidate(folder);
  const due = new Set(await stillDue(changes, new AccountDatabase()));
  for (const one of changes) {
    const { path, after } = one;
    const isWhole =
      after?.kind !== 'file' ||
      withFile(stagedIn(folder, after), plainFile, checksumOfFile) === after.content;
    if (!isWhole || !due.has(one)) throw new HoldfastError('HF-SYNC-005', { path });
  }
}

/** Makes the changes, after keeping all that they replace. It can be repeated after a crash. */
export async function applyCandidate(folder: string): Promise<void> {
  const { additions, changes } = readCandidate(folder);
  await addAccounts(additions);
  const accounts = new AccountDatabase();
  const due = await stillDue(changes, accounts);
  for (const one of due) await keep(replacedIn(folder), one, accounts);
  await carryOut(due, accounts, (_, entry) => stagedIn(folder, entry));
}

/**
 * Brings the former files back, apart from the `spared` ones. The present files are kept in
 * `edited`, because the server that they came from may no longer exist. Returns these changes.
 */
export async function revertCandidate(
  folder: string,
  spared: readonly string[] = [],
): Promise<FileChange[]> {
  const accounts = new AccountDatabase();
  const keptAt = (path: string): string => join(replacedIn(folder), path);
  const due: FileChange[] = [];
  for (const change of readCandidate(folder).changes) {
    const { path, before: former } = change;
    if (isWithin(path, spared) || spared.some((one) => isWithin(one, [path]))) continue;
    const present = await entryAt(path, accounts);
    const isPurged = former?.kind === 'file' && !fs.existsSync(keptAt(path));
    if (isPurged || differInKind(present, former)) continue;
    if (fingerprintOf(present) === fingerprintOf(former)) continue;
    const inverse = { ...change, before: present, after: former };
    await keep(join(folder, 'edited'), inverse, accounts);
    due.push(inverse);
  }
  const hasParent = ({ path }: FileChange): boolean =>
    fs.existsSync(dirname(path)) || due.some((one) => one.path === dirname(path) && hasParent(one));
  const possible = due.filter(hasParent);
  await carryOut(possible, accounts, keptAt);
  return possible;
}
