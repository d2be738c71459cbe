/**
 * How backups are stored as snapshots of restic. Files have their real paths, the host is the
 * server's name, and tags say the rest (docs/reference/backups.md).
 */
import * as z from 'zod';
import type { Backup, BackupDirectory, BackupProgress } from '../contract/backup.ts';
import { HoldfastError } from '../errors.ts';
import type { Repository } from './repository.ts';
import { askRestic, messageIn, type ResticOptions, runRestic } from './restic.ts';

const Snapshot = z.object({
  id: z.string(),
  time: z.string(),
  hostname: z.string().default(''),
  tags: z.array(z.string()).default([]),
  summary: z.object({ total_bytes_processed: z.number() }).optional(),
});
type Snapshot = z.infer<typeof Snapshot>;
const Forgotten = z.array(z.object({ remove: z.array(Snapshot).nullish() }));

const kindTags = { regular: 'holdfast', beforeRestore: 'holdfast-before-restore' } as const;
/** Removing snapshots moves no data, but there may be thousands. */
const forgetMs = 30 * 60_000;
/** Scheduled backups wait for pruning. */
const pruneMs = 4 * 3600_000;

/** restic splits tags at commas, and trims them. */
const escaped = (path: string): string => path.replace(/[%,=\s]/g, encodeURIComponent);

const tagOf = ({ dir, path }: BackupDirectory): string =>
  ['dir', ...new Set([dir, path])].map(escaped).join('=');

const valuesOf = ({ tags }: Snapshot, name: string): string[] =>
  tags.filter((tag) => tag.startsWith(`${name}=`)).map((tag) => tag.slice(name.length + 1));

const isFrom = (snapshot: Snapshot, attempts: readonly string[]): boolean =>
  valuesOf(snapshot, 'attempt').some((one) => attempts.includes(one));

function backupOf(snapshot: Snapshot): Backup {
  return {
    id: snapshot.id,
    wallMs: Date.parse(snapshot.time),
    node: snapshot.hostname,
    cluster: valuesOf(snapshot, 'cluster')[0] ?? '',
    kind: valuesOf(snapshot, kindTags.regular).length > 0 ? 'regular' : 'beforeRestore',
    dirs: valuesOf(snapshot, 'dir').map((value) => {
      const [dir = '', path = dir] = value.split('=').map(decodeURIComponent);
      return { dir, path };
    }),
    bytes: snapshot.summary?.total_bytes_processed ?? null,
  };
}

async function snapshotsIn(repository: Repository, signal?: AbortSignal): Promise<Snapshot[]> {
  const tags = Object.values(kindTags).map((tag) => `--tag=${tag}=${repository.module}`);
  const text = await askRestic(repository, ['snapshots', '--json', ...tags], signal);
  return z.array(Snapshot).parse(JSON.parse(text) ?? []);
}

/** Returns the module's backups, newest first. */
export async function listBackups(repository: Repository, signal?: AbortSignal): Promise<Backup[]> {
  return (await snapshotsIn(repository, signal))
    .filter((one) => !isFrom(one, repository.rejected))
    .map(backupOf)
    .sort((one, other) => other.wallMs - one.wallMs);
}

/** Returns the size of a backup's files. If it is not known, restic reads all of its directories. */
export async function sizeOf(repository: Repository, backup: Backup, signal?: AbortSignal) {
  if (backup.bytes !== null) return backup.bytes;
  const text = await runRestic(repository, ['stats', '--json', '--no-lock', backup.id], { signal });
  return Number(messageIn(text)['total_size'] ?? 0);
}

export interface SaveOrder extends Pick<Backup, 'kind' | 'cluster' | 'dirs'> {
  /** A random name, by which the snapshot can be rejected before its id is known. */
  readonly attempt: string;
  /** The paths of the configuration. */
  readonly files: readonly string[];
  /** The existing backups, newest first. */
  readonly earlier: readonly Backup[];
  readonly onProgress?: ((progress: BackupProgress) => void) | undefined;
}

/** Returns what a line of standard error says about a file that the snapshot would lack. */
function omissionIn(line: string): string | null {
  if (/(?:does not exist|cannot be accessed), skipping/.test(line)) return line;
  const { message_type: type, item } = messageIn(line);
  return type === 'error' ? String(item) : null;
}

/**
 * Makes a snapshot, and returns the size of its files. restic would write one even if it could not
 * read everything, so it is killed at its first complaint. After any failure, reject the attempt.
 */
export async function saveSnapshot(
  repository: Repository,
  { kind, cluster, dirs, attempt, files, earlier, onProgress }: SaveOrder,
  options: Pick<ResticOptions, 'signal' | 'view' | 'isBackground'> = {},
): Promise<number> {
  const { module, node } = repository;
  // restic knows an unchanged file by its inode and times, which mean nothing on another server.
  const parent = earlier.find(
    (one) => one.node === node && one.cluster === cluster && one.kind === kind,
  );
  const tags = [`${kindTags[kind]}=${module}`, `cluster=${cluster}`, `attempt=${attempt}`];
  const args = [
    ...['backup', '--json', '--cleanup-cache', `--host=${node}`, '--files-from-raw=-'],
    parent === undefined || kind !== 'regular' ? '--force' : `--parent=${parent.id}`,
    ...[...tags, ...dirs.map(tagOf)].map((tag) => `--tag=${tag}`),
  ];
  const omission = new AbortController();
  let bytes = 0;
  await runRestic(repository, args, {
    ...options,
    signal: AbortSignal.any([options.signal ?? [], omission.signal].flat()),
    input: [...dirs.map(({ path }) => path), ...files].map((path) => `${path}\0`).join(''),
    onErrorLine(line) {
      const reason = omissionIn(line);
      if (reason !== null) omission.abort(new HoldfastError('HF-BACKUP-207', { node, reason }));
    },
    onLine(line) {
      const message = messageIn(line);
      const count = (name: string): number => Number(message[name] ?? 0);
      if (message['message_type'] === 'summary') bytes = count('total_bytes_processed');
      if (message['message_type'] !== 'status') return;
      const doneBytes = count('bytes_done');
      const totalBytes = Math.max(count('total_bytes'), doneBytes) || null;
      onProgress?.({ step: 'saving', doneBytes, totalBytes });
    },
  });
  return bytes;
}

/** Reads back what an attempt has made. */
export async function backupFrom(repository: Repository, attempt: string): Promise<Backup> {
  const snapshot = (await snapshotsIn(repository)).find((one) => isFrom(one, [attempt]));
  if (snapshot !== undefined) return backupOf(snapshot);
  const { node, location } = repository;
  const reason = 'its snapshot is not in the repository';
  const values = { node, reason, command: 'backup', repository: location };
  throw new HoldfastError('HF-BACKUP-203', values);
}

/** Some versions of restic exit with 0 although the repository has refused to remove anything. */
async function checkGone(repository: Repository, forgotten: readonly Snapshot[]): Promise<void> {
  if (forgotten.length === 0) return;
  const ids = new Set(forgotten.map(({ id }) => id));
  const { length } = (await snapshotsIn(repository)).filter(({ id }) => ids.has(id));
  if (length === 0) return;
  const { node, location } = repository;
  const reason = `the repository still has ${length} of the snapshots that were to be removed`;
  const values = { node, reason, command: 'forget', repository: location };
  throw new HoldfastError('HF-BACKUP-203', values);
}

/** Removes the snapshots of failed attempts. */
export async function forgetRejected(repository: Repository): Promise<void> {
  if (repository.rejected.length === 0) return;
  const left = (await snapshotsIn(repository)).filter((one) => isFrom(one, repository.rejected));
  if (left.length === 0) return;
  await runRestic(repository, ['forget', ...left.map(({ id }) => id)], { limitMs: forgetMs });
  await checkGone(repository, left);
}

/** Applies `keep` to the regular backups of this module and cluster, whichever server made them. */
export async function forgetExpired(repository: Repository, cluster: string, keep: string) {
  // A rejected snapshot must not take the place of a good one.
  await forgetRejected(repository);
  if (keep === 'all') return;
  const own = `--tag=${kindTags.regular}=${repository.module},cluster=${cluster}`;
  const rules = keep.split(' ').map((rule) => `--keep-${rule}`);
  const args = ['forget', '--json', '--group-by=', own, ...rules];
  const text = await runRestic(repository, args, { limitMs: forgetMs });
  // Without any snapshots, restic prints no list.
  const groups = Forgotten.parse(JSON.parse(/^\[\{.*/m.exec(text)?.[0] ?? '[]'));
  await checkGone(
    repository,
    groups.flatMap(({ remove }) => remove ?? []),
  );
}

/** Frees the space that no snapshot needs. */
export async function prune(repository: Repository, signal?: AbortSignal): Promise<void> {
  const options = { signal, isBackground: true, limitMs: pruneMs };
  await runRestic(repository, ['prune', '--quiet'], options);
}
