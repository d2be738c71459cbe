/** Lists the files of this server that belong to accounts which get other numbers. */
import * as fs from 'node:fs';
import { HoldfastError } from '../errors.ts';
import { execute } from '../system/spawn.ts';
import { isWithin, needsNoCopy, orNull, readMounts } from '../machine/places.ts';
import type { Renumbering } from './accounts.ts';
import { chunksOf, withFile } from './entry.ts';
import { programOptions } from './programs.ts';

/** Containers have accounts of their own. */
const containers = [
  ...['docker', 'containerd', 'containers', 'lxc', 'lxd', 'incus', 'machines'].map(
    (name) => `/var/lib/${name}`,
  ),
  ...['docker', 'lxd', 'microk8s'].map((name) => `/var/snap/${name}`),
];
const btrfsMagic = 0x9123683e;
/** The root of every Btrfs subvolume has this inode. */
const subvolumeTest = ['-type', 'd', '-inum', '256'];

const either = (tests: readonly string[][]) => tests.flatMap((test) => ['-o', ...test]).slice(1);

/** One with accounts of its own is a container, or a snapshot of the system. */
const isOwnSubvolume = (dir: string): boolean =>
  orNull(() => fs.statfsSync(dir).type) === btrfsMagic && !fs.existsSync(`${dir}/etc/passwd`);

/** Returns the output. Files that vanish or cannot be entered are no failure. */
async function find(args: readonly string[]): Promise<string> {
  const { error, stdout, stderr } = await execute('find', args, programOptions);
  const harmless = /^$|No such file or directory$|Permission denied$|File system loop/;
  const fault = stderr.split('\n').find((line) => !harmless.test(line));
  if (fault === undefined && (error === null || error.code === 1)) return stdout;
  throw new HoldfastError('HF-SYNC-007', { command: 'find', reason: fault ?? 'it was ended' });
}

/**
 * Writes the user, group, mode and path of each file to `list`, which appears only when it is complete.
 * Call this before any file is changed, because afterwards a number may mean either account.
 */
export async function listOwnedFiles(
  renumberings: readonly Pick<Renumbering, 'kind' | 'from'>[],
  replicas: readonly string[],
  list: string,
  allMounts = readMounts(),
): Promise<void> {
  const mounts = [...new Map(allMounts.map((one) => [one.point, one])).values()];
  const isOwn = ({ point, type, isWritable }: (typeof mounts)[number]): boolean =>
    isWritable &&
    (type === 'devtmpfs' || !(needsNoCopy(type) || /^(?:fuse|\w*fat)/.test(type))) &&
    !isWithin(point, ['/proc', '/sys', ...replicas, ...containers]);
  const foreign = mounts.filter((one) => !isOwn(one)).map(({ point }) => point);
  const pruned = [
    ...[...replicas, ...containers, ...foreign].map((path) => [
      '-path',
      path.replace(/[\\*?[]/g, '\\$&'),
    ]),
    // A replica may be visible in a second place too, through a bind mount.
    ...replicas.filter((dir) => fs.existsSync(dir)).map((dir) => ['-samefile', dir]),
    [...subvolumeTest, '!', '-writable'],
  ];
  const owned = renumberings.map(({ kind, from }) => [`-${kind[0]}id`, String(from)]);
  const [whole, part] = [`${list}.new`, `${list}.part`];
  fs.writeFileSync(whole, '');
  const searched = new Set<string>();
  // A nested subvolume is not among the mounts, and yet `-xdev` stops at it.
  for (let starts = mounts.filter(isOwn).map(({ point }) => point); starts.length > 0;) {
    for (const start of starts) searched.add(start);
    const found = await find([
      ...[...starts, '-xdev', '(', ...either(pruned), ')', '-prune', '-o', '('],
      ...['(', ...either(owned), ')', '-fprintf', part, '%U %G %m %p\\0'],
      ...[',', ...subvolumeTest, '-print0', ')'],
    ]);
    withFile(part, 0, (fd) => {
      for (const chunk of chunksOf(fd)) fs.appendFileSync(whole, chunk);
    });
    starts = found.split('\0').filter((dir) => !searched.has(dir) && isOwnSubvolume(dir));
  }
  withFile(whole, 0, fs.fsyncSync);
  fs.renameSync(whole, list);
}
