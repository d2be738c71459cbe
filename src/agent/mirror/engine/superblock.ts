/**
 * Reads the superblock of the engine, which describes this server's copy, while no engine is running.
 * docs/internals/replication.md describes the layout. Only the engine writes it.
 */
import { readFileSync } from 'node:fs';
import type { CopyState } from '../../../core/mirror/machine.ts';
import { errnoOf } from '../../../system/durable.ts';

export interface Superblock {
  readonly copy: CopyState;
  /** The highest epoch that this copy has received. The engine accepts no data of an older one. */
  readonly epoch: number;
  /** A journal outside the state folder may have changes that the files lack. */
  readonly needsJournal?: true;
}

const slotBytes = 4096;
const slots = 2;
const magic = /^HDFSUP0[12]$/;
const at = { sequence: 8, crc: 16, epoch: 40, state: 48, role: 56, clean: 60, seal: 3240 } as const;
const states: readonly CopyState[] = ['none', 'inSync', 'stale', 'failed', 'inconsistent'];

/**
 * Reads the superblock. If there is no file, there never was a copy. If the file cannot be read,
 * the copy counts as failed.
 */
export function readSuperblock(path: string): Superblock {
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    return { copy: errnoOf(error) === 'ENOENT' ? 'none' : 'failed', epoch: 0 };
  }
  let newest = 0n;
  let found: Superblock = { copy: 'failed', epoch: 0 };
  for (let index = 0; index < slots; index++) {
    const slot = bytes.subarray(index * slotBytes, (index + 1) * slotBytes);
    if (!isWhole(slot, index)) continue;
    const sequence = slot.readBigUInt64LE(at.sequence);
    const copy = states[slot.readUInt32LE(at.state)];
    if (sequence <= newest || copy === undefined) continue;
    newest = sequence;
    found = { copy, epoch: Number(slot.readBigUInt64LE(at.epoch)) };
    if (needsJournal(slot, copy)) found = { ...found, needsJournal: true };
  }
  return found;
}

/** Follows `needs_journal` in native/replica/state/super.h, for a journal with a seal. */
function needsJournal(slot: Buffer, copy: CopyState): boolean {
  if (slot.readBigUInt64LE(at.seal) === 0n) return false;
  const wasSecond = slot.readUInt32LE(at.role) === 2;
  return wasSecond ? slot.readUInt32LE(at.clean) === 0 && copy !== 'none' : copy === 'inconsistent';
}

function isWhole(slot: Buffer, index: number): boolean {
  if (slot.length !== slotBytes || !magic.test(slot.toString('latin1', 0, 8))) return false;
  if (slot.readBigUInt64LE(at.sequence) % BigInt(slots) !== BigInt(index)) return false;
  const copy = Buffer.from(slot);
  copy.writeUInt32LE(0, at.crc);
  return crc32c(copy) === slot.readUInt32LE(at.crc);
}

/**
 * Calculates the CRC-32C (RFC 3720, B.4), with a reflected polynomial, and all ones as initial
 * value and final XOR.
 */
export function crc32c(bytes: Uint8Array): number {
  let crc = 0xffffffff;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ ((crc & 1) === 0 ? 0 : 0x82f63b78);
  }
  return ~crc >>> 0;
}
