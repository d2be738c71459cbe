import { mkdir, open, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { errnoOf, syncDirectory, ifMissing } from '../../system/durable.ts';
import { Appender, type AppendTarget } from '../../system/appender.ts';
import { afterHurry, catchUp } from '../../system/hurry.ts';
import type { EventRecord } from '../../contract/agent.ts';
import { withOrderer } from './order-context.ts';

/*
 * The event journal: what happened on this node, across restarts. On disk, it consists of segments
 * `events-<first seq>.log` with lines of the form `<crc32 of the JSON, 8 hex digits> <JSON>`. The
 * oldest segments are removed when there are too many. The newest records are also kept in memory,
 * from which all queries are answered.
 */

export interface JournalOptions {
  /** The folder for the segments, which is created if it is missing. */
  readonly folder: string;
  /** The name of this node, which each record contains. */
  readonly node: string;
  wallMs(): number;
  bootMs(): number;
  /**
   * Called with a sentence when records cannot be stored, and with null when they can be stored
   * again, to raise and clear an alert.
   */
  onTrouble(message: string | null): void;
  readonly ringRecords?: number;
  readonly segmentBytes?: number;
  readonly segments?: number;
  readonly retryMs?: number;
}

/** What the caller provides for an event. The journal adds the number, the times and the node. */
export interface JournalEntry {
  readonly kind: EventRecord['kind'];
  readonly module?: string | null;
  readonly text: string;
  readonly data?: EventRecord['data'];
  /** The most characters that `data` may have as JSON, if it needs more than usual. */
  readonly dataChars?: number;
}

export interface JournalStats {
  /**
   * Number of records that were never stored because the disk could not be written for too long.
   */
  readonly lost: number;
  /**
   * Number of damaged lines found when the journal was opened, without a torn last line, which a
   * crash leaves.
   */
  readonly damaged: number;
  /** Size of a torn last line that was dropped when the journal was opened. */
  readonly tornBytes: number;
}

/**
 * Number of newest records kept in memory. They need about 2 MiB, and 20 MiB at most. The list may
 * grow to twice that before it is cut.
 */
const ringRecords = 4096;
const segmentBytes = 1024 * 1024;
const segments = 16;
const retryMs = 1000;
/**
 * Number of newest segments that are read at the start. They contain more records of the usual size
 * than are kept in memory.
 */
const readSegments = 4;
const maxTextChars = 1000;
const maxDataChars = 4000;
const segmentSyntax = /^events-(\d{12})\.log$/;

export class Journal {
  readonly #options: JournalOptions;
  readonly #appender: Appender;
  readonly #listeners = new Set<(event: EventRecord) => void>();
  #ring: EventRecord[] = [];
  #lastSeq = 0;
  #formerSeq = 0;
  #stats: JournalStats = { lost: 0, damaged: 0, tornBytes: 0 };
  /** The segments on disk by their first record numbers, oldest first. */
  #firstSeqs: number[] = [];
  #newestWholeBytes = 0;
  /** False if there are segments that cannot be read. They must not be overwritten. */
  #diskUsable = true;

  private constructor(options: JournalOptions) {
    this.#options = options;
    this.#appender = new Appender({
      target: (seq, current) => this.#target(seq, current),
      sync: true,
      maxPendingBytes: 2 * (options.segmentBytes ?? segmentBytes),
      retryMs: options.retryMs ?? retryMs,
      onTrouble: (reason) =>
        options.onTrouble(
          reason === null ? null : `cannot store events in ${options.folder}: ${reason}`,
        ),
    });
  }

  /**
   * Opens the journal. Numbering continues after the newest record, and a torn last line is
   * dropped. Never rejects: if the segments cannot be read, the journal exists only in memory until
   * it is opened again.
   */
  static async open(options: JournalOptions): Promise<Journal> {
    const journal = new Journal(options);
    try {
      await journal.#load();
    } catch (error) {
      journal.#diskUsable = false;
      options.onTrouble(
        `events in ${options.folder} cannot be read (${errnoOf(error)}); they are not stored ` +
          'until the agent is restarted',
      );
    }
    journal.#formerSeq = journal.#lastSeq;
    return journal;
  }

  /** Number of the newest record, or 0 if there is none. */
  get lastSeq(): number {
    return this.#lastSeq;
  }

  /** Number of the newest record that was there when the journal was opened. */
  get formerSeq(): number {
    return this.#formerSeq;
  }

  /**
   * Adds a record. Queries and listeners (which must not throw) see it at once, and it is stored on
   * disk soon after. Within `hurry`, the listeners and the disk wait for its end.
   */
  append(entry: JournalEntry): EventRecord {
    const record: EventRecord = {
      seq: ++this.#lastSeq,
      wallMs: this.#options.wallMs(),
      bootMs: this.#options.bootMs(),
      node: this.#options.node,
      module: entry.module ?? null,
      kind: entry.kind,
      text: entry.text.slice(0, maxTextChars),
      data: boundData(withOrderer(entry.kind, entry.data ?? {}), entry.dataChars),
    };
    this.#remember(record);
    afterHurry(() => {
      const json = JSON.stringify(record);
      if (this.#diskUsable) this.#appender.push(record.seq, `${checksum(json)} ${json}\n`);
      for (const listener of this.#listeners) listener(record);
    });
    return record;
  }

  /**
   * Returns the newest `limit` records with a number above `after`, of one module or of all, oldest
   * first.
   */
  query(options: {
    readonly after: number;
    readonly limit: number;
    readonly module: string | null;
  }): readonly EventRecord[] {
    const { after, limit, module } = options;
    const found: EventRecord[] = [];
    for (let i = this.#ring.length - 1; i >= 0 && found.length < limit; i--) {
      const record = this.#ring[i];
      if (record === undefined || record.seq <= after) break;
      if (module === null || record.module === module) found.push(record);
    }
    return found.reverse();
  }

  /**
   * Yields the records above `after` that are only on disk any more, one segment at a time. `query` has the rest.
   * Segments that cannot be read are left out.
   */
  async *older(after: number): AsyncGenerator<readonly EventRecord[]> {
    const firstSeqs = [...this.#firstSeqs];
    let seen = after;
    for (const [at, first] of firstSeqs.entries()) {
      if (seen + 1 >= (this.#ring[0]?.seq ?? 0)) return;
      if ((firstSeqs[at + 1] ?? Number.POSITIVE_INFINITY) <= seen + 1) continue;
      const bytes = await readFile(this.#segmentPath(first)).catch(() => Buffer.alloc(0));
      const records = readSegment(bytes).records.filter(({ seq }) => seq > seen);
      seen = records.at(-1)?.seq ?? seen;
      yield records;
    }
  }

  /** Calls the listener for each new record until the returned function is called. */
  onEvent(listener: (event: EventRecord) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  stats(): JournalStats {
    return { ...this.#stats, lost: this.#stats.lost + this.#appender.lost() };
  }

  /**
   * Resolves with true when all records so far are durable, or with false if they cannot be stored
   * now.
   */
  flush(): Promise<boolean> {
    catchUp();
    return this.#appender.flush();
  }

  close(): Promise<void> {
    catchUp();
    return this.#appender.close();
  }

  #remember(record: EventRecord): void {
    this.#ring.push(record);
    const most = this.#options.ringRecords ?? ringRecords;
    // Cutting the array occasionally is cheaper than shifting it for each record.
    if (this.#ring.length >= 2 * most) this.#ring = this.#ring.slice(-most);
  }

  async #load(): Promise<void> {
    const firstSeqs = await this.#listSegments();
    const newest = firstSeqs.at(-1);
    for (const first of firstSeqs.slice(-readSegments)) {
      const bytes = await readFile(this.#segmentPath(first));
      const read = readSegment(bytes);
      for (const record of read.records) {
        if (record.seq <= this.#lastSeq) {
          this.#count({ damaged: 1 });
          continue;
        }
        const gap = record.seq - this.#lastSeq - 1;
        if (this.#lastSeq > 0) this.#count({ lost: gap });
        this.#lastSeq = record.seq;
        this.#remember(record);
      }
      const tail = bytes.length - read.wholeBytes;
      this.#count({ damaged: read.damaged });
      if (first === newest) this.#count({ tornBytes: tail });
      else if (tail > 0) this.#count({ damaged: 1 });
      this.#newestWholeBytes = read.wholeBytes;
    }
    this.#ring = this.#ring.slice(-(this.#options.ringRecords ?? ringRecords));
    this.#firstSeqs = firstSeqs;
  }

  #count(more: Partial<JournalStats>): void {
    const { lost, damaged, tornBytes } = this.#stats;
    this.#stats = {
      lost: lost + (more.lost ?? 0),
      damaged: damaged + (more.damaged ?? 0),
      tornBytes: tornBytes + (more.tornBytes ?? 0),
    };
  }

  /** Returns the segment for the record `seq`: the newest one, or a new one if that is full. */
  async #target(seq: number, current: AppendTarget | null): Promise<AppendTarget> {
    const most = this.#options.segmentBytes ?? segmentBytes;
    if (current !== null) {
      this.#newestWholeBytes = current.size;
      if (current.size < most) return current;
      await current.handle.close();
    }
    await mkdir(this.#options.folder, { recursive: true, mode: 0o750 });
    const newest = this.#firstSeqs.at(-1);
    if (newest !== undefined && this.#newestWholeBytes < most) {
      const handle = await open(this.#segmentPath(newest), 'r+');
      // Everything after the last complete line is a torn line.
      await handle.truncate(this.#newestWholeBytes);
      return { handle, size: this.#newestWholeBytes };
    }
    const handle = await open(this.#segmentPath(seq), 'w', 0o640);
    await syncDirectory(this.#options.folder);
    this.#firstSeqs.push(seq);
    this.#newestWholeBytes = 0;
    while (this.#firstSeqs.length > (this.#options.segments ?? segments)) {
      await rm(this.#segmentPath(this.#firstSeqs[0] ?? 0), { force: true });
      this.#firstSeqs.shift();
    }
    return { handle, size: 0 };
  }

  async #listSegments(): Promise<number[]> {
    const names = await ifMissing(readdir(this.#options.folder), []);
    return names
      .map((name) => segmentSyntax.exec(name)?.[1])
      .filter((digits) => digits !== undefined)
      .map(Number)
      .sort((a, b) => a - b);
  }

  #segmentPath(firstSeq: number): string {
    return join(this.#options.folder, `events-${String(firstSeq).padStart(12, '0')}.log`);
  }
}

/** Returns the records of a segment. `wholeBytes` is the position after the last valid line. */
function readSegment(bytes: Buffer): {
  records: EventRecord[];
  damaged: number;
  wholeBytes: number;
} {
  const records: EventRecord[] = [];
  let damaged = 0;
  let wholeBytes = 0;
  let badSinceWhole = 0;
  for (let at = 0; at < bytes.length;) {
    const end = bytes.indexOf(0x0a, at);
    if (end < 0) break;
    const record = readLine(bytes.toString('utf8', at, end));
    at = end + 1;
    if (record === null) {
      badSinceWhole++;
      continue;
    }
    records.push(record);
    damaged += badSinceWhole;
    badSinceWhole = 0;
    wholeBytes = at;
  }
  return { records, damaged, wholeBytes };
}

function readLine(line: string): EventRecord | null {
  const json = line.slice(9);
  if (line[8] !== ' ' || line.slice(0, 8) !== checksum(json)) return null;
  // The checksum proves that these are the bytes that were written, so they are a record.
  return JSON.parse(json) as EventRecord;
}

/** Replaces data that is too large or cannot be expressed in JSON with the reason for that. */
function boundData(data: EventRecord['data'], most = maxDataChars): EventRecord['data'] {
  try {
    return JSON.stringify(data).length <= most ? data : { left_out: 'too large' };
  } catch {
    return { left_out: 'not expressible in JSON' };
  }
}

function checksum(json: string): string {
  return crc32(json).toString(16).padStart(8, '0');
}
