import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  ftruncateSync,
  openSync,
  readSync,
  writeSync,
} from 'node:fs';
import { mkdir, open, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { errnoOf, ifMissing } from '../system/durable.ts';

/**
 * Maximum number of files per module. They take up at most 32 MiB with the default userlogKib of
 * 2048.
 */
export const maxUserlogs = 16;
/** Longer lines are cut when they are shown. */
const maxLineBytes = 4096;

const fileSyntax = /^userlog_(\d{4}-\d{2}-\d{2}T\d{6}(?:\.\d{3})?(?:-\d+)?)_(.+)\.ulog$/;

/**
 * An open user log. Scripts write directly to its descriptor, so no pipe breaks when the agent
 * ends.
 */
export interface Userlog {
  readonly path: string;
  readonly fd: number;
  close(): void;
}

/**
 * Opens `userlog_<date>T<time>_<script>.ulog` for one run of a script, and removes the oldest files
 * beyond the maximum number. The newest file of each script stays, because a daemon may still be
 * writing to it. Returns null if the log cannot be written (full or read-only disk); the script
 * then runs without one.
 */
export async function openUserlog(
  folder: string,
  script: string,
  now: Date,
): Promise<Userlog | null> {
  try {
    if (!existsSync(folder)) await mkdir(folder, { recursive: true, mode: 0o750 });
    await removeOldest(folder, maxUserlogs - 1);
    return createFile(folder, script, now);
  } catch {
    return null;
  }
}

function createFile(folder: string, script: string, now: Date): Userlog {
  const stamp = `${localDate(now)}T${localTime(now)}`;
  const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | constants.O_APPEND;
  for (let again = 0; ; again++) {
    // The milliseconds and a number distinguish two runs within one second.
    const unique = again === 0 ? stamp : `${stamp}-${again}`;
    const path = join(folder, `userlog_${unique}_${script}.ulog`);
    try {
      const fd = openSync(path, flags, 0o640);
      return { path, fd, close: () => closeSync(fd) };
    } catch (error) {
      if (errnoOf(error) !== 'EEXIST' || again >= 100) throw error;
    }
  }
}

/**
 * Limits the size of each user log in a folder: if a file has grown beyond the limit, only its
 * newer half is kept. Programs continue to append meanwhile. Lines that they write during these
 * microseconds may be lost, which is better than a full disk. Returns how many files were cut.
 */
export async function boundUserlogs(folder: string, maxBytes: number): Promise<number> {
  let cut = 0;
  for (const name of await userlogNames(folder)) {
    if (boundFile(join(folder, name), maxBytes)) cut++;
  }
  return cut;
}

/** Does the same as `boundUserlogs` for one file. Returns true if the file was cut. */
export function boundFile(path: string, maxBytes: number): boolean {
  let fd: number;
  try {
    fd = openSync(path, constants.O_RDWR | constants.O_APPEND);
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return false;
    throw error;
  }
  try {
    const size = fstatSync(fd).size;
    if (size <= maxBytes) return false;
    const keep = Buffer.alloc(Math.floor(maxBytes / 2));
    const got = readSync(fd, keep, 0, keep.length, size - keep.length);
    const line = keep.indexOf(0x0a) + 1;
    ftruncateSync(fd, 0);
    writeSync(fd, `... ${size - got} bytes were cut here to keep the log bounded\n`);
    writeSync(fd, keep, line, got - line);
    return true;
  } finally {
    closeSync(fd);
  }
}

/**
 * Returns the last lines of all user logs of a module, oldest first, each preceded by the script's
 * name.
 */
export async function readUserlogs(folder: string, lines: number): Promise<readonly string[]> {
  const names = await userlogNames(folder);
  let found: string[] = [];
  for (const name of names.reverse()) {
    const script = fileSyntax.exec(name)?.[2] ?? '';
    // Newer logs may make the older ones unnecessary.
    // oxlint-disable-next-line no-await-in-loop
    const text = (await readTail(join(folder, name), lines * maxLineBytes)).trimEnd();
    if (text === '') continue;
    const own = text.split('\n').slice(-lines);
    found = [...own.map((line) => `${script}: ${line.slice(0, maxLineBytes)}`), ...found];
    if (found.length >= lines) break;
  }
  return found.slice(-lines);
}

export const isUserlog = (name: string): boolean => fileSyntax.test(name);

/** Colours and other sequences for terminals. */
// oxlint-disable-next-line no-control-regex
const terminal = /\u001b(?:\[[0-?]*[ -/]*[@-~]|\][^\u0007\u001b]*(?:\u0007|\u001b\\)|[ -/]*[0-~])/g;
/** Control characters except tabs and line breaks. */
// oxlint-disable-next-line no-control-regex
const control = /[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f-\u009f]/g;

/**
 * Returns the end of a user log as text, whatever bytes a script has printed: what is neither text nor a line break is
 * shown as U+FFFD. An empty string if the log has been removed.
 */
export async function readOutput(path: string, maxBytes: number): Promise<string> {
  let bytes: Buffer;
  try {
    const handle = await open(path, 'r');
    try {
      const { size } = await handle.stat();
      const wanted = Buffer.alloc(Math.min(size, maxBytes));
      const { bytesRead } = await handle.read(wanted, 0, wanted.length, size - wanted.length);
      bytes = wanted.subarray(0, bytesRead);
      // The rest of a character whose beginning is not included.
      if (size > maxBytes)
        bytes = bytes.subarray(bytes.findIndex((byte) => (byte & 0xc0) !== 0x80));
    } finally {
      await handle.close();
    }
  } catch {
    return '';
  }
  return bytes
    .toString('utf8')
    .replace(terminal, '')
    .replace(/\r\n/g, '\n')
    .replace(control, '\ufffd');
}

async function readTail(path: string, wantedBytes: number): Promise<string> {
  const handle = await open(path, 'r');
  try {
    const { size } = await handle.stat();
    const bytes = Buffer.alloc(Math.min(size, wantedBytes, 1024 * 1024));
    const { bytesRead } = await handle.read(bytes, 0, bytes.length, size - bytes.length);
    return bytes.toString('utf8', 0, bytesRead);
  } finally {
    await handle.close();
  }
}

async function removeOldest(folder: string, keep: number): Promise<void> {
  const names = await userlogNames(folder);
  const newest = new Map<string, string>();
  for (const name of names) newest.set(fileSyntax.exec(name)?.[2] ?? '', name);
  const protectedNames = new Set(newest.values());
  let surplus = names.length - keep;
  for (const name of names) {
    if (surplus <= 0) return;
    if (protectedNames.has(name)) continue;
    await rm(join(folder, name), { force: true });
    surplus--;
  }
}

/** Returns the names of the user logs, which sort by time. */
async function userlogNames(folder: string): Promise<string[]> {
  return (await ifMissing(readdir(folder), [])).filter((name) => fileSyntax.test(name)).sort();
}

function localDate(now: Date): string {
  return `${now.getFullYear()}-${two(now.getMonth() + 1)}-${two(now.getDate())}`;
}

function localTime(now: Date): string {
  const millis = String(now.getMilliseconds()).padStart(3, '0');
  return `${two(now.getHours())}${two(now.getMinutes())}${two(now.getSeconds())}.${millis}`;
}

function two(value: number): string {
  return String(value).padStart(2, '0');
}
