/**
 * A copy as it is on disk, and the choice of which of two copies continues. It follows the rules of
 * native/replica/state/lineage.cc.
 */
import type { CopyState } from '../core/mirror/types.ts';

/** One change. Its LSN is its place in the log, starting at 1. */
export interface Entry {
  readonly epoch: number;
  readonly id: number;
}

export interface EpochStart {
  readonly epoch: number;
  /** The LSN before its first change. */
  readonly first: number;
  readonly node: number;
  readonly alone: boolean;
}

/** The place of a change in the history. */
export interface Position {
  readonly epoch: number;
  readonly lsn: number;
}

export const origin: Position = { epoch: 0, lsn: 0 };

export function positionOf({ log }: CopyDisk, lsn: number): Position {
  return { epoch: log[lsn - 1]?.epoch ?? 0, lsn };
}

const isAfter = (a: Position, b: Position): boolean => (a.epoch - b.epoch || a.lsn - b.lsn) > 0;

export const later = (a: Position, b: Position): Position => (isAfter(a, b) ? a : b);

/** Returns true if the target knows that the source once had more than now. */
export function wentBack(source: CopyDisk, target: CopyDisk): boolean {
  return isAfter(target.shared, later(source.shared, source.promoted));
}

/** What survives a loss of power. Of `log`, everything up to `durable` survives, and by chance more. */
export interface CopyDisk {
  /** Every acknowledgement waits for the peer. */
  required: boolean;
  state: CopyState;
  role: 'none' | 'prim' | 'second';
  /** It was stopped in an orderly way, with nothing in transit. */
  clean: boolean;
  history: readonly EpochStart[];
  log: Entry[];
  durable: number;
  /** For a primary: the peer does not follow, and counts again only after a resynchronisation. */
  left: boolean;
  /** For a secondary: an operator ordered its content to be replaced. */
  anew: boolean;
  /** For an inconsistent copy: the whole state to which the undo log leads back. */
  base: readonly Entry[] | null;
  /** A watermark: both servers had everything up to here. */
  shared: Position;
  /** A watermark: what this copy had when it last changed from secondary to primary. */
  promoted: Position;
}

export function blankCopy(): CopyDisk {
  return {
    required: true,
    state: 'none',
    role: 'none',
    clean: true,
    history: [],
    log: [],
    durable: 0,
    left: true,
    anew: false,
    base: null,
    shared: origin,
    promoted: origin,
  };
}

export function addEpoch(disk: CopyDisk, start: EpochStart): void {
  const kept = disk.history.filter((entry) => entry.first <= start.first);
  disk.history = [...kept, start].slice(-128);
}

/** Simulates a loss of power: of the changes that were not durable, only those up to a random point survive. */
export function losePower(disk: CopyDisk, chance: () => number): void {
  const loose = disk.log.length - disk.durable;
  if (loose > 0) disk.log.length = disk.durable + Math.floor(chance() * (loose + 1));
  disk.durable = disk.log.length;
}

/** Reverts a resynchronisation that cannot continue. The state before it is whole, but old. */
export function takeBack(disk: CopyDisk): void {
  disk.log = (disk.base ?? []).slice();
  disk.durable = disk.log.length;
  disk.base = null;
  disk.state = 'stale';
}

/** Returns how many changes two logs have in common from the start. */
export function commonEnd(a: readonly Entry[], b: readonly Entry[]): number {
  const end = Math.min(a.length, b.length);
  let at = 0;
  while (at < end && isSame(a[at], b[at])) at++;
  return at;
}

function isSame(a: Entry | undefined, b: Entry | undefined): boolean {
  return a !== undefined && b !== undefined && a.epoch === b.epoch && a.id === b.id;
}

/**
 * How a copy joins again. follow: it is in sync and takes part in acknowledging. catchUp: it lacks the end of the
 * log. state: the differences are sent. null: refused, because the target has changes that the source does not
 * have.
 */
export type Rejoin = 'follow' | 'catchUp' | 'state' | null;

export function rejoin(source: CopyDisk, target: CopyDisk): Rejoin {
  if (target.state === 'failed') return null;
  if (target.anew) return 'state';
  const place = target.state === 'inconsistent' ? (target.base ?? []) : target.log;
  const common = commonEnd(source.log, place);
  const wasPrimary = target.role === 'prim' && !target.clean;
  // The source still has what the target, a primary that lost power, lost from its own disk: the target's
  // superblock knew how far it was.
  const isPrefix = wasPrimary && common === place.length;
  if (!isPrefix && aloneAfter(target, place.length, common, wasPrimary)) return null;
  if (wasPrimary || place.length > common) return isNewer(source, target, common) ? 'state' : null;
  if (target.state === 'inconsistent' || target.state === 'none') return 'state';
  return target.state === 'inSync' && source.required && !source.left ? 'follow' : 'catchUp';
}

function isNewer(source: CopyDisk, target: CopyDisk, common: number): boolean {
  if (source.log.length > common) return true;
  const known = (a: EpochStart): boolean =>
    target.history.some((b) => a.epoch === b.epoch && a.first === b.first && a.node === b.node);
  return source.history.some((start) => start.first >= common && !known(start));
}

/**
 * Returns true if this server alone acknowledged changes after `lsn`. noEnd: it may have more changes than it can
 * tell.
 */
function aloneAfter(disk: CopyDisk, length: number, lsn: number, noEnd: boolean): boolean {
  return disk.history.some((start, i) => {
    if (!start.alone || start.first > length) return false;
    const next = disk.history[i + 1];
    if (next !== undefined && next.first <= length) return next.first > lsn;
    return noEnd || length > lsn;
  });
}
