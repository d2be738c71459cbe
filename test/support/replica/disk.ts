/**
 * A separate file system for one server: an image behind a loop device, mounted only in the
 * server's namespace. It can be filled, and it can lose its power (`replica_tool pull`).
 */
import { mkdir, open, rename } from 'node:fs/promises';
import { type Namespace, run, tool } from './pair.ts';
import { setTimeout as delay } from 'node:timers/promises';

/** Runs a program in the namespace and returns its output. Rejects if it fails. */
export async function runIn(
  space: Namespace,
  file: string,
  args: readonly string[],
): Promise<string> {
  const [enter = '', ...before] = space.enter;
  const { code, out } = await run(enter, [...before, file, ...args]);
  if (code !== 0) throw new Error(`${file} ${args.join(' ')}: ${out}`);
  return out;
}

const ext4 = [
  'mkfs.ext4',
  ...['-q', '-b', '4096', '-m', '0', '-I', '256'],
  ...['-E', 'lazy_itable_init=0,lazy_journal_init=0'],
];

export class Disk {
  /** The mount point. */
  readonly path: string;
  readonly #space: Namespace;
  readonly #image: string;

  private constructor(path: string, space: Namespace) {
    this.path = path;
    this.#space = space;
    this.#image = `${path}.image`;
  }

  /**
   * Creates a file system of `mib` MiB and mounts it at `path`, which is created. `mkfs` is the
   * command, to which the image is appended.
   */
  static async make(
    path: string,
    space: Namespace,
    mib: number,
    mkfs: readonly string[] = ext4,
  ): Promise<Disk> {
    const disk = new Disk(path, space);
    await mkdir(path);
    const image = await open(disk.#image, 'w');
    await image.truncate(mib * 1024 * 1024);
    await image.close();
    const [file = '', ...options] = mkfs;
    const made = await run(file, [...options, disk.#image]);
    if (made.code !== 0) throw new Error(made.out);
    await disk.mount();
    return disk;
  }

  async mount(): Promise<void> {
    await runIn(this.#space, 'mount', ['-o', 'loop', this.#image, this.path]);
  }

  /** Writes everything to the disk. */
  async sync(): Promise<void> {
    await runIn(this.#space, 'sync', ['-f', this.path]);
  }

  /**
   * Simulates a power cut: data that is not on the disk yet is lost, and every access fails until
   * `again`.
   */
  async pull(): Promise<void> {
    await runIn(this.#space, tool, ['pull', this.path]);
  }

  /**
   * Unmounts the file system, which waits until nobody uses it, and mounts it again with what is on
   * the disk.
   */
  async again(): Promise<void> {
    await this.unmount();
    await this.mount();
  }

  /** Copies the image block by block, as it is at one moment. */
  async snapshot(): Promise<void> {
    await runIn(this.#space, 'fsfreeze', ['-f', this.path]);
    const { code, out } = await run('cp', ['--sparse=always', this.#image, `${this.#image}.saved`]);
    await runIn(this.#space, 'fsfreeze', ['-u', this.path]);
    if (code !== 0) throw new Error(out);
  }

  /** Goes back to the snapshot. */
  async restore(): Promise<void> {
    await this.unmount();
    await rename(`${this.#image}.saved`, this.#image);
    await this.mount();
  }

  async unmount(): Promise<void> {
    const end = performance.now() + 10_000;
    for (;;) {
      const refused = await runIn(this.#space, 'umount', [this.path]).then(() => null, String);
      if (refused === null) return;
      if (performance.now() > end) throw new Error(refused);
      await delay(20);
    }
  }
}
