/**
 * A register in a directory that several servers can mount. It uses no locks, because a lock on a network file
 * system is lost when its holder pauses, and the holder does not notice. Each record is a separate file with its
 * number as the name. link(2) gives a file that name only if no other file has it, so link is the
 * compare-and-swap. A process that paused before the call finds that it has lost when it wakes up.
 *
 *     PATH/holdfast-register            created once by an operator; marks the directory
 *     PATH/CLUSTER/MODULE/000000000042  the newest record has the highest number
 *
 * All calls are synchronous, and can hang for as long as the file system does.
 */
import { randomBytes } from 'node:crypto';
import {
  closeSync,
  fsyncSync,
  linkSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  statSync,
  unlinkSync,
  writeSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { ArbiterAnswer, ArbiterRecord } from '../core/mirror/types.ts';
import { compare, isEqual, parseRecord, type RegisterQuestion } from './record.ts';

/** The file that distinguishes the directory from the empty mount point below it. */
export const markerName = 'holdfast-register';
const kind = 'holdfast register';
const digits = 12;
/** A record has about 250 bytes. */
const maxBytes = 4096;
/**
 * Number of records that are kept. A server that lists the directory reads the newest one before so many are added.
 */
const kept = 16;
/**
 * Age at which temporary files of dead servers are removed. A server that had only paused finds its file gone, and
 * starts again.
 */
const temporaryMs = 3600_000;

/** Errors after which link(2) has certainly not created the name. */
const refusedLink = new Set([
  'EACCES',
  'EDQUOT',
  'EMLINK',
  'ENOENT',
  'ENOSPC',
  'ENOSYS',
  'ENOTDIR',
  'EOPNOTSUPP',
  'EPERM',
  'EROFS',
  'EXDEV',
]);

/** Thrown if nothing was changed. The message says why. */
class Refused extends Error {}

interface Newest {
  /** 0 if there is none. */
  readonly number: number;
  readonly record: ArbiterRecord | null;
}

/** The calls that make up a swap, so that tests can watch them or make one fail. */
export interface StoreCalls {
  readonly fsync: (fd: number) => void;
  readonly link: (from: string, to: string) => void;
}

export class DirectoryStore {
  readonly #path: string;
  readonly #clusterId: string;
  readonly #isOwn: boolean;
  readonly #calls: StoreCalls;

  /** isOwn: the directory is on this server's own disk, and is created if it is missing. */
  constructor(
    path: string,
    clusterId: string,
    isOwn: boolean,
    calls: StoreCalls = { fsync: fsyncSync, link: linkSync },
  ) {
    this.#calls = calls;
    this.#path = path;
    this.#clusterId = clusterId;
    this.#isOwn = isOwn;
  }

  /** Never throws. */
  answer(question: RegisterQuestion): ArbiterAnswer {
    try {
      return question.kind === 'read'
        ? this.#read(question.module)
        : this.#swap(question.module, question.from, question.to);
    } catch (error) {
      // Calls that may have changed something handle their errors themselves.
      return { outcome: 'unreachable', why: reasonOf(error) };
    }
  }

  #read(module: string): ArbiterAnswer {
    const folder = this.#folder(module);
    const temporary = this.#refresh(folder);
    unlinkSync(temporary);
    return { outcome: 'record', record: this.#newest(folder, module).record };
  }

  #swap(module: string, from: ArbiterRecord | null, to: ArbiterRecord): ArbiterAnswer {
    const folder = this.#folder(module);
    const temporary = this.#refresh(folder);
    try {
      const held = this.#newest(folder, module);
      const found = compare(held.record, from, to);
      if (found === 'won') return { outcome: 'won' };
      if (found === 'lost') return { outcome: 'lost', record: held.record };
      const number = held.number + 1;
      const text = textOf({ cluster: this.#clusterId, module, number, record: to });
      this.#writeSynced(temporary, text);
      return this.#put(folder, module, temporary, { number, record: to });
    } finally {
      remove(temporary);
    }
  }

  /** Gives a record that was written its final name. */
  #put(
    folder: string,
    module: string,
    temporary: string,
    next: { readonly number: number; readonly record: ArbiterRecord },
  ): ArbiterAnswer {
    const name = join(folder, nameOf(next.number));
    let isOurs = true;
    try {
      this.#calls.link(temporary, name);
    } catch (error) {
      const code = (error as NodeJS.ErrnoException).code ?? '';
      if (refusedLink.has(code)) throw error;
      // EEXIST: another server has this name. Or it is our own, if the answer was lost and the file system repeated
      // the call.
      isOurs = false;
      if (code !== 'EEXIST') return { outcome: 'unknown', why: `link: ${reasonOf(error)}` };
    }
    try {
      this.#syncFolder(folder);
      // The folders may be new as well.
      if (next.number === 1) this.#syncAbove(folder);
      const held = this.#newest(folder, module);
      if (held.number > next.number || !isOurs) {
        // The name was created late, when others had already added newer records, so this record no longer counts.
        if (isEqual(held.record, next.record)) return { outcome: 'won' };
        return { outcome: 'lost', record: held.record };
      }
    } catch (error) {
      return { outcome: 'unknown', why: `after link: ${reasonOf(error)}` };
    }
    this.#prune(folder, next.number);
    return { outcome: 'won' };
  }

  /** Returns the folder of a module, and creates it if it is missing. */
  #folder(module: string): string {
    const marker = join(this.#path, markerName);
    if (this.#isOwn) mkdirSync(this.#path, { recursive: true, mode: 0o700 });
    else if (statSync(marker, { throwIfNoEntry: false }) === undefined) {
      throw new Refused(`${this.#path} has no file ${markerName}: is it mounted?`);
    }
    const folder = join(this.#path, this.#clusterId, module);
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    return folder;
  }

  #syncAbove(folder: string): void {
    this.#syncFolder(dirname(folder));
    this.#syncFolder(this.#path);
    if (this.#isOwn) this.#syncFolder(dirname(this.#path));
  }

  #syncFolder(folder: string): void {
    const fd = openSync(folder, 'r');
    try {
      this.#calls.fsync(fd);
    } finally {
      closeSync(fd);
    }
  }

  #writeSynced(path: string, text: string): void {
    const fd = openSync(path, 'r+');
    try {
      const bytes = Buffer.from(text);
      for (let done = 0; done < bytes.length;) done += writeSync(fd, bytes, done);
      this.#calls.fsync(fd);
    } finally {
      closeSync(fd);
    }
  }

  /**
   * Creates a temporary file. A network file system caches a directory for some seconds, but reads it again after a
   * change by its own client.
   */
  #refresh(folder: string): string {
    const temporary = join(folder, `.${randomBytes(9).toString('hex')}.tmp`);
    closeSync(openSync(temporary, 'wx', 0o600));
    return temporary;
  }

  /** Returns the newest record and makes it durable: a record that was reported must not disappear in a crash. */
  #newest(folder: string, module: string): Newest {
    for (let tries = 0; tries < 8; tries += 1) {
      const number = numbersIn(folder).at(-1) ?? 0;
      this.#syncFolder(folder);
      if (number === 0) return { number, record: null };
      const text = readSmall(join(folder, nameOf(number)));
      // It was removed after the listing, because many newer ones were added.
      if (text === null) continue;
      return { number, record: this.#parse(text, module, number) };
    }
    throw new Refused('the register is changed faster than it can be read');
  }

  #parse(text: string, module: string, number: number): ArbiterRecord {
    const bad = (reason: string): Refused =>
      new Refused(`record ${nameOf(number)} of ${module} is damaged: ${reason}`);
    const cut = text.indexOf('\n');
    const body = text.slice(cut + 1);
    let content: Content;
    try {
      const header = JSON.parse(text.slice(0, Math.max(cut, 0))) as Partial<Header> | null;
      if (header?.kind !== kind || header.version !== 1)
        throw bad('it is not a record of version 1');
      if (header.crc32 !== checksum(body)) throw bad('wrong checksum');
      content = JSON.parse(body) as Content;
      content = { ...content, record: parseRecord(content.record) };
    } catch (error) {
      throw error instanceof Refused ? error : bad('it cannot be read');
    }
    const { cluster, module: of, number: written } = content;
    if (cluster !== this.#clusterId || of !== module) throw bad(`it belongs to ${cluster} ${of}`);
    if (written !== number) throw bad(`it has the number ${written}`);
    return content.record;
  }

  /** Removes records and temporary files that nobody needs. Whatever fails here is done the next time. */
  #prune(folder: string, newest: number): void {
    try {
      for (const number of numbersIn(folder)) {
        if (number <= newest - kept) remove(join(folder, nameOf(number)));
      }
      // Both times come from the clock of the file server.
      const nowMs = statSync(join(folder, nameOf(newest))).ctimeMs;
      for (const name of readdirSync(folder)) {
        if (!name.endsWith('.tmp')) continue;
        const found = statSync(join(folder, name), { throwIfNoEntry: false });
        if (found !== undefined && found.ctimeMs < nowMs - temporaryMs) remove(join(folder, name));
      }
    } catch {
      // The record exists, and nothing more was requested.
    }
  }
}

interface Header {
  readonly kind: string;
  readonly version: number;
  readonly crc32: string;
}

interface Content {
  readonly cluster: string;
  readonly module: string;
  readonly number: number;
  readonly record: ArbiterRecord;
}

const nameOf = (number: number): string => String(number).padStart(digits, '0');
const checksum = (text: string): string => crc32(text).toString(16).padStart(8, '0');

function textOf(content: Content): string {
  const body = `${JSON.stringify(content)}\n`;
  const header: Header = { kind, version: 1, crc32: checksum(body) };
  return `${JSON.stringify(header)}\n${body}`;
}

function numbersIn(folder: string): number[] {
  return readdirSync(folder)
    .filter((name) => name.length === digits && /^\d+$/.test(name))
    .map(Number)
    .sort((a, b) => a - b);
}

/** Returns null if the file does not exist. */
function readSmall(path: string): string | null {
  let fd: number;
  try {
    fd = openSync(path, 'r');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
  try {
    const bytes = Buffer.alloc(maxBytes + 1);
    let size = 0;
    for (let got = -1; got !== 0 && size < bytes.length; size += got) {
      got = readSync(fd, bytes, size, bytes.length - size, null);
    }
    return bytes.toString('utf8', 0, size);
  } finally {
    closeSync(fd);
  }
}

function remove(path: string): void {
  try {
    unlinkSync(path);
  } catch {
    // A leftover file does no harm, and is removed after an hour.
  }
}

function reasonOf(error: unknown): string {
  if (error instanceof Refused || !(error instanceof Error)) {
    return error instanceof Error ? error.message : String(error);
  }
  const { code, syscall, path } = error as NodeJS.ErrnoException;
  return code === undefined ? error.message : `${code}, ${syscall ?? 'call'} ${path ?? ''}`.trim();
}
