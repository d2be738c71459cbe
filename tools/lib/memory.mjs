/**
 * Provides a file system in memory for the temporary files of tests. The tests write and sync
 * gigabytes, and on a slow or busy disk some of them would wait for minutes.
 */
import { chmodSync, mkdtempSync, readFileSync, rmSync, statfsSync } from 'node:fs';
import { missingPrivileges } from './privileges.mjs';
import { inForeground, say } from './step.mjs';

const shm = '/dev/shm';
const imageGiB = 8;
/**
 * The memory that the tests themselves need, in addition to the used part of the 8 GiB image, which
 * is small.
 */
const neededKiB = 12 << 20;
const tmpfsMagic = 0x01021994;

// An ext4 file system, as mirrors use it, on a loop device. The mount is visible only to this
// command and ends with it.
const script = `
image=$1/image
mkdir "$1/t" && truncate -s ${imageGiB}G "$image" &&
  mkfs.ext4 -q "$image" && mount -o loop,discard "$image" "$1/t" &&
  chmod 1777 "$1/t" && export TMPDIR="$1/t" ||
  echo 'holdfast: no file system in memory, the tests write to the disk'
rm -f "$image"
shift
exec "$@"`;

function hasRoom() {
  try {
    const { type, bavail, bsize } = statfsSync(shm);
    const free = /^MemAvailable: +(\d+) kB$/m.exec(readFileSync('/proc/meminfo', 'utf8'))?.[1];
    const isWide = bavail * bsize >= imageGiB * 2 ** 30;
    return type === tmpfsMagic && isWide && Number(free) >= neededKiB;
  } catch {
    return false;
  }
}

/**
 * Runs a command whose TMPDIR is in memory, if this process may mount and there is enough memory.
 * Resolves with its exit code.
 */
export async function inMemory(command, args) {
  const mayMount = !(await missingPrivileges()).includes('namespaces');
  if (!mayMount || process.env['TMPDIR'] !== undefined || !hasRoom()) {
    say('the tests write to the disk: mounting is not allowed, TMPDIR is set, or memory is short');
    return inForeground(command, args);
  }
  const folder = mkdtempSync(`${shm}/hf-`);
  // Databases run as other users and need access to the folder.
  chmodSync(folder, 0o711);
  try {
    const words = ['-m', '--propagation', 'private', 'sh', '-c', script, 'sh', folder];
    return await inForeground('unshare', [...words, command, ...args]);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
