/**
 * Evaluates the measurements of the resync benchmark: which blocks changed, what was sent, and how
 * long the application waited.
 */
import type { Target } from '../suite/form.ts';
import { median, percentile, plain, randomOf } from '../suite/statistics.ts';

/**
 * The size of the blocks in which changes are recorded. The benchmark changes the tree in blocks of
 * the same size.
 */
export const blockBytes = 4096;

/**
 * Chooses the blocks that change: a fraction `part` of all blocks, but at least one, without
 * repetition and in ascending order.
 */
export function chosenBlocks(blocks: number, part: number, seed: number): readonly number[] {
  const wanted = Math.min(blocks, Math.max(1, Math.round(blocks * part)));
  const random = randomOf(seed);
  const chosen: number[] = [];
  // Algorithm S from Knuth, The Art of Computer Programming, vol. 2.
  for (let block = 0; chosen.length < wanted; block++) {
    if ((blocks - block) * random() < wanted - chosen.length) chosen.push(block);
  }
  return chosen;
}

export interface Run {
  readonly file: number;
  readonly offset: number;
  readonly bytes: number;
}

/** Converts blocks to ranges in files of `fileBytes`, and joins adjacent blocks. */
export function runsOf(blocks: readonly number[], fileBytes: number): readonly Run[] {
  const runs: Run[] = [];
  for (const block of blocks) {
    const at = block * blockBytes;
    const file = Math.floor(at / fileBytes);
    const offset = at % fileBytes;
    const last = runs.at(-1);
    if (last?.file === file && last.offset + last.bytes === offset) {
      runs[runs.length - 1] = { ...last, bytes: last.bytes + blockBytes };
    } else {
      runs.push({ file, offset, bytes: blockBytes });
    }
  }
  return runs;
}

/** A single write of the application. */
export interface Operation {
  /** The start of the write in ms, on the clock that all processes of the machine share. */
  readonly atMs: number;
  readonly us: number;
}

/**
 * Returns the durations, in us, of all writes that were in progress at any time between the two
 * moments.
 */
export function waitsWithin(
  operations: readonly Operation[],
  fromMs: number,
  toMs: number,
): readonly number[] {
  return operations
    .filter(({ atMs, us }) => atMs + us / 1000 >= fromMs && atMs <= toMs)
    .map(({ us }) => us);
}

/** Returns how many writes a second began between the two moments. */
export function rateWithin(operations: readonly Operation[], fromMs: number, toMs: number): number {
  const begun = operations.filter(({ atMs }) => atMs >= fromMs && atMs < toMs);
  return (1000 * begun.length) / (toMs - fromMs);
}

/** Returns the bytes that a network device has sent and received, from /proc/net/dev. */
export function wireBytes(text: string, device: string): number {
  for (const line of text.split('\n')) {
    const [name, rest] = line.split(':');
    if (name?.trim() !== device || rest === undefined) continue;
    const fields = rest.trim().split(/\s+/).map(Number);
    return (fields[0] ?? Number.NaN) + (fields[8] ?? Number.NaN);
  }
  throw new Error(`there is no device ${device}`);
}

/** One return of the peer, with or without an application that writes. */
export interface Pass {
  readonly changedBytes: number;
  /** The kind of resync that the engine chose. */
  readonly kind: string;
  /** All bytes on the network, in both directions. */
  readonly wireBytes: number;
  /** Bytes read from the source's files. */
  readonly readBytes: number;
  /** Bytes that the block device of the target has written. */
  readonly writtenBytes?: number;
  /** The time from the start of the peer until it is in sync. */
  readonly backMs: number;
  /** The time from the first step of the resync until the peer is in sync. */
  readonly resyncMs: number;
}

/** The durations of the application's writes around a resync, in us. */
export interface Waits {
  readonly alone: readonly number[];
  readonly during: readonly number[];
  readonly after: readonly number[];
  /** For each resync, the rate of writes during it relative to that in sync afterwards. */
  readonly kept: readonly number[];
}

/** With fewer writes than this, a p99 is meaningless. */
export const fewest = 100;

/** Returns the 99th percentile, or NaN if there are too few values. */
export function p99(waits: readonly number[]): number {
  return waits.length < fewest ? Number.NaN : percentile(waits, 0.99);
}

/** The table row for one fraction of changed data. */
export interface Row {
  readonly part: number;
  readonly kind: string;
  readonly changedBytes: number;
  readonly sentShare: number;
  readonly readShare: number;
  readonly writtenShare: number;
  readonly backMs: number;
  /** Changed bytes per second of the resync. */
  readonly bytesPerS: number;
  /** The same, relative to the slower of the link and the disk. */
  readonly ofLimit: number;
  readonly loadedMs: number;
  readonly loadedBytesPerS: number;
  /** The speed under load, relative to that without it. */
  readonly ofIdle: number;
  readonly writerKeeps: number;
  readonly writes: number;
  readonly p99Alone: number;
  readonly p99During: number;
  readonly p99After: number;
}

export const perS = ({ changedBytes, resyncMs }: Pass) => (changedBytes * 1000) / resyncMs;

export const writtenShareOf = ({ writtenBytes = Number.NaN, changedBytes }: Pass) =>
  writtenBytes / changedBytes;

/**
 * Returns the medians over the passes. The durations of the writes are evaluated for all passes
 * together.
 */
export function rowOf(
  part: number,
  quiet: readonly Pass[],
  loaded: readonly Pass[],
  waits: Waits,
  limitBytesPerS: number,
): Row {
  const of = (passes: readonly Pass[], pick: (pass: Pass) => number) => median(passes.map(pick));
  const bytesPerS = of(quiet, perS);
  return {
    part,
    kind: [...new Set(quiet.map(({ kind }) => kind))].join(', '),
    changedBytes: of(quiet, ({ changedBytes }) => changedBytes),
    sentShare: of(quiet, (pass) => pass.wireBytes / pass.changedBytes),
    readShare: of(quiet, (pass) => pass.readBytes / pass.changedBytes),
    writtenShare: of(quiet, writtenShareOf),
    backMs: of(quiet, ({ backMs }) => backMs),
    bytesPerS,
    ofLimit: bytesPerS / limitBytesPerS,
    loadedMs: of(loaded, ({ resyncMs }) => resyncMs),
    loadedBytesPerS: of(loaded, perS),
    ofIdle: of(loaded, perS) / bytesPerS,
    writerKeeps: median(waits.kept),
    writes: waits.during.length,
    p99Alone: p99(waits.alone),
    p99During: p99(waits.during),
    p99After: p99(waits.after),
  };
}

/** Returns the figures that have a target. */
export function targetsOf(rows: readonly Row[]): readonly Target[] {
  return rows.flatMap((row) => {
    const part = (row.part * 100).toFixed(1);
    const most = (id: string, what: string, value: number, limit: number): Target => ({
      id: `resync-${id}-${part}`,
      what: `${part} % changed: ${what}`,
      figure: plain(value),
      digits: 3,
      relation: '<=',
      limit,
    });
    const least = (...same: Parameters<typeof most>): Target => ({
      ...most(...same),
      relation: '>=',
    });
    // Smaller parts are scattered blocks, and their resync is too short for a rate.
    const large = [
      least('speed', 'speed / the slower of link and disk', row.ofLimit, 0.7),
      least('loaded', 'speed under a busy writer / without it', row.ofIdle, 0.5),
      least('writer', "the writer's rate meanwhile / in sync", row.writerKeeps, 0.5),
      most('written', 'bytes that the secondary writes / bytes changed', row.writtenShare, 2.1),
    ];
    return [
      most('sent', 'bytes sent / bytes changed', row.sentShare, 1.1),
      most('read', 'bytes read / bytes changed', row.readShare, 1.1),
      ...(row.part === 1 ? large : []),
    ];
  });
}

/** The interval between two points of a throughput plot, in ms. */
const binMs = 100;

/**
 * Returns the operations per second over time, in seconds since `zeroMs`. The last interval is left
 * out because it may be incomplete.
 */
export function throughputOf(operations: readonly Operation[], zeroMs: number): [number, number][] {
  const [first] = operations;
  const last = operations.at(-1);
  if (first === undefined || last === undefined) return [];
  const bins = Math.floor((last.atMs - first.atMs) / binMs) + 1;
  const counts = Array.from({ length: bins }, () => 0);
  for (const { atMs } of operations) {
    const bin = Math.floor((atMs - first.atMs) / binMs);
    counts[bin] = (counts[bin] ?? 0) + 1;
  }
  return counts
    .slice(0, -1)
    .map((count, bin) => [(first.atMs + bin * binMs - zeroMs) / 1000, (count * 1000) / binMs]);
}
