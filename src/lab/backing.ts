/** Gives every host of a lab a file system of its own, for programs that write a lot. */
import type { Host } from './host.ts';
import type { Lab } from './lab.ts';

export type BackingKind = 'tmpfs' | 'ext4';

/** The mount point on each host. */
export interface Backing {
  readonly kind: BackingKind;
  readonly base: string;
}

export interface BackingSize {
  /** How many files ext4 must be able to hold. The default is about 390,000. */
  readonly files?: number;
  /** The default is 6 GiB. */
  readonly mib?: number;
}

/** Mounts a new file system on each host. It disappears with the mount namespace of the host. */
export async function mountBacking(
  lab: Lab,
  kind: BackingKind,
  size: BackingSize = {},
): Promise<Backing> {
  // Each host has a /run of its own, so the mount point leaves nothing on the machine.
  const base = `/run/${kind}`;
  for (const host of lab.hosts)
    await mountOn(host, kind, base, `${lab.dir}/${host.name}.img`, size);
  return { kind, base };
}

async function mountOn(
  host: Host,
  kind: BackingKind,
  base: string,
  image: string,
  { files, mib = 6144 }: BackingSize,
): Promise<void> {
  await host.exec(['mkdir', '-p', base]);
  if (kind === 'tmpfs') {
    await host.exec(['mount', '-t', 'tmpfs', '-o', `size=${mib}m`, 'tmpfs', base]);
    return;
  }
  await host.exec(['truncate', '-s', `${mib}M`, image]);
  const inodes = files === undefined ? [] : ['-N', String(Math.ceil(files))];
  await host.exec(
    ['mkfs.ext4', '-q', ...inodes, '-E', 'lazy_itable_init=0,lazy_journal_init=0', image],
    {
      timeoutMs: 120_000,
    },
  );
  await host.exec(['mount', '-o', 'loop', image, base]);
}
