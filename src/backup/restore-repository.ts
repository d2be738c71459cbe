/** What a restore does with restic: it saves the present data, and writes a backup in its place. */
import { mkdir, readFile, statfs } from 'node:fs/promises';
import type { SkipPattern } from '../config/model.ts';
import { bytesText } from '../config/values.ts';
import type { Backup, BackupDirectory, BackupProgress } from '../contract/backup.ts';
import { HoldfastError } from '../errors.ts';
import { readMounts } from '../system/mounts.ts';
import { execute } from '../system/spawn.ts';
import { unlessAborted } from '../system/time-limit.ts';
import { isWithin } from '../system/within.ts';
import type { Repository } from './repository.ts';
import { askRestic, messageIn, type ResticOptions, runRestic } from './restic.ts';
import { foreignNames, skippedBy } from './restore-files.ts';
import type { RestoreRepository, RestoreSource } from './restore.ts';
import { copyToNowhere } from './sink.ts';
import { listBackups, sizeOf } from './snapshots.ts';

export interface ResticRestore {
  readonly repository: Repository;
  /** Backs up the directories of this server as they are. */
  readonly save: () => Promise<Backup>;
  readonly dirs: readonly string[];
  readonly skip: readonly SkipPattern[];
  /** A folder that stays empty, because only restic sees what is mounted there. */
  readonly mountPoint: string;
  readonly signal: AbortSignal;
  readonly onProgress: (progress: Omit<BackupProgress, 'step'>) => void;
}

/** A restic that moves less than this in so many seconds waits for a repository that hangs. */
const stall = { bytes: 1 << 20, seconds: 600 };
/** Half of what the kernel allows for a command line. */
const exclusionBytesMax = 1 << 20;

/**
 * Mounts each directory where restic will write it. With `--target /`, restic would also change the
 * folders above it, and would write beneath the engine's mount if that went away. The
 * application's user can put links in restic's way, and the kernel follows none in these mounts. It
 * may also own a folder above, so each directory is entered first, and must then have its own path.
 */
const mountScript = `target=$1; shift
mount -n -t tmpfs -o mode=700,size=1m restore "$target"
while [ "$1" != -- ]; do
  cd -P "$1"
  [ "$(pwd -P)" = "$1" ] || { echo "$1 leads through a symbolic link" >&2; exit 1; }
  mkdir -p "$target$2"
  mount -n --no-canonicalize --bind . "$target$2"
  mount -n -o remount,bind,nosymfollow "$target$2"
  shift 2
done
cd /; shift; exec "$@"`;

export const resticRestore = (task: ResticRestore): RestoreRepository => ({
  open: (id) => open(task, id),
  savePresent: () => savePresent(task),
});

async function savePresent(task: ResticRestore): Promise<string> {
  const { repository, signal } = task;
  const { id } = await unlessAborted(task.save(), signal);
  // restic does not store again what the repository seems to have, even if that is damaged.
  await copyToNowhere(repository, signal, (sink) =>
    runWatched(sink, ['copy', '--quiet', id], { signal, onlyReads: true }),
  );
  return id;
}

async function find({ repository, signal }: ResticRestore, id: string): Promise<Backup> {
  const backup = (await listBackups(repository, signal)).find((one) => one.id.startsWith(id));
  if (backup === undefined) throw new Error(`the repository has no backup ${id.slice(0, 8)}`);
  return backup;
}

async function open(task: ResticRestore, id: string): Promise<RestoreSource> {
  const { repository, signal, mountPoint } = task;
  const backup = await find(task, id);
  const places = backup.dirs.filter(({ dir }) => isWithin(dir, task.dirs));
  const { sizes, exclusions } = await survey(task, backup, places);
  const bytes = sum([...sizes.values()]);
  const makesHoles = (await askRestic(repository, ['restore', '-h'], signal)).includes('--sparse');
  // With holes, the size of the files says nothing about the space that they need.
  if (!makesHoles) await checkRoom(task, backup, sizes);
  await mkdir(mountPoint, { recursive: true, mode: 0o700 });
  const args = ['restore', backup.id, `--target=${mountPoint}`, ...exclusions];
  if (makesHoles) args.push('--sparse');
  return {
    dirs: places.map(({ dir }) => dir),
    checkExists: () => find(task, id),
    write: () => write(task, args, places, bytes),
  };
}

/** Reads all folders of a backup, to find the size of each directory and what is not replicated data. */
async function survey(task: ResticRestore, backup: Backup, places: readonly BackupDirectory[]) {
  const isSkipped = skippedBy(task.skip);
  const isWanted = (path: string, isDirectory: boolean): boolean =>
    places.some(({ path: root }) => {
      if (!path.startsWith(`${root}/`)) return `${root}/`.startsWith(`${path}/`);
      const inner = path.slice(root.length + 1);
      return !foreignNames.includes(inner) && !isSkipped(inner, isDirectory);
    });
  const unwanted: string[] = [];
  const sizes = new Map<string, number>();
  const onLine = (line: string): void => {
    const { path, type, size = 0 } = messageIn(line);
    // The content of a folder follows it directly.
    if (typeof path !== 'string' || path.startsWith(`${unwanted.at(-1) ?? '.'}/`)) return;
    if (!isWanted(path, type === 'dir')) return void unwanted.push(path);
    const dir = places.find((one) => isWithin(path, [one.path]))?.dir;
    if (dir !== undefined) sizes.set(dir, (sizes.get(dir) ?? 0) + Number(size));
  };
  const options = { signal: task.signal, onLine };
  await runWatched(task.repository, ['ls', '--json', '--no-lock', backup.id], options);
  const exclusions = unwanted.map((path) => `--exclude=${path.replace(/[\\*?[\]]/g, '\\$&')}`);
  if (Buffer.byteLength(exclusions.join()) <= exclusionBytesMax) return { sizes, exclusions };
  throw new Error(`restic cannot leave out ${unwanted.length} paths that <notreplicated> matches`);
}

const sum = (numbers: readonly number[]): number => numbers.reduce((all, one) => all + one, 0);

/**
 * Rejects with HF-BACKUP-413 only if the backup certainly does not fit. A volume has its own space. The directories count
 * together, because their mounts do not show which of them share a disk.
 */
async function checkRoom(
  task: ResticRestore,
  backup: Backup,
  sizes: ReadonlyMap<string, number>,
): Promise<void> {
  const { repository, signal } = task;
  const mounts = readMounts();
  const volumes = task.dirs.filter(
    (dir) => mounts.findLast(({ point }) => point === dir)?.type === 'ext4',
  );
  const directories = task.dirs.filter((dir) => !volumes.includes(dir));
  for (const dirs of [directories, ...volumes.map((dir) => [dir])]) {
    const disks = await unlessAborted(Promise.all(dirs.map((dir) => statfs(dir))), signal);
    const free = sum(disks.map(({ bfree, bsize }) => bfree * bsize));
    const listed = sum([...sizes].map(([dir, bytes]) => (isWithin(dir, dirs) ? bytes : 0)));
    if (listed <= free) continue;
    const { error, stdout } = await execute('du', ['-cDsxB1', '--', ...dirs], { signal });
    if (error !== null) continue;
    const room = free + Number.parseInt(stdout.trimEnd().split('\n').at(-1) ?? '', 10);
    // The listing counts a file once for each of its names.
    const repeated = sum([...sizes.values()]) - (await sizeOf(repository, backup, signal));
    const needed = listed - Math.max(0, repeated);
    if (needed <= room) continue;
    const values = { module: repository.module, needed: bytesText(needed), room: bytesText(room) };
    throw new HoldfastError('HF-BACKUP-413', values);
  }
}

async function write(
  { repository, mountPoint, signal, onProgress }: ResticRestore,
  args: readonly string[],
  places: readonly BackupDirectory[],
  totalBytes: number,
): Promise<void> {
  const mounts = places.flatMap(({ dir, path }) => [dir, path]);
  const unshare = ['unshare', '--mount', '--propagation=slave'];
  const before = [...unshare, 'sh', '-ec', mountScript, 'sh', mountPoint, ...mounts, '--'];
  const damage = new AbortController();
  await runWatched(repository, args, {
    signal: AbortSignal.any([signal, damage.signal]),
    before,
    onlyReads: true,
    onWritten: (bytes) => onProgress({ doneBytes: Math.min(bytes, totalBytes), totalBytes }),
    onLine: () => undefined,
    onErrorLine(line) {
      // restic goes on after an error, and old versions even exit with 0.
      const reason = /ignoring error for (.*)/.exec(line)?.[1]?.replaceAll(mountPoint, '');
      if (reason !== undefined) damage.abort(new Error(`restic cannot restore ${reason}`));
    },
  });
}

/** Ends restic if it stalls. The kernel counts its progress, which only newer versions report. */
async function runWatched(
  repository: Repository,
  args: readonly string[],
  options: ResticOptions & { signal: AbortSignal; onWritten?: (bytes: number) => void },
): Promise<void> {
  const stalled = new AbortController();
  let pid: number | undefined;
  let [movedBytes, idleSeconds] = [0, 0];
  const look = async (): Promise<void> => {
    const counters = (await readFile(`/proc/${pid}/io`, 'utf8')).match(/\d+/g) ?? [];
    const [read = 0, written = 0] = counters.map(Number);
    if (pid !== undefined) options.onWritten?.(written);
    if (read + written >= movedBytes + stall.bytes) [movedBytes, idleSeconds] = [read + written, 0];
    else if (++idleSeconds > stall.seconds) stalled.abort(new Error('restic makes no progress'));
  };
  const timer = setInterval(() => void look().catch(() => null), 1000);
  try {
    const signal = AbortSignal.any([options.signal, stalled.signal]);
    await runRestic(repository, args, {
      ...options,
      signal,
      onStart: (child) => (pid = child.pid),
    });
  } finally {
    pid = undefined;
    clearInterval(timer);
  }
}
