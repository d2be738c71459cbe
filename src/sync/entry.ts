/** What `sync` knows about one path. */
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { resolve } from 'node:path';
import * as z from 'zod';
import { inParent, isAbsent, isUnsafe } from '../system/safe-path.ts';
import type { AccountDatabase } from './accounts.ts';

export const Path = z.string().refine((path) => path === resolve('/', path) && path !== '/');

export const Entry = z.object({
  kind: z.enum(['file', 'link', 'directory']),
  /** The SHA-256 of a file, or the target of a link. */
  content: z.string(),
  mode: z.int(),
  /** Names, because the numbers of the servers may differ. An owner without a name is a number. */
  user: z.string(),
  group: z.string(),
  modifiedMs: z.number(),
});
export type Entry = z.infer<typeof Entry>;

export const sha256 = (content: string | Uint8Array): string =>
  createHash('sha256').update(content).digest('hex');

/** Two entries are equal if their fingerprints are. That of a missing file is empty. */
export function fingerprintOf(entry: Entry | null | undefined): string {
  if (!entry) return '';
  const { kind, content, mode, user, group } = entry;
  return sha256(JSON.stringify([kind, content, mode, user, group])).slice(0, 32);
}

/** No rename can put a directory in the place of something else, or the reverse. */
export const differInKind = (one?: Entry | null, other?: Entry | null): boolean =>
  Boolean(one && other) && (one?.kind === 'directory') !== (other?.kind === 'directory');

const { O_NOFOLLOW, O_NONBLOCK } = fs.constants;
/** Opens a file for reading, without following a link or waiting for a pipe. */
export const plainFile = O_NOFOLLOW | O_NONBLOCK;

export function withFile<T>(path: string, flags: number, work: (fd: number) => T): T {
  const fd = fs.openSync(path, flags, 0o600);
  try {
    return work(fd);
  } finally {
    fs.closeSync(fd);
  }
}

const chunk = Buffer.allocUnsafe(1 << 20);

/** Each chunk is valid only until the next one is read. */
export function* chunksOf(fd: number): Generator<Buffer> {
  for (let size: number; (size = fs.readSync(fd, chunk)) > 0;) yield chunk.subarray(0, size);
}

export function checksumOfFile(fd: number): string {
  const hash = createHash('sha256');
  for (const part of chunksOf(fd)) hash.update(part);
  return hash.digest('hex');
}

function look(at: string): readonly [Entry['kind'], fs.Stats, string] | null {
  const stat = fs.lstatSync(at);
  if (stat.isDirectory()) return ['directory', stat, ''];
  if (stat.isSymbolicLink()) return ['link', stat, fs.readlinkSync(at)];
  if (!stat.isFile()) return null;
  return withFile(at, plainFile, (fd) => ['file', fs.fstatSync(fd), checksumOfFile(fd)] as const);
}

/** Returns null for a path that is missing or behind a user's link, and for sockets, pipes and devices. */
export async function entryAt(path: string, accounts: AccountDatabase): Promise<Entry | null> {
  let found: ReturnType<typeof look> = null;
  try {
    found = inParent(path, look);
  } catch (error) {
    // A file that cannot be read must not count as deleted.
    if (!isAbsent(error) && !isUnsafe(error)) throw error;
  }
  if (found === null) return null;
  const [kind, { mode, uid, gid, mtimeMs }, content] = found;
  const [user, group] = [await accounts.nameOf('user', uid), await accounts.nameOf('group', gid)];
  return { kind, content, mode: mode & 0o7777, user, group, modifiedMs: mtimeMs };
}
