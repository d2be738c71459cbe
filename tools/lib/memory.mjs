/**
 * Provides a file system in memory for the temporary files of tests. The tests write and sync
 * gigabytes, and on a slow or busy disk some of them would wait for minutes.
 */
import { readFileSync } from 'node:fs';
import { missingPrivileges } from './privileges.mjs';
import { inForeground, root, say } from './step.mjs';

const shm = '/dev/shm';
/** Two labs with Docker reserve up to 8 GiB for their volumes. Reserved blocks take no memory. */
const imageGiB = 16;
/**
 * The memory that the tests themselves need, in addition to the used part of the image, which is
 * small.
 */
const neededKiB = 12 << 20;

// An ext4 file system, as mirrors use it, on a loop device. The command also gets shared memory of
// its own, because killed databases leave theirs behind. All of this ends with the command.
const script = `
mount -t tmpfs -o size=75% tests ${shm} && mkdir ${shm}/tests &&
  truncate -s ${imageGiB}G ${shm}/image && mkfs.ext4 -q ${shm}/image &&
  mount -o loop,discard ${shm}/image ${shm}/tests && rm ${shm}/image &&
  chmod 1777 ${shm}/tests && export TMPDIR=${shm}/tests ||
  echo 'holdfast: no file system in memory, the tests write to the disk'
exec "$@"`;

function hasRoom() {
  const free = /^MemAvailable: +(\d+) kB$/m.exec(readFileSync('/proc/meminfo', 'utf8'))?.[1];
  // The new mount would hide a checkout below it.
  return Number(free) >= neededKiB && !root.startsWith(`${shm}/`);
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
  const words = ['--mount', '--ipc', '--propagation', 'private', 'sh', '-c', script, 'sh'];
  return inForeground('unshare', [...words, command, ...args]);
}
