/** Notices that a primary's writes fail for lack of space, and judges whether the secondary would do better. */
import { statfs } from 'node:fs/promises';
import type { EngineStatus } from '../../../native/engine-status.ts';

/** The alert outlasts the last failure by this time, because applications free their temporary files and try again. */
const alertMs = 30_000;
/** The secondary reports its space once a second, so it seems to have more for a moment if both disks fill. */
const confirmMs = 2000;
const pollMs = 1000;
/** A free inode counts as this much, so that one figure covers both kinds of shortage. The engine does the same. */
const inodeBytes = 64 * 1024;

/** A disk has room with this much free space, and is full with less than half of it. The gap prevents flapping. */
const enoughOf = (size: number): number => Math.min(size / 10, 256 * 2 ** 20);

export interface DiskSpacePorts {
  readonly nowMs: () => number;
  readonly dirs: () => readonly string[];
  readonly changed: () => void;
}

export class DiskSpace {
  /** True if writes have failed here, until there is room again. */
  isFull = false;
  /** True if the other server has room, too. This outlasts the primary role, so that the service does not return early. */
  isWorse = false;
  readonly #ports: DiskSpacePorts;
  #worseSinceMs: number | null = null;
  #timer: NodeJS.Timeout | undefined;
  #isServing = false;

  constructor(ports: DiskSpacePorts) {
    this.#ports = ports;
  }

  /** Takes the latest status of the engine. */
  look(status: EngineStatus): void {
    const { role, enospcAgoMs, diskSize, diskFree, peerDiskFree, backlogBytes = 0 } = status;
    this.#isServing = enospcAgoMs !== undefined && role === 'prim';
    if (enospcAgoMs === undefined || diskSize === undefined || diskFree === undefined) return;
    const enough = enoughOf(diskSize);
    this.isFull = enospcAgoMs < alertMs || (this.isFull && diskFree < enough);
    this.#poll();
    const peerFree = status.insync === true ? peerDiskFree : undefined;
    const hasPeerRoom = peerFree !== undefined && peerFree - backlogBytes >= enough;
    const nowMs = this.#ports.nowMs();
    const isBehind = this.isFull && diskFree < enough / 2 && hasPeerRoom;
    this.#worseSinceMs = isBehind ? (this.#worseSinceMs ?? nowMs) : null;
    if (nowMs - (this.#worseSinceMs ?? nowMs) >= confirmMs) this.isWorse = true;
    if (diskFree >= enough || (peerFree !== undefined && !hasPeerRoom)) this.isWorse = false;
  }

  /** Continues what a previous agent had found. */
  assumeWorse(): void {
    this.isFull = this.isWorse = true;
    this.#poll();
  }

  end(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.isFull = this.isWorse = false;
    this.#worseSinceMs = null;
  }

  /** Waits for room in the roles in which no engine reports on it. */
  #poll(): void {
    if (!this.isFull || this.#timer !== undefined) return;
    const look = async (): Promise<void> => {
      const rooms = this.#isServing ? [false] : await Promise.all(this.#ports.dirs().map(hasRoom));
      if (this.#timer !== timer) return;
      this.#timer = undefined;
      if (rooms.includes(false)) return this.#poll();
      this.end();
      this.#ports.changed();
    };
    const timer = setTimeout(() => void look(), pollMs).unref();
    this.#timer = timer;
  }
}

async function hasRoom(dir: string): Promise<boolean> {
  const disk = await statfs(dir).catch(() => null);
  if (disk === null) return false;
  const { bsize, blocks, bavail, files, ffree } = disk;
  const free = Math.min(bavail * bsize, files > 0 ? ffree * inodeBytes : Infinity);
  return free >= enoughOf(blocks * bsize);
}
