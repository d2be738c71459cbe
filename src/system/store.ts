import { link, mkdir, readFile, rename, rm, unlink } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { crc32 } from 'node:zlib';
import { HoldfastError } from '../errors.ts';
import { errnoOf, ifMissing, replaceFile, syncDirectory } from './durable.ts';

/*
 * Small durable JSON files. Each consists of a header line {"kind","version","crc32"} and the JSON
 * that it describes. A file is replaced by renaming a new one, and the previous file stays next to
 * it as `.previous`, so that a crash or bit rot cannot destroy everything. Operating errors are
 * returned and never thrown, because a full disk must not stop the node from serving.
 */

/** The type of a file's content, and how to read it. */
export interface StoreKind<T> {
  /** Name of the type. A file with a different one counts as damaged. */
  readonly kind: string;
  /** The version in which files are written. */
  readonly version: number;
  /** Converts content written by this version or an older one. Throws if it is not valid. */
  parse(content: unknown, version: number): T;
}

export type WriteOutcome =
  | { readonly ok: true }
  | { readonly ok: false; readonly noSpace: boolean; readonly error: HoldfastError };

export interface Stored<T> {
  /** Null if there is no readable copy. */
  readonly value: T | null;
  readonly from: 'current' | 'previous' | 'nothing';
  /** HF-AGENT-101 or -102 if the newest copy could not be used, to be shown as an alert. */
  readonly damage: HoldfastError | null;
}

/** The state of a node contains a few thousand names at most. */
const maxBytes = 4 * 1024 * 1024;

/** A durable file. Writes are carried out in order, and `write` may be called at any time. */
export class DurableFile<T> {
  readonly #path: string;
  readonly #kind: StoreKind<T>;
  /** True if the current file is intact. Only then may it become the previous one. */
  #currentWhole = false;
  /** HF-AGENT-102 if a newer version wrote the file. It is then never replaced. */
  #newer: HoldfastError | null = null;
  #writing: Promise<WriteOutcome> | null = null;
  /** The next write. A newer value replaces one whose write has not begun. */
  #next: { value: T; outcome: Promise<WriteOutcome> } | null = null;

  private constructor(path: string, kind: StoreKind<T>) {
    this.#path = path;
    this.#kind = kind;
  }

  /** Reads the file, or the previous copy if the file is damaged. Never rejects. */
  static async open<T>(
    path: string,
    kind: StoreKind<T>,
  ): Promise<{ readonly file: DurableFile<T>; readonly stored: Stored<T> }> {
    const file = new DurableFile(path, kind);
    return { file, stored: await file.#read() };
  }

  /** Returns the content, or null without a file, and changes nothing. Throws HF-AGENT-101, -102. */
  static async inspect<T>(path: string, kind: StoreKind<T>): Promise<T | null> {
    const { value, damage } = await new DurableFile(path, kind).#readCopy(path);
    if (damage !== null) throw damage;
    return value;
  }

  /**
   * Replaces the content. Resolves when this value or a later one is durable, or when that has
   * failed and the previous content stays. Never rejects.
   */
  write(value: T): Promise<WriteOutcome> {
    if (this.#newer !== null) {
      return Promise.resolve({ ok: false, noSpace: false, error: this.#newer });
    }
    if (this.#next !== null) {
      this.#next.value = value;
      return this.#next.outcome;
    }
    if (this.#writing === null) {
      this.#writing = this.#replace(value);
      return this.#writing;
    }
    const before = this.#writing;
    const next = {
      value,
      outcome: before.then(() => {
        this.#next = null;
        this.#writing = this.#replace(next.value);
        return this.#writing;
      }),
    };
    this.#next = next;
    return next.outcome;
  }

  /** Removes the file and its copies after the current writes. */
  async remove(): Promise<WriteOutcome> {
    await (this.#next?.outcome ?? this.#writing);
    try {
      for (const suffix of ['', '.previous', '.damaged', '.new']) {
        await rm(`${this.#path}${suffix}`, { force: true });
      }
      this.#currentWhole = false;
      this.#newer = null;
      return { ok: true };
    } catch (error) {
      return this.#failed(error);
    }
  }

  async #read(): Promise<Stored<T>> {
    const current = await this.#readCopy(this.#path);
    if (current.value !== null) {
      this.#currentWhole = true;
      return { value: current.value, from: 'current', damage: null };
    }
    if (current.damage?.code === 'HF-AGENT-101') {
      await rename(this.#path, `${this.#path}.damaged`).catch(() => undefined);
    }
    if (current.damage?.code === 'HF-AGENT-102') {
      // A file that a newer version wrote must not be replaced with an even older copy.
      this.#newer = current.damage;
      return { value: null, from: 'nothing', damage: current.damage };
    }
    const previous = await this.#readCopy(`${this.#path}.previous`);
    if (previous.damage?.code === 'HF-AGENT-102') this.#newer = previous.damage;
    const damage = this.#newer ?? current.damage ?? previous.damage;
    if (previous.value === null) return { value: null, from: 'nothing', damage };
    return { value: previous.value, from: 'previous', damage: damage ?? this.#damaged('missing') };
  }

  async #readCopy(path: string): Promise<{ value: T | null; damage: HoldfastError | null }> {
    try {
      const text = await readFile(path, 'utf8');
      return { value: this.#parse(text), damage: null };
    } catch (error) {
      if (errnoOf(error) === 'ENOENT') return { value: null, damage: null };
      if (error instanceof HoldfastError) return { value: null, damage: error };
      return { value: null, damage: this.#damaged(errnoOf(error)) };
    }
  }

  #parse(text: string): T {
    const cut = text.indexOf('\n');
    const header = JSON.parse(text.slice(0, Math.max(cut, 0))) as Partial<Header> | null;
    const body = text.slice(cut + 1);
    if (header?.kind !== this.#kind.kind) throw this.#damaged(`not of kind ${this.#kind.kind}`);
    if (header.crc32 !== checksum(body)) throw this.#damaged('wrong checksum');
    const version = header.version;
    if (typeof version !== 'number') throw this.#damaged('no version');
    if (version > this.#kind.version) {
      const values = { file: this.#path, found: version, known: this.#kind.version };
      throw new HoldfastError('HF-AGENT-102', values);
    }
    return this.#kind.parse(JSON.parse(body), version);
  }

  async #replace(value: T): Promise<WriteOutcome> {
    try {
      const body = `${JSON.stringify(value)}\n`;
      if (body.length > maxBytes) return this.#failed(new Error(`larger than ${maxBytes} bytes`));
      const header: Header = {
        kind: this.#kind.kind,
        version: this.#kind.version,
        crc32: checksum(body),
      };
      if (!this.#currentWhole) await mkdir(dirname(this.#path), { recursive: true, mode: 0o711 });
      const text = `${JSON.stringify(header)}\n${body}`;
      await replaceFile(this.#path, text, 0o600, {
        temporary: `${this.#path}.new`,
        beforeRename: () => this.#keepPrevious(),
      }).catch(async (error: unknown) => {
        // A new agent saves its state again. On a full disk, it is enough to make the present file durable.
        const present = isNoSpace(error) ? await readFile(this.#path, 'utf8').catch(() => '') : '';
        if (present !== text) throw error;
        await syncDirectory(dirname(this.#path));
      });
      this.#currentWhole = true;
      return { ok: true };
    } catch (error) {
      return this.#failed(error);
    } finally {
      if (this.#next === null) this.#writing = null;
    }
  }

  async #keepPrevious(): Promise<void> {
    if (!this.#currentWhole) return;
    await ifMissing(unlink(`${this.#path}.previous`), undefined);
    await link(this.#path, `${this.#path}.previous`);
  }

  #failed(cause: unknown): WriteOutcome {
    const reason = errnoOf(cause);
    const values = { file: this.#path, reason };
    const error = new HoldfastError('HF-AGENT-100', values, null, cause);
    return { ok: false, noSpace: isNoSpace(cause), error };
  }

  #damaged(reason: string): HoldfastError {
    return new HoldfastError('HF-AGENT-101', { file: basename(this.#path), reason });
  }
}

interface Header {
  readonly kind: string;
  readonly version: number;
  readonly crc32: string;
}

const isNoSpace = (error: unknown): boolean => ['ENOSPC', 'EDQUOT'].includes(errnoOf(error));

function checksum(text: string): string {
  return crc32(text).toString(16).padStart(8, '0');
}
