/** Checks the kernel, the installation and the disks of this server. */
import { access, constants, mkdir, open, realpath, stat, statfs } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { checkNativeParts } from '../agent/upgrade/self-check.ts';
import type { DoctorFinding } from '../contract/doctor.ts';
import { messageOf } from '../errors.ts';
import { filterObjectPath, loadFilterAddon } from '../native/filter.ts';
import { probeDirectory } from '../native/replica.ts';
import { readMounts } from '../system/mounts.ts';
import { errnoOf } from '../system/durable.ts';
import { fuseProbe } from '../system/fuse-probe.ts';
import { execute } from '../system/spawn.ts';
import { version } from '../system/version.ts';
import { isRootOnly, safeTarget, withPrivateFolder } from '../system/safe-path.ts';
import { found, fromError, type Level, passed } from './finding.ts';

/** The types of tmpfs and ramfs in statfs(2). */
const inMemory: readonly number[] = [0x01021994, 0x858458f6];
const scarceMib = 256;

export function checkKernel(release: string): DoctorFinding {
  const [major = 0, minor = 0] = release.split('.').map((part) => Number.parseInt(part, 10));
  const isAtLeast = (a: number, b: number): boolean => major > a || (major === a && minor >= b);
  if (isAtLeast(6, 1)) return passed('kernel', `Linux ${release}`);
  return found('kernel', isAtLeast(5, 12) ? 'warning' : 'critical', 'HF-DOCTOR-010', { release });
}

export function checkInstallation(): DoctorFinding {
  try {
    checkNativeParts();
    return passed('installation', `Holdfast ${version} with Node.js ${process.versions.node}`);
  } catch (error) {
    return fromError('installation', 'critical', error);
  }
}

/** Has the kernel verify all programs of the filter. They are neither attached nor pinned. */
export function checkFilter(level: Level): DoctorFinding {
  try {
    loadFilterAddon().loadProgram(filterObjectPath(), 'farm_tc').close();
    return passed('filter', 'the kernel loads the packet filter');
  } catch (error) {
    return found('filter', level, 'HF-DOCTOR-011', { reason: messageOf(error) });
  }
}

/** The trial mount needs a namespace, which holds all mounts for a moment. So it is only for servers without modules. */
export async function checkFuse(level: Level, mayMount: boolean): Promise<DoctorFinding> {
  try {
    await (await open('/dev/fuse', 'r+')).close();
    if (!mayMount) return passed('fuse', '/dev/fuse can be opened');
    const { error, stderr } = await execute('unshare', fuseProbe);
    if (error !== null) throw new Error(stderr.split('\n')[0] || error.message);
    return passed('fuse', 'a FUSE file system can be mounted');
  } catch (error) {
    return found('fuse', level, 'HF-DOCTOR-012', { reason: messageOf(error) });
  }
}

/** Returns the real path of a directory, or that of its nearest parent if it does not exist yet. */
function nearest(dir: string): Promise<string> {
  return realpath(dir).catch((error: unknown) => {
    if (errnoOf(error) !== 'ENOENT') throw error;
    return nearest(dirname(dir));
  });
}

/** Checks a folder in which Holdfast keeps its own files. */
export async function checkStorage(dir: string, mustLast: boolean): Promise<DoctorFinding> {
  try {
    const real = await nearest(dir);
    await access(real, constants.W_OK);
    const { type, bavail, bfree, bsize, files, ffree } = await statfs(real);
    if (bfree === 0) throw new Error('the file system is full');
    if (files > 0 && ffree === 0) throw new Error('the file system has no free inodes');
    const mib = Math.floor((bavail * bsize) / 2 ** 20);
    if (mib < scarceMib) return found('storage', 'warning', 'HF-DOCTOR-016', { dir, mib });
    if (mustLast && inMemory.includes(type))
      return found('storage', 'warning', 'HF-DOCTOR-017', { dir });
    return passed('storage', `${mib} MiB are free in ${dir}`);
  } catch (error) {
    return found('storage', 'critical', 'HF-DOCTOR-015', { dir, reason: messageOf(error) });
  }
}

/** Checks the `journaldir` of a mirror. `file` is its present journal, which needs no further space unless it is resized. */
export async function checkJournal(
  dir: string,
  bytes: number,
  file: string | null,
): Promise<DoctorFinding> {
  try {
    await access(dir, constants.W_OK);
    const { type, bavail, bsize } = await statfs(dir);
    const present = file !== null && dirname(file) === dir ? await stat(file) : null;
    // The file consists of whole blocks of 4 KiB, and has one more for its seal.
    const stays = present !== null && Math.abs(present.size - bytes) < 2 * 4096;
    if (!stays && bavail * bsize <= bytes)
      throw new Error(`${dir} has no room for ${Math.ceil(bytes / 2 ** 20)} MiB`);
    if (inMemory.includes(type)) return found('storage', 'critical', 'HF-DOCTOR-018', { dir });
    if ((await stat(dir)).dev === (await stat('/')).dev)
      return found('storage', 'note', 'HF-DOCTOR-019', { dir });
    return passed('storage', `${dir} can hold the journal`);
  } catch (error) {
    return found('storage', 'critical', 'HF-DOCTOR-015', { dir, reason: messageOf(error) });
  }
}

/** Keeps the probe out of a service's directory, if root has a folder above it in the same mount. */
function trialPlace(dir: string): string {
  const points = ['/', ...readMounts().map(({ point }) => point)];
  for (let place = dir; ; place = dirname(place)) {
    if (isRootOnly(place)) return place;
    if (points.includes(place)) return dir;
  }
}

/** Runs the engine's probe in a temporary folder. It never writes to one of the `replicated` directories. */
export async function checkFileSystem(
  dir: string,
  level: Level,
  replicated: readonly string[],
): Promise<DoctorFinding> {
  try {
    const real = await nearest(safeTarget(dir));
    const taken = await Promise.all(replicated.map((one) => realpath(one).catch(() => one)));
    if (taken.some((one) => `${real}/`.startsWith(`${one}/`))) {
      return found('filesystem', 'note', 'HF-DOCTOR-014', { dir });
    }
    if (!(await stat(real)).isDirectory()) throw new Error('it is not a directory');
    if (inMemory.includes((await statfs(real)).type))
      throw new Error('it is in memory, so a reboot empties it');
    await withPrivateFolder(trialPlace(real), '.holdfast-doctor-', async (trial) => {
      const [state, data] = [join(trial, 'state'), join(trial, 'data')];
      await Promise.all([mkdir(state), mkdir(data)]);
      const refusal = await probeDirectory(state, data);
      if (refusal !== null) throw new Error(refusal.text.replaceAll(data, dir));
    });
    return passed('filesystem', `${dir} can hold a mirror`);
  } catch (error) {
    return found('filesystem', level, 'HF-DOCTOR-013', { dir, reason: messageOf(error) });
  }
}

export async function checkTimeSource(): Promise<DoctorFinding> {
  const args = ['show', '--property=NTPSynchronized', '--value'];
  const answer = (await execute('timedatectl', args, { timeout: 5000 })).stdout.trim();
  if (answer === 'yes') return passed('clock', 'the clock is synchronised');
  return answer === 'no'
    ? found('clock', 'warning', 'HF-DOCTOR-030')
    : found('clock', 'note', 'HF-DOCTOR-032');
}
