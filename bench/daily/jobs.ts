/** The jobs of `daily-work`. Each runs in a directory on the first host, and returns a figure of which less is better. */
import type { Host } from '../../src/lab/host.ts';

const archive = '/run/daily/tree.tar';
const limitMs = 900_000;

export interface Job {
  readonly title: string;
  readonly measure: (host: Host, dir: string) => Promise<number>;
}

async function sh(host: Host, dir: string, script: string): Promise<string> {
  const { stdout } = await host.exec(['bash', '-ec', script], { cwd: dir, timeoutMs: limitMs });
  return stdout;
}

const timed =
  (script: string): Job['measure'] =>
  async (host, dir) => {
    const ns = `began=$(date +%s%N); { ${script}; } >/dev/null; echo $(($(date +%s%N) - began))`;
    return Number(await sh(host, dir, ns)) / 1e6;
  };

/** Returns the time from one write to the next, whichever writer makes it. */
const writers =
  (count: number): Job['measure'] =>
  async (host, dir) => {
    const text = await sh(
      host,
      dir,
      `fio --name=writers --numjobs=${count} --filename=large --size=128m --rw=randwrite --bs=4k --fdatasync=1 --invalidate=0 --time_based --runtime=3 --group_reporting --output-format=json`,
    );
    const { jobs } = JSON.parse(text) as { jobs: { write: { iops: number } }[] };
    return 1e6 / (jobs[0]?.write.iops ?? Number.NaN);
  };

const readAll = timed('grep -rc absent tree || [ $? = 1 ]');

/** The jobs in the order in which they run. Each uses what the earlier ones have left. */
export const jobs = {
  unpack: { title: 'unpack the small files, ms', measure: timed(`tar xf ${archive}`) },
  list: { title: 'list them with their attributes, ms', measure: timed('find tree -ls') },
  read: { title: 'read them, ms', measure: readAll },
  cached: { title: 'read them again, ms', measure: readAll },
  remove: { title: 'remove them, ms', measure: timed('rm -r tree') },
  append: {
    title: 'append 100 bytes 50,000 times, ms',
    measure: timed('dd if=/dev/zero of=log bs=100 count=50000 oflag=append status=none'),
  },
  large: {
    title: 'write and sync 128 MiB, ms',
    measure: timed('dd if=/dev/zero of=large bs=1M count=128 conv=fsync status=none'),
  },
  one: { title: 'one writer syncs each 4 KiB, µs a write', measure: writers(1) },
  sixteen: { title: '16 such writers share one file, µs a write', measure: writers(16) },
} as const satisfies Record<string, Job>;

/** Packs `folders` folders of 100 files of 3000 bytes. */
export async function packFiles(host: Host, folders: number): Promise<void> {
  const script = `mkdir -p daily; cd daily
    for folder in $(seq ${folders}); do
      mkdir -p tree/$folder; head -c 300000 /dev/urandom | split -b 3000 - tree/$folder/
    done
    tar cf ${archive} tree; rm -r tree`;
  await sh(host, '/run', script);
}

/**
 * Returns how much the page cache has of each path after one reading of the large file, as a share of its size. `paths`
 * are the file in the mount, and then those that hold its data beneath it.
 */
export async function cachedShares(host: Host, paths: readonly string[]): Promise<number[]> {
  const script = `for path in ${paths.join(' ')}; do sync $path; dd if=$path iflag=nocache count=0 status=none; done
    cat ${paths[0]} >/dev/null; fincore --bytes --noheadings --output RES ${paths.join(' ')}`;
  const sizes = (await sh(host, '/', script)).trim().split(/\s+/);
  return sizes.map((size) => Number(size) / (128 << 20));
}

/** @deprecated Use `cachedShares`, of which this is the sum. */
export async function cachedCopies(host: Host, paths: readonly string[]): Promise<number> {
  return (await cachedShares(host, paths)).reduce((sum, share) => sum + share, 0);
}
