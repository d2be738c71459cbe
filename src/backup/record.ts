/**
 * What the servers of a mirror know about its backups. Each keeps all of it, so that it can report
 * and alert without the other one, and without the repository. The later change of a field wins.
 */
import { join } from 'node:path';
import * as z from 'zod';
import type { Backup, BackupFailure, BackupProof } from '../contract/backup.ts';
import { moduleDirs } from '../module/name.ts';
import type { Paths } from '../system/paths.ts';
import type { StoreKind } from '../system/store.ts';

const error = z.object({ code: z.string(), message: z.string(), hint: z.string() });
const failure: z.ZodType<BackupFailure> = z.object({ node: z.string(), wallMs: z.number(), error });
const backup: z.ZodType<Backup> = z.object({
  id: z.string(),
  wallMs: z.number(),
  node: z.string(),
  cluster: z.string(),
  kind: z.enum(['regular', 'beforeRestore']),
  dirs: z.array(z.object({ dir: z.string(), path: z.string() })),
  bytes: z.number().nullable(),
});
const proof: z.ZodType<BackupProof> = z.object({
  backupId: z.string(),
  backupWallMs: z.number(),
  node: z.string(),
  endedWallMs: z.number(),
  outcome: z.enum(['passed', 'failed', 'interrupted']),
  recoveryMs: z.number().nullable(),
  error: error.nullable(),
});

const Facts = z.object({
  latest: backup.nullable(),
  failure: failure.nullable(),
  /** Why old backups are not being removed. Its time is that of the first failure in a row. */
  forgetFailure: failure.nullable(),
  pruneFailure: failure.nullable(),
  prunedWallMs: z.number().nullable(),
  lastProof: proof.nullable(),
  lastPassedProof: proof.nullable(),
  /** The sizes of the recent backups by their short ids, because older restics store none. */
  sizes: z.array(z.tuple([z.string(), z.number()])),
});
export type Facts = z.infer<typeof Facts>;

export const BackupRecord = z.object({
  repository: z.string(),
  sinceWallMs: z.number(),
  facts: Facts,
  /** The order of the changes of each fact. */
  stamps: z.record(z.string(), z.number()),
  /** The attempts that have failed. Their names begin with their time, so the oldest sorts first. */
  rejected: z.array(z.string()),
  /** The attempts of this server that have not ended. The next agent rejects them. */
  open: z.array(z.string()),
});
export type BackupRecord = z.infer<typeof BackupRecord>;

/** The limit of the sizes, and of the rejected attempts. */
export const rememberedMax = 500;

export const recordKind: StoreKind<BackupRecord> = {
  kind: 'backups',
  version: 1,
  parse: (content) => BackupRecord.parse(content),
};

export const recordPath = (paths: Paths, module: string): string =>
  join(moduleDirs(paths, module).state, 'backups');

export function newRecord(repository: string, sinceWallMs: number): BackupRecord {
  const facts = {
    ...{ latest: null, failure: null, forgetFailure: null, pruneFailure: null, prunedWallMs: null },
    ...{ lastProof: null, lastPassedProof: null, sizes: [] },
  };
  return { repository, sinceWallMs, facts, stamps: {}, rejected: [], open: [] };
}

/** The change wins over all that this server knows, even if its clock is behind. */
export function withFacts(record: BackupRecord, facts: Partial<Facts>, wallMs: number) {
  const stamps = { ...record.stamps };
  for (const name of Object.keys(facts)) stamps[name] = Math.max(wallMs, (stamps[name] ?? 0) + 1);
  return { ...record, stamps, facts: { ...record.facts, ...facts } };
}

export function withRejected(record: BackupRecord, attempts: readonly string[]): BackupRecord {
  const rejected = [...new Set([...record.rejected, ...attempts])].sort().slice(-rememberedMax);
  return { ...record, rejected, open: record.open.filter((one) => !attempts.includes(one)) };
}

/**
 * A repository in which the former one's latest backup is found has only moved, so its schedule
 * goes on. The proofs do not, because it may be an incomplete copy.
 */
export function continued(record: BackupRecord, former: BackupRecord, found: readonly Backup[]) {
  const { latest, sizes } = former.facts;
  if (latest === null || found.every(({ id }) => id !== latest.id)) return record;
  const sinceWallMs = Math.min(record.sinceWallMs, latest.wallMs);
  return { ...withFacts(record, { sizes }, record.sinceWallMs), sinceWallMs };
}

/** Adds what another server knows about the same repository. */
export function merged(own: BackupRecord, other: BackupRecord): BackupRecord {
  if (own.repository !== other.repository) return own;
  const newer = <T>(fields: Readonly<Record<string, T>>) =>
    Object.fromEntries(
      Object.entries(fields).filter(
        ([name]) => (other.stamps[name] ?? 0) > (own.stamps[name] ?? 0),
      ),
    );
  return {
    ...withRejected(own, other.rejected),
    sinceWallMs: Math.min(own.sinceWallMs, other.sinceWallMs),
    facts: { ...own.facts, ...newer(other.facts) },
    stamps: { ...own.stamps, ...newer(other.stamps) },
  };
}
