/**
 * `daily-work [--rounds N] [--jobs A,B] [--sides A,B] [--round-trip MS]`:
 * measures what applications do besides single synced writes: many small files, appends, and many writers on one
 * file. docs/reference/benchmarks.md explains the jobs and the sides.
 */
import { type Backing, mountBacking } from '../src/lab/backing.ts';
import type { Host } from '../src/lab/host.ts';
import type { Lab } from '../src/lab/lab.ts';
import { imageName } from '../src/native/volume.ts';
import { cachedShares, jobs, packFiles } from './daily/jobs.ts';
import type { Bench, Findings, Run } from './suite/bench.ts';
import { versionOf } from './suite/facts.ts';
import type { Figure, Table, Target } from './suite/form.ts';
import { medianOf, ratioOf } from './suite/statistics.ts';
import { glusterSide, hasGluster } from './write/gluster.ts';
import { holdfastSides } from './write/holdfast.ts';
import { bareSide, labOf, roundTripText, type Side } from './write/side.ts';

type JobName = keyof typeof jobs;
const jobNames = Object.keys(jobs) as JobName[];
const sideNames = ['bare', 'pass-through', 'fsync', 'strict', 'volume', 'GlusterFS'] as const;
const volumeLayers = ["a volume's ext4", 'FUSE', 'the disk beneath the image'];

interface Contestant extends Omit<Side, 'title'> {
  readonly title: string;
  /** The files that hold the large file's data beneath it, from the top down. */
  readonly beneath: readonly string[];
  readonly figures: Record<string, number[]>;
}

/** Returns a mount that only passes requests on, and caches as much as Holdfast does. */
async function passThrough(host: Host, { base }: Backing): Promise<Omit<Contestant, 'figures'>> {
  const [dir, beneath] = [`${base}/passed`, `${base}/passed-to`];
  await host.exec(['mkdir', '-p', dir, beneath]);
  const caches = 'kernel_cache,attr_timeout=86400,entry_timeout=86400,negative_timeout=86400';
  await host.exec(['bindfs', '--multithreaded', '-o', caches, beneath, dir]);
  const stop = async () => void (await host.exec(['umount', '-l', dir]));
  return { title: 'pass-through', dir, beneath: [`${beneath}/large`], stop };
}

async function contestantsOf(run: Run, lab: Lab, backing: Backing): Promise<Contestant[]> {
  const host = lab.host('s1');
  // A mount that is not recursive shows the directories beneath the engine's.
  const plainView = '/run/beneath';
  await host.exec(['mount', '--mkdir', '--bind', '--make-private', backing.base, plainView]);
  const wanted = run.some('sides', sideNames);
  const own = await holdfastSides(lab, backing, wanted);
  const withGluster = run.withPeers && wanted.includes('GlusterFS') && hasGluster();
  const peers = withGluster ? [await glusterSide(lab, backing)] : [];
  const plainOf = (path: string) => path.replace(backing.base, plainView);
  const image = `${own.find(({ title }) => title === 'volume')?.pair?.dir}/${imageName}`;
  const all = [
    { ...(await bareSide(host, backing)), beneath: [] },
    ...(wanted.includes('pass-through') ? [await passThrough(host, backing)] : []),
    ...own.map((side) => ({
      ...side,
      beneath: side.title === 'volume' ? [image, plainOf(image)] : [plainOf(`${side.dir}/large`)],
    })),
    ...peers.map((side) => ({ ...side, beneath: [`${backing.base}/brick/large`] })),
  ];
  for (const side of all) run.atEnd(() => side.stop());
  return all.map((side) => ({ ...side, figures: {} }));
}

/** Returns the chosen jobs. Those on small files need them unpacked before, and removed afterwards. */
function jobsOf(run: Run): JobName[] {
  const chosen = run.some('jobs', jobNames);
  const needsTree = chosen.some((name) => jobNames.indexOf(name) <= jobNames.indexOf('remove'));
  const needed = needsTree ? [...chosen, 'unpack', 'remove'] : chosen;
  return jobNames.filter((name) => needed.includes(name));
}

async function measure(host: Host, side: Contestant, names: readonly JobName[]): Promise<void> {
  const note = (name: string, figure: number) => {
    side.figures[name] = [...(side.figures[name] ?? []), figure];
  };
  for (const name of names) {
    note(name, await jobs[name].measure(host, side.dir));
    await side.pair?.settled();
  }
  if (names.includes('large')) {
    const shares = await cachedShares(host, [`${side.dir}/large`, ...side.beneath]);
    note(
      'copies',
      shares.reduce((sum, share) => sum + share),
    );
    if (side.title === 'volume')
      for (const [at, share] of shares.entries()) note(`layer${at}`, share);
  }
  await host.exec(['sync'], { timeoutMs: 180_000 });
}

function tableOf(sides: readonly Contestant[]): Table {
  const row = (name: string, title: string) => ({
    name: title,
    cells: sides.map(({ figures }) => medianOf(figures[name] ?? [])),
  });
  return {
    title: 'daily work on ext4',
    columns: sides.map(({ title }) => ({ name: title, digits: 1 })),
    rows: [
      ...jobNames.map((name) => row(name, jobs[name].title)),
      row('copies', 'copies in the page cache of a file that was read'),
      ...volumeLayers.map((layer, at) => row(`layer${at}`, `of those, in the cache of ${layer}`)),
    ],
  };
}

function targetsOf(sides: readonly Contestant[]): Target[] {
  const of = (title: string, name: string) =>
    sides.find((side) => side.title === title)?.figures[name] ?? [];
  const target = (id: string, what: string, figure: Figure, limit: number): Target => ({
    id: `daily-${id}`,
    what,
    figure,
    digits: 2,
    relation: '<=',
    limit,
  });
  const ofBare = (name: JobName, what: string, limit: number) =>
    target(
      name,
      `${what}, time / that of bare`,
      ratioOf(of('fsync', name), of('bare', name)),
      limit,
    );
  return [
    ofBare('cached', 'read cached small files', 2),
    ofBare('unpack', 'unpack them', 4),
    ofBare('remove', 'remove them', 5),
    target(
      'strict',
      'unpack them with ack="strict", time / that of bare',
      ratioOf(of('strict', 'unpack'), of('bare', 'unpack')),
      13,
    ),
    ...Object.entries({ unpack: 1.3, read: 1.1, remove: 1.1, sixteen: 3 }).map(([name, limit]) =>
      target(
        `volume-${name}`,
        `${jobs[name as JobName].title.replace(/, [^,]*$/, '')} on a volume, time / that of bare`,
        ratioOf(of('volume', name), of('bare', name)),
        limit,
      ),
    ),
    target('copies', 'copies in the page cache', medianOf(of('fsync', 'copies')), 1.2),
  ];
}

export const bench: Bench = {
  name: 'daily-work',
  needsRoot: true,
  options: {
    rounds: { type: 'string' },
    jobs: { type: 'string' },
    sides: { type: 'string' },
    'round-trip': { type: 'string' },
  },
  run: async (run): Promise<Findings> => {
    const rounds = run.count('rounds', run.isQuick ? 1 : 5, 1, 100);
    const names = jobsOf(run);
    const folders = run.isQuick ? 10 : 100;
    const lab = await labOf(run);
    const host = lab.host('s1');
    const sides = await contestantsOf(run, lab, await mountBacking(lab, 'ext4'));
    await packFiles(host, folders);
    for (let round = 0; round < rounds; round++) {
      for (const side of round % 2 === 0 ? sides : sides.toReversed()) {
        // One round of GlusterFS takes longer than all rounds of the others.
        if (side.title === 'GlusterFS' && round > 0) continue;
        run.say(side.title, round, rounds);
        await measure(host, side, names);
      }
    }
    const gluster = run.withPeers ? [versionOf('GlusterFS', 'glusterfs', ['--version'])] : [];
    return {
      title: `${(100 * folders).toLocaleString('en')} files of 3000 bytes; ${rounds} rounds${roundTripText(run)}`,
      tables: [tableOf(sides)],
      targets: targetsOf(sides),
      facts: {
        peers: [versionOf('bindfs', 'bindfs', ['--version']), ...gluster].join('; '),
        order: 'sides in turn, direction changing, GlusterFS only once; no warm-up',
      },
    };
  },
};
