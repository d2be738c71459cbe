/**
 * Reads the records that a witness keeps, directly from its directory. native/witness/store.cc describes the
 * layout.
 */
import { createHash } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ArbiterRecord } from '../core/mirror/types.ts';
import { parseRecord } from './record.ts';
import { readRecord } from './witness-wire.ts';
import { ifMissing } from '../system/durable.ts';

export interface KeptRecord {
  readonly clusterId: string;
  readonly module: string;
  /** null if the file is damaged. */
  readonly record: ArbiterRecord | null;
}

/** Offsets in a file, and the size of the file. */
const at = { module: 32, record: 64, sha256: 96, size: 128 } as const;
const magic = Buffer.from('HFWTNIT1', 'latin1');

/** Returns all records of all clusters, sorted by name. Rejects with the errno error if a folder cannot be read. */
export async function keptRecords(state: string): Promise<readonly KeptRecord[]> {
  const kept: KeptRecord[] = [];
  const clusters = (await readdir(state)).filter((name) => /^[0-9a-f]{16}$/.test(name));
  for (const clusterId of clusters.toSorted()) {
    const folder = join(state, clusterId, 'records');
    for (const module of (await namesIn(folder)).toSorted()) {
      const record = parseFile(await readFile(join(folder, module)), module);
      kept.push({ clusterId, module, record });
    }
  }
  return kept;
}

/**
 * Returns the names of the records. Names that begin with a dot belong to records that were set aside or are being
 * written.
 */
async function namesIn(folder: string): Promise<string[]> {
  // The folder is missing if the cluster joined while no witness was running.
  return (await ifMissing(readdir(folder), [])).filter((name) => !name.startsWith('.'));
}

function parseFile(bytes: Buffer, module: string): ArbiterRecord | null {
  if (bytes.length !== at.size || !bytes.subarray(0, 8).equals(magic)) return null;
  const digest = createHash('sha256').update(bytes.subarray(0, at.sha256)).digest();
  if (!digest.equals(bytes.subarray(at.sha256))) return null;
  const name = bytes.toString('latin1', at.module, at.record).replace(/\0+$/, '');
  if (name !== module) return null;
  try {
    return parseRecord(readRecord(bytes, at.record));
  } catch {
    return null;
  }
}
