/**
 * Generates a small concurrent program. Each program draws a few of the ways to change a file and to confirm that, and
 * keeps to them, as real ones do. A fault that needs a certain combination, or the absence of some call, then comes up
 * far more often than if every program did everything.
 */
import { constants } from 'node:fs';
import type { Chance } from '../../../src/sim/kit.ts';
import { type Call, type Cell, nameValue, type Step } from './step.ts';

const vectored = ['write', 'aio_write', 'uring_write'];
const transfers = [...vectored, 'store', 'splice', 'sendfile', 'copy_file_range'];
const ofWholeFile = ['append', 'truncate', 'chmod', 'setxattr'];
/** In this list and the others, what is repeated is chosen more often. */
const ways = [...vectored, ...transfers, ...ofWholeFile, 'fallocate', 'fallocate', 'name', 'name'];
const plainSyncs = ['fsync', 'fdatasync'];
const asyncSyncs = plainSyncs.flatMap((call) => [`aio_${call}`, `uring_${call}`]);
const syncs = [...plainSyncs, ...plainSyncs, ...plainSyncs, ...asyncSyncs, 'msync'];
const isAsync = (call: string): boolean => /^(aio|uring)_/.test(call);

const { S_IFDIR, S_IFIFO, S_IFLNK, S_IFMT, S_IFREG } = constants;
const made = {
  creat: S_IFREG,
  tmpfile: S_IFREG,
  mkdir: S_IFDIR,
  mkfifo: S_IFIFO,
  symlink: S_IFLNK,
};

export const maxThreads = 4;
/** Each thread has this many blocks of the file. They fill whole pages, which mappings and direct writes need. */
const share = 16;
/** With the largest, a write can exceed the 1 MiB of a FUSE request. */
const blockSizes = [512, 512, 512, 4096, 4096, 4096, 4096, 16_384, 16_384, 81_920];

interface Thread {
  readonly number: number;
  readonly firstBlock: number;
  readonly names: readonly Cell[];
  /** The number of its asynchronous steps that it has not waited for. */
  pending: number;
}

type Effects = Step['effects'];

export class Program {
  readonly #chance: Chance;
  readonly #ids: { next: number };
  readonly #folders: readonly [string, string];
  readonly #path: string;
  readonly #blockSize: number;
  readonly #blocks: readonly Cell[];
  readonly #whole: Record<'size' | 'mode' | 'attribute', Cell>;
  readonly #threads: readonly Thread[];
  /** The thread with the last blocks. It alone changes the size and the attributes. */
  readonly #owner: Thread;
  /** A further thread, which changes nothing. */
  readonly #bystander: Thread;
  readonly #ways: readonly string[];
  readonly #syncs: readonly string[];
  readonly #isOnVolume: boolean;
  readonly #odds: Record<'direct' | 'synchronous' | 'ordered', number>;
  /** The thread that has synced last. Real programs tend to leave that to the same one. */
  #flusher: Thread;
  readonly #values = new Map<Cell, number>();
  readonly #steps: Step[] = [];

  /** Programs that run together share `ids`, and their `firstThread` is `maxThreads` apart. */
  constructor(
    chance: Chance,
    ids: { next: number },
    folder: string,
    firstThread: number,
    isOnVolume = false,
  ) {
    const path = `${folder}/file`;
    const size = chance.pick(blockSizes);
    const few = (all: readonly string[]) =>
      Array.from({ length: chance.pick([1, 1, 2, 3, 6]) }, () => chance.pick(all));
    this.#chance = chance;
    this.#isOnVolume = isOnVolume;
    this.#ids = ids;
    this.#folders = [folder, `${folder}/below`];
    this.#path = path;
    this.#blockSize = size;
    this.#threads = Array.from({ length: chance.pick([1, 2, 2, 3, 3]) }, (_, n) => ({
      number: firstThread + n,
      firstBlock: n * share,
      names: ['a', 'b', 'below/c'].map((name) => ({ kind: 'name', path: `${folder}/${name}${n}` })),
      pending: 0,
    }));
    this.#owner = this.#threads.at(-1) as Thread;
    this.#bystander = {
      number: firstThread + maxThreads - 1,
      firstBlock: 0,
      names: [],
      pending: 0,
    };
    this.#flusher = chance.pick(this.#threads);
    this.#blocks = Array.from({ length: this.#threads.length * share }, (_, n) => ({
      kind: 'block',
      path,
      from: n * size,
      to: (n + 1) * size,
    }));
    this.#whole = {
      size: { kind: 'size', path },
      mode: { kind: 'mode', path },
      attribute: { kind: 'attribute', path },
    };
    // The file is created with this mode, and a chmod that keeps it has nothing to wait for.
    this.#values.set(this.#whole.mode, S_IFREG + 0o644);
    this.#ways = few(ways);
    this.#syncs = few(isOnVolume ? [...syncs, 'syncfs', 'syncfs', 'syncfs'] : syncs);
    this.#odds = {
      direct: chance.pick([0, 0.5, 1]),
      synchronous: chance.pick([0, 0, 0.3, 1]),
      ordered: chance.pick([0.3, 0.8, 1]),
    };
  }

  /** Returns the steps that create the program's folders and its file durably. */
  begin(): Step[] {
    const owner = this.#owner;
    for (const path of this.#folders) this.#add(owner, { call: 'mkdir', path });
    this.#truncate(owner.firstBlock + share / 2);
    for (const path of [this.#path, ...this.#folders, '.']) {
      this.#add(owner, { call: 'fsync', path });
    }
    return this.#take();
  }

  /** Returns the next few changes and syncs. All earlier steps must be over before they begin. */
  next(): Step[] {
    const chance = this.#chance;
    for (let turns = chance.pick([1, 1, 2, 3]); turns > 0; turns--) {
      if (chance.is(0.3)) this.#change(chance.pick(this.#threads));
      const writer = this.#change(chance.pick(this.#threads));
      for (let n = chance.pick([0, 1, 1, 1, 2]); n > 0; n--) {
        this.#sync(chance.is(0.6) ? writer : chance.pick(this.#threads));
      }
    }
    if (chance.is(0.05)) return this.close();
    return this.#take();
  }

  /** Usually syncs the file. A later confirmation that forgets a new change then has no old one to wait for by luck. */
  settle(): Step[] {
    if (this.#chance.is(0.8)) this.#add(this.#bystander, { call: 'fsync', path: this.#path });
    return this.#take();
  }

  /** Returns one change and a sync that follows it. While the link is held, a file gets no further than that anyway. */
  probe(): Step[] {
    this.#change(this.#chance.pick(this.#threads));
    for (const thread of this.#threads) this.#reap(thread);
    const after = this.#steps.at(-1)?.id ?? 0;
    const changes = this.#take();
    this.#sync(this.#chance.is(0.7) ? this.#flusher : this.#chance.pick(this.#threads));
    return [...changes, ...this.#take().map((step) => ({ ...step, after }))];
  }

  close(): Step[] {
    for (const thread of [...this.#threads, this.#bystander]) {
      this.#reap(thread);
      this.#add(thread, { call: 'close' });
    }
    return this.#take();
  }

  #take(): Step[] {
    for (const thread of this.#threads) this.#reap(thread);
    return this.#steps.splice(0);
  }

  #valueOf(cell: Cell): number {
    return this.#values.get(cell) ?? 0;
  }

  /** The size of the file in blocks. */
  get #end(): number {
    return this.#valueOf(this.#whole.size) / this.#blockSize;
  }

  /** The permissions that the next step gives a file. */
  get #permissions(): number {
    return this.#ids.next % 0o1000;
  }

  #add(thread: Thread, call: Call, results: Effects = []): void {
    const effects = results.filter(([cell, value]) => this.#valueOf(cell) !== value);
    for (const [cell, value] of effects) this.#values.set(cell, value);
    const isOrdered = call.call !== 'reap' && this.#chance.is(this.#odds.ordered);
    const after = isOrdered ? (this.#steps.at(-1)?.id ?? 0) : 0;
    this.#steps.push({ ...call, id: this.#ids.next++, thread: thread.number, after, effects });
    if (!isAsync(call.call)) return;
    thread.pending++;
    if (this.#chance.is(0.25)) this.#reap(thread);
  }

  #reap(thread: Thread): void {
    if (thread.pending > 0) this.#add(thread, { call: 'reap' });
    thread.pending = 0;
  }

  #sync(thread: Thread): void {
    this.#flusher = thread;
    const chance = this.#chance;
    const call = chance.pick(this.#syncs);
    const isOfFolder = chance.pick(this.#ways) === 'name';
    this.#add(thread, {
      call: isOfFolder && call === 'msync' ? 'fsync' : call,
      path: isOfFolder ? chance.pick(this.#folders) : this.#path,
    });
  }

  /** Returns the thread that makes the change, which is the owner if no other may. */
  #change(wanted: Thread): Thread {
    const way = this.#chance.pick(this.#ways);
    const thread = ofWholeFile.includes(way) ? this.#owner : wanted;
    // A thread's changes never overlap in time, so that each of its cells has one order of values.
    this.#reap(thread);
    const call = { call: way, path: this.#path };
    const first = thread.firstBlock + this.#chance.below(share);
    const isFull = this.#end === this.#blocks.length;
    if (way === 'name') this.#changeName(thread);
    else if (way === 'chmod') {
      this.#add(thread, call, [[this.#whole.mode, S_IFREG + this.#permissions]]);
    } else if (way === 'setxattr') {
      this.#add(thread, call, [[this.#whole.attribute, this.#ids.next]]);
    } else if (way === 'truncate' || (way === 'append' && isFull)) {
      this.#truncate(this.#chance.is(0.2) ? thread.firstBlock : first);
    } else if (way === 'append') this.#changeBlocks(thread, 'write', this.#end, ['O_APPEND']);
    else this.#changeBlocks(thread, way, first, []);
    return thread;
  }

  #truncate(end: number): void {
    const offset = end * this.#blockSize;
    const call = end === 0 && this.#chance.is(0.5) ? 'creat' : 'truncate';
    this.#add(this.#owner, { call, path: this.#path, offset }, [
      [this.#whole.size, offset],
      ...this.#blocks.slice(end).map((cell) => [cell, 0] as const),
    ]);
  }

  #changeBlocks(thread: Thread, call: string, first: number, flags: string[]): void {
    const chance = this.#chance;
    const count = 1 + chance.below(thread.firstBlock + share - first);
    const end = first + count;
    if (call === 'store' && end > this.#end) this.#truncate(end);
    if (call !== 'store') flags.push(...this.#flagsFor(call));
    let word: number | null = this.#ids.next;
    if (call === 'fallocate') {
      const mode = chance.pick([[], ['FALLOC_FL_ZERO_RANGE'], ['FALLOC_FL_PUNCH_HOLE']]);
      // On some kernels, even a bare ext4 ignores O_SYNC when it zeroes or frees whole blocks.
      if (this.#isOnVolume && mode.length > 0) flags.length = 0;
      flags.push(...mode);
      word = mode.length === 0 ? null : 0;
    }
    const blocks = this.#blocks.slice(first, end);
    const effects = word === null ? [] : blocks.map((cell) => [cell, word] as const);
    if (end > this.#end && !flags.includes('FALLOC_FL_PUNCH_HOLE')) {
      effects.push([this.#whole.size, end * this.#blockSize]);
    }
    const range = { offset: first * this.#blockSize, length: count * this.#blockSize };
    const names = { path: this.#path, other: `${this.#folders[0]}/source${thread.number}` };
    const parts = chance.is(0.7) ? count : 1;
    this.#add(thread, { call, flags, parts, ...names, ...range }, effects);
  }

  #flagsFor(call: string): string[] {
    const chance = this.#chance;
    // Only direct writes are really asynchronous.
    const isDirect = chance.is(this.#odds.direct) || (isAsync(call) && chance.is(0.6));
    const flags = isDirect ? ['O_DIRECT'] : [];
    if (!chance.is(this.#odds.synchronous)) return flags;
    const prefix = vectored.includes(call) ? chance.pick(['O', 'RWF']) : 'O';
    return [...flags, `${prefix}_${chance.pick(['SYNC', 'DSYNC'])}`];
  }

  #changeName(thread: Thread): void {
    const chance = this.#chance;
    const [from, to] = [chance.pick(thread.names), chance.pick(thread.names)];
    const [moved, replaced] = [this.#valueOf(from), this.#valueOf(to)];
    const hasFolder = [moved, replaced].some((value) => (value & S_IFMT) === S_IFDIR);
    const paths = { path: from.path, other: to.path };
    if (moved === 0) {
      const [call, type] = chance.pick(Object.entries(made));
      const mode = type + (call === 'symlink' ? 0o777 : this.#permissions);
      const value = nameValue(mode, call === 'tmpfile' ? this.#ids.next : 0);
      this.#add(thread, { call, path: from.path, length: this.#blockSize }, [[from, value]]);
    } else if (moved === replaced) {
      this.#add(thread, { call: 'remove', path: from.path }, [[from, 0]]);
    } else if (replaced === 0 && !hasFolder && chance.is(0.5)) {
      this.#add(thread, { call: 'link', ...paths }, [[to, moved]]);
    } else {
      const isExchange = replaced !== 0 && (hasFolder || chance.is(0.3));
      this.#add(
        thread,
        { call: 'rename', ...paths, flags: isExchange ? ['RENAME_EXCHANGE'] : [] },
        [
          [to, moved],
          [from, isExchange ? replaced : 0],
        ],
      );
    }
  }
}
