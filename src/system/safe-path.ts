/**
 * How root works in a tree that another account can change. A path is opened name by name, and the
 * work is done through the descriptor, so that exchanging a folder meanwhile redirects nothing.
 *
 * A symbolic link counts only if root alone can have put it there, or if it leads to something
 * that the account which controls it owns anyway. Anything else is refused with HF-AGENT-111.
 * Opening a path blocks.
 */
import * as fs from 'node:fs';
import { basename, dirname } from 'node:path';
import { HoldfastError } from '../errors.ts';
import { errnoOf, syncDirectory } from './durable.ts';
import { execute } from './spawn.ts';

/** The name of a file need not be UTF-8. */
type Path = string | Buffer;

export interface Access {
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

const { O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK } = fs.constants;
/** Such a descriptor only names its file. Opening it neither waits for a pipe nor wakes a device. */
const O_PATH = 0o10_000_000;
const linksMax = 40;

/** Returns a name for an open file. Programs that this process runs as root can use it too. */
export const throughFd = (fd: number): string => `/proc/${fs.readlinkSync('/proc/self')}/fd/${fd}`;
export const isAbsent = (error: unknown): boolean => ['ENOENT', 'ENOTDIR'].includes(errnoOf(error));
export const isUnsafe = (error: unknown): boolean => errnoOf(error) === 'HF-AGENT-111';

const unsafe = (path: Path, reason: string) =>
  new HoldfastError('HF-AGENT-111', { path: String(path), reason });
const pathOf = (fd: number): string => fs.readlinkSync(throughFd(fd));
const isOurs = (uid: number): boolean => uid === 0 || uid === process.getuid?.();
const othersMayWrite = ({ mode, gid }: fs.Stats): boolean =>
  (mode & 0o002) !== 0 || ((mode & 0o020) !== 0 && gid !== 0 && gid !== process.getgid?.());
/** In a sticky folder such as /tmp, others can add names, but cannot change ours. */
const keepsOurNames = (folder: fs.Stats): boolean =>
  isOurs(folder.uid) && (!othersMayWrite(folder) || (folder.mode & 0o1000) !== 0);

/** Closes the descriptor when `work` has returned, or when its promise has settled. */
function closing<T>(fd: number, work: (fd: number) => T): T {
  let result: T | undefined;
  try {
    result = work(fd);
    return result instanceof Promise ? (result.finally(() => fs.closeSync(fd)) as T) : result;
  } finally {
    if (!(result instanceof Promise)) fs.closeSync(fd);
  }
}

interface Walk {
  links: number;
  /** Sees each name on the way, in the folder that contains it. */
  readonly visit?: (found: fs.Stats, folder: fs.Stats) => void;
}

function openName(at: Buffer): number {
  try {
    // Only the request for a directory makes an automounter mount it.
    return fs.openSync(at, O_PATH | O_NOFOLLOW | O_DIRECTORY);
  } catch (error) {
    if (errnoOf(error) !== 'ENOTDIR') throw error;
    return fs.openSync(at, O_PATH | O_NOFOLLOW);
  }
}

const duplicate = (fd: number): number => fs.openSync(throughFd(fd), O_PATH);

function step(parent: number, name: string, follows: boolean, walk: Walk): number {
  const at = Buffer.from(`${throughFd(parent)}/${name}`, 'latin1');
  return closing(openName(at), (fd) => {
    const [found, folder] = [fs.fstatSync(fd), fs.fstatSync(parent)];
    walk.visit?.(found, folder);
    if (!follows || !found.isSymbolicLink()) return duplicate(fd);
    if (++walk.links > linksMax) throw unsafe(pathOf(fd), 'its links form a loop');
    const text = fs.readlinkSync(at, 'latin1');
    const { ino, ctimeMs } = fs.lstatSync(at);
    if (ino !== found.ino || ctimeMs !== found.ctimeMs) return step(parent, name, follows, walk);
    const start = text.startsWith('/') ? fs.openSync('/', O_PATH) : duplicate(parent);
    return closing(descend(start, text, true, walk), (target) => {
      // The owner of a folder can also move one of root's links there.
      const controller = isOurs(found.uid) ? folder.uid : found.uid;
      const isHarmless = isOurs(controller)
        ? keepsOurNames(folder)
        : fs.fstatSync(target).uid === controller;
      if (!isHarmless) throw unsafe(pathOf(fd), 'it is a link that a user controls');
      return duplicate(target);
    });
  });
}

/** Takes over the descriptor `start`. Each character of `path` stands for one byte. */
function descend(start: number, path: string, followsLast: boolean, walk: Walk): number {
  const names = path.split('/').filter((name) => name !== '');
  return names.reduce(
    (parent, name, index) =>
      closing(parent, () => step(parent, name, followsLast || index < names.length - 1, walk)),
    start,
  );
}

function reach(path: Path, followsLast: boolean, visit?: Walk['visit']): number {
  const bytes = Buffer.from(path).toString('latin1');
  const [start = ''] = /^\/(?:proc\/\d+\/fd\/\d+(?=\/|$))?/.exec(bytes) ?? [];
  try {
    const walk = { links: 0, ...(visit && { visit }) };
    return descend(fs.openSync(start || '.', O_PATH), bytes.slice(start.length), followsLast, walk);
  } catch (error) {
    // People need the path, and not the number of a descriptor.
    if (error instanceof Error)
      error.message = error.message.replace(/'\/proc\/\d+\/fd\/.*'$/s, () => `'${String(path)}'`);
    throw error;
  }
}

/** Gives `work` a name that keeps meaning this folder. What lies in it can still be a link. */
export const inFolder = <T>(path: Path, work: (at: string) => T): T =>
  closing(reach(path, true), (fd) => work(`${throughFd(fd)}/.`));

/** Gives `work` a name that stays in its folder, for calls that follow no link, such as `rename`. */
export const inParent = <T>(path: string, work: (at: string) => T): T =>
  closing(reach(dirname(path), true), (fd) => work(`${throughFd(fd)}/${basename(path)}`));

/** Gives `work` a name that keeps meaning the very file, folder or link that `stats` describes. */
export const withEntry = <T>(path: Path, work: (at: string, stats: fs.Stats) => T): T =>
  closing(reach(path, false), (fd) => work(throughFd(fd), fs.fstatSync(fd)));

/** Like `realpath`. Use the result to decide or to show something, and reach it in a safe way again. */
export const safeRealPath = (path: string): string => closing(reach(path, true), pathOf);

/** Like `safeRealPath`, but a path that does not exist stays as it is. */
export const safeTarget = (path: string): string => unlessAbsent(() => safeRealPath(path), path);

/** Returns `fallback` if the path that `work` uses does not exist. */
export function unlessAbsent<T, F>(work: () => T, fallback: F): T | F {
  try {
    return work();
  } catch (error) {
    if (isAbsent(error)) return fallback;
    throw error;
  }
}

/** Returns true if nobody but root can change what the path means, or what it leads to. */
export function isRootOnly(path: string): boolean {
  let isKept = true;
  try {
    const fd = reach(path, true, (found, folder) => {
      isKept &&= isOurs(found.uid) && keepsOurNames(folder);
    });
    return closing(fd, () => isKept && !othersMayWrite(fs.fstatSync(fd)));
  } catch (error) {
    if (isAbsent(error) || isUnsafe(error)) return false;
    throw error;
  }
}

/** Opens a regular file for reading. The caller closes it. */
export function openRegular(path: Path): number {
  // Without fs.protected_hardlinks, a user can give a second name to a file that it cannot read.
  const found = reach(path, true, (file, folder) => {
    const isSecret = file.isFile() && (file.mode & 0o004) === 0 && file.uid !== folder.uid;
    if (isSecret && file.nlink !== 1 && !isOurs(folder.uid))
      throw unsafe(path, "it is a hard link to another user's file");
  });
  return closing(found, (fd) => {
    if (!fs.fstatSync(fd).isFile()) throw unsafe(path, 'it is not a regular file');
    // The holder of a lease could otherwise make this call wait.
    return fs.openSync(throughFd(fd), O_NONBLOCK);
  });
}

export const withRegular = <T>(path: Path, work: (fd: number) => T): T =>
  closing(openRegular(path), work);

export const readRegular = (path: Path, bytesMax = 64 * 2 ** 20): Buffer =>
  withRegular(path, (fd) => {
    if (fs.fstatSync(fd).size > bytesMax) throw unsafe(path, 'it is too large');
    return fs.readFileSync(fd);
  });

/** Returns true for a file or folder that belongs to root, and in which nobody else can write. */
export const isOwn = (stats: fs.Stats): boolean =>
  (stats.isDirectory() || stats.isFile()) && isOurs(stats.uid) && !othersMayWrite(stats);

/** Like `withEntry`, for a file or folder of Holdfast's own. Refuses one that a user has made. */
export const withOwn = <T>(path: string, work: (at: string) => T): T =>
  withEntry(path, (at, stats) => {
    if (isOwn(stats)) return work(at);
    throw unsafe(fs.readlinkSync(at), 'Holdfast has not made it');
  });

/** Reads a note of Holdfast's own in a folder that stays in its place. This call does not block. */
export async function readOwn(path: string): Promise<string> {
  const entry = await fs.promises.open(path, O_PATH | O_NOFOLLOW);
  try {
    const stats = await entry.stat();
    if (!isOwn(stats) || !stats.isFile()) throw unsafe(path, 'Holdfast has not made it');
    return await fs.promises.readFile(throughFd(entry.fd), 'utf8');
  } finally {
    await entry.close();
  }
}

/** Unlike that of Node.js, this removal cannot be led out of the tree. It also occupies no thread. */
export const removeTree = (path: string) =>
  inParent(path, (at) => execute('nice', ['rm', '-rf', '--one-file-system', at]));

/** Lends `work` a new folder in `dir` that nobody else can enter or exchange, and then removes it. */
export const withPrivateFolder = async <T>(
  dir: Path,
  prefix: string,
  work: (at: string) => Promise<T>,
): Promise<T> =>
  inFolder(dir, async (parent) => {
    const folder = await fs.promises.mkdtemp(`${parent}/${prefix}`);
    return withOwn(folder, async (at) => {
      // The owner of `dir` may have given this name to another of root's folders.
      if (fs.readdirSync(at).length > 0) throw unsafe(dir, 'a new folder in it was exchanged');
      fs.chmodSync(at, 0o700);
      try {
        return await work(at);
      } finally {
        await removeTree(folder);
      }
    });
  });

/** `at` is a name that one of these functions has given. */
export function giveAccess(at: string, { uid, gid, mode }: Access): void {
  fs.chownSync(at, uid, gid);
  fs.chmodSync(at, mode);
}

/** Creates a folder and those above it. Returns false if it was there already. */
export function makeFolders(path: Path, mode = 0o755): boolean {
  const bytes = Buffer.from(path).toString('latin1');
  try {
    return inFolder(path, (at) => !fs.statSync(at).isDirectory());
  } catch (error) {
    if (errnoOf(error) !== 'ENOENT' || bytes === dirname(bytes)) throw error;
  }
  const parent = Buffer.from(dirname(bytes), 'latin1');
  makeFolders(parent, mode);
  inFolder(parent, (at) => fs.mkdirSync(Buffer.from(`${at}/${basename(bytes)}`, 'latin1'), mode));
  return true;
}

/** Removes a file or a link, if there is one. */
export const removeFile = (path: string): void =>
  unlessAbsent(() => inParent(path, fs.unlinkSync), undefined);

interface PutOptions extends Partial<Access> {
  readonly mode: number;
  readonly temporaryName?: string;
  /** Runs when the new content is durable, and the old file is still in its place. */
  readonly beforeRename?: () => Promise<void>;
}

/** Durably replaces whatever has this name by a new file. */
export async function putFile(path: string, data: Uint8Array | string, options: PutOptions) {
  const { uid = -1, gid = -1, mode, temporaryName = `.${basename(path)}.holdfast~` } = options;
  await inParent(path, async (at) => {
    const temporary = `${dirname(at)}/${temporaryName}`;
    removeFile(temporary);
    const file = await fs.promises.open(temporary, 'wx', 0o600);
    try {
      await file.writeFile(data);
      giveAccess(throughFd(file.fd), { uid, gid, mode });
      await file.sync();
      await options.beforeRename?.();
      await fs.promises.rename(temporary, at);
    } finally {
      await file.close();
      removeFile(temporary);
    }
    await syncDirectory(dirname(at));
  });
}
