/** Finds and describes the files that a module keeps equal. This blocks, so it runs in a subprocess. */
import * as fs from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { HoldfastError } from '../errors.ts';
import { inFolder, isAbsent, inParent, isUnsafe } from '../system/safe-path.ts';
import { leftover } from '../machine/inspection/checksums.ts';
import {
  isWithin,
  leadsTo,
  needsNoCopy,
  orNull,
  readMounts,
  textOf,
  typeAt,
} from '../machine/places.ts';
import { isForeignHardLink, linksMax, mayLead } from '../machine/observation/influence.ts';
import { belongsToServer, isGenerated, isIdentity } from '../machine/observation/rules.ts';
import type { AccountDatabase } from './accounts.ts';
import type { FoundEntry, HeldFile } from './compare.ts';
import { entryAt, plainFile, sha256, withFile } from './entry.ts';
import { NameExchange, type ServerNames } from './mentions.ts';

const entriesMax = 100_000;
/** A larger file is not searched for names. */
export const searchedMax = 4 << 20;
/** Raise this when entries get another field, so that all files are read again. */
const cacheVersion = 3;
/** A file may change again within one tick of its clock. */
const settledMs = 2000;
const volatile = ['/dev', '/proc', '/sys', '/run'];
/** Holdfast writes these on each server, and a copied cron job would run twice. */
const managed =
  /^\/(?:etc\/cron(?:tab|\.\w+)|var\/spool\/cron|(?:usr\/lib|usr\/local\/bin|opt)\/holdfast[^/]*)(?:\/|$)|^\/etc\/systemd\/.*\.d\/[^/]*holdfast[^/]*$/;

function statOf(path: string): fs.Stats | null {
  try {
    return fs.lstatSync(path);
  } catch (error) {
    if (isAbsent(error)) return null;
    throw error;
  }
}

function namesIn(folder: string): string[] {
  try {
    return inFolder(folder, (at) => fs.readdirSync(at));
  } catch (error) {
    if (isUnsafe(error)) return [];
    throw error;
  }
}

export class Tree {
  /** The paths that exist. */
  readonly found = new Map<string, FoundEntry['role']>();
  /** Within these, whatever has not been found does not exist. */
  readonly roots = new Set<string>();
  readonly #barred = new Map<string, HeldFile>();
  readonly #ignored: readonly string[];
  readonly #mounts = readMounts();

  constructor(ignored: readonly string[]) {
    this.#ignored = [...ignored, ...volatile];
  }

  excludes(path: string): boolean {
    if (isIdentity(path) || isGenerated(path) || managed.test(path)) return true;
    return isWithin(path, this.#ignored) || needsNoCopy(typeAt(this.#mounts, path));
  }

  /** Adds a path with all that is in it, the links on the way to it, and where they may lead. */
  follow(given: string, role?: 'needed', hops = 0): void {
    if (hops > linksMax || this.#isSettled(given)) return;
    const names = given.split('/').slice(1);
    for (let at = 1; at <= names.length; at++) {
      const path = `/${names.slice(0, at).join('/')}`;
      if (needsNoCopy(typeAt(this.#mounts, path))) return;
      const stat = statOf(path);
      if (stat === null) break;
      if (stat.isSymbolicLink()) {
        // How a server arranges its disks, as with /opt -> /data/opt, is its own affair.
        if (role !== undefined || (at < names.length && at <= 2)) this.need(path);
        else this.read(path);
        const next = resolve(dirname(path), fs.readlinkSync(path));
        const target = resolve(next, ...names.slice(at));
        const isScratch = role === undefined && /^\/var\/(?:log|cache|tmp)\b/.test(target);
        const isShared = belongsToServer(target) && statOf(target)?.isDirectory() === true;
        if (isScratch || isShared || this.#isSettled(target)) return;
        if (mayLead(path, next)) this.follow(target, role, hops + 1);
        else if (role === undefined)
          this.#barred.set(`${path} ${target}`, { path, cause: 'userLink', name: target });
        return;
      }
      if (at < names.length || role !== undefined) this.need(path);
    }
    if (role === undefined) for (const link of this.read(given)) this.follow(link, role, hops + 1);
  }

  #isSettled(path: string): boolean {
    return isWithin(path, this.#ignored) || isIdentity(path);
  }

  /** Returns the links that were not followed, unless nothing is missing without them. */
  barred(): HeldFile[] {
    const isCovered = (path: string): boolean =>
      this.#isRead(path) || this.excludes(path) || /^\/usr\/(?!local\/)/.test(path);
    return [...this.#barred.values()].filter(
      ({ name }) =>
        name === undefined ||
        (!isCovered(name) && fs.existsSync(name) && !isCovered(leadsTo(name))),
    );
  }

  #isRead(path: string): boolean {
    return this.found.has(path) && this.found.get(path) !== 'needed';
  }

  /** Adds a path that merely has to exist. */
  need(path: string): void {
    if (!this.found.has(path) && !this.excludes(path)) this.found.set(path, 'needed');
  }

  /** Adds a path with all that is in it, but follows no link. Returns the links that are new. */
  read(root: string): string[] {
    const links: string[] = [];
    const paths = [root];
    for (const path of paths) {
      if (this.#isRead(path) || this.excludes(path)) continue;
      if (path === root) this.roots.add(root);
      const stat = statOf(path);
      if (stat === null) continue;
      if (isForeignHardLink(path, stat)) {
        this.#barred.set(path, { path, cause: 'hardLink' });
        continue;
      }
      const text = /^(.+)\.(?:db|lmdb|cdb)$/.exec(path)?.[1];
      this.found.set(path, text && statOf(text)?.isFile() ? 'compiled' : undefined);
      if (stat.isSymbolicLink()) links.push(path);
      if (!stat.isDirectory()) continue;
      for (const name of namesIn(path)) if (!leftover.test(name)) paths.push(join(path, name));
      if (paths.length > entriesMax)
        throw new HoldfastError('HF-SYNC-010', { path: root, max: entriesMax });
    }
    return links;
  }
}

function isElf(fd: number): boolean {
  const magic = Buffer.alloc(4);
  fs.readSync(fd, magic);
  return magic.toString('latin1') === '\x7fELF';
}

export interface Naming {
  readonly own: ServerNames;
  readonly other: ServerNames;
}

/** Describes these paths. The file `cache` saves reading those that have not changed. */
export async function describe(
  paths: Tree['found'],
  accounts: AccountDatabase,
  naming: Naming,
  cache: string | null,
): Promise<Record<string, FoundEntry>> {
  const exchange = new NameExchange(naming.own, naming.other);
  const local = accounts.known.filter((one) => one.isLocal);
  const context = sha256(JSON.stringify([cacheVersion, naming, local]));
  const stored = cache === null ? '' : textOf(cache);
  const former = orNull(() => JSON.parse(stored) as Record<string, FoundEntry>) ?? {};
  const next: Record<string, FoundEntry> = {};
  const files: Record<string, FoundEntry> = {};
  const read = async (path: string, size: number): Promise<FoundEntry | null> => {
    const entry = await entryAt(path, accounts);
    if (entry?.kind !== 'file') return entry;
    const opened = <T>(work: (fd: number) => T): T =>
      inParent(path, (at) => withFile(at, plainFile, work));
    if (opened(isElf)) return { ...entry, isProgram: true };
    if (size > searchedMax) return entry;
    const content = opened((fd) => fs.readFileSync(fd));
    if (sha256(content) !== entry.content) throw new HoldfastError('HF-SYNC-005', { path });
    return { ...entry, ...exchange.mentionsIn(content) };
  };
  for (const [path, role] of paths) {
    const stat = statOf(path);
    if (stat === null) continue;
    const key = [context.slice(0, 12), stat.ino, stat.size, stat.ctimeMs, path].join();
    const entry = former[key] ?? (await read(path, stat.size));
    if (entry === null) continue;
    if (stat.isFile() && Date.now() - stat.ctimeMs > settledMs) next[key] = entry;
    files[path] = { ...entry, role };
  }
  const text = JSON.stringify(next);
  if (cache !== null && text !== stored)
    orNull(() => fs.writeFileSync(cache, text, { mode: 0o600 }));
  return files;
}
