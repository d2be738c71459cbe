/** Gives a monitor access to the file system of its directory, and never to another one that lies below or above it. */
import { createHash } from 'node:crypto';
import { join, resolve } from 'node:path';
import { type MountEntry, mountAt } from '../core/checks/filesystem.ts';
import { diskTarget, isBelow, realMounts } from '../core/checks/watched-disk.ts';
import { readFstab, readMounts } from '../system/mounts.ts';
import type { CheckerDeps } from './checker.ts';
import { type Access, systemHelpers } from './helpers.ts';

/** The place of the mount's id among the numbers that native/probe/disk.cc reports. */
const mountIdAt = 8;

export class DiskAccess implements Access {
  /** The directory that is tested. */
  dir: string;
  readonly #configured: string;
  readonly #run: string;
  readonly #replicated: readonly string[];
  /** The mount points on which the directory has been seen to lie, or should lie. */
  readonly #expected: Set<string>;
  #access: Access | null = null;
  #mounts: readonly MountEntry[] = [];
  #hasAnswered = false;

  constructor(dir: string, deps: Pick<CheckerDeps, 'paths' | 'replicatedDirs' | 'mountPoints'>) {
    this.dir = this.#configured = resolve(dir);
    this.#run = deps.paths.run;
    this.#replicated = (deps.replicatedDirs ?? []).map((one) => resolve(one));
    const listed = readFstab().filter(({ point, isAuto }) => isAuto && isBelow(this.dir, point));
    this.#expected = deps.mountPoints?.get(this.dir) ?? new Set();
    deps.mountPoints?.set(this.dir, this.#expected);
    for (const { point } of listed) this.#expected.add(point);
  }

  /** Returns the verdict if the mount table decides, or null if `ask` has to. */
  look(): { readonly fault: string | null } | null {
    const mounts = (this.#mounts = realMounts(readMounts(), this.#replicated));
    const target = diskTarget(this.#configured, mounts, [...this.#expected], this.#replicated);
    if ('fault' in target) {
      if (target.fault === null) this.#expect(mountAt(mounts, this.#configured));
      return target;
    }
    if (target.dir !== this.dir) this.close();
    this.dir = target.dir;
    return null;
  }

  async ask(...question: Parameters<Access['ask']>): ReturnType<Access['ask']> {
    // The monitors of a directory share one process. Its lock must not be on the disk.
    const key = createHash('sha256').update(this.dir).digest('hex').slice(0, 16);
    this.#access ??= systemHelpers.open(['disk', this.dir, join(this.#run, `disk-${key}.lock`)]);
    const answer = await this.#access.ask(...question);
    const mount = this.#mounts.find(({ id }) => Number(id) === answer?.numbers[mountIdAt]);
    // Only the first answer counts for where symbolic links lead, because others than root may change them later.
    if (mount !== undefined && (!this.#hasAnswered || isBelow(this.dir, mount.point))) {
      this.#hasAnswered = true;
      this.#expect(mount);
    }
    return answer;
  }

  close(): void {
    this.#access?.close();
    this.#access = null;
  }

  #expect(mount: MountEntry | undefined): void {
    if (mount !== undefined) this.#expected.add(mount.point);
  }
}
