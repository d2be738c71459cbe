/** A side of the comparison: a directory on host s1 that is stored in a particular way. */
import type { Backing } from '../../src/lab/backing.ts';
import type { Host } from '../../src/lab/host.ts';
import { Lab } from '../../src/lab/lab.ts';
import type { ReplicaPair } from '../../src/lab/replica.ts';
import type { Run } from '../suite/bench.ts';
import type { JobName } from './jobs.ts';

/** docs/reference/benchmarks.md explains each side. */
export const sideNames = [
  'bare',
  'floor',
  'mount',
  'fsync',
  'received',
  'strict',
  'volume',
  'GlusterFS',
  'PostgreSQL',
] as const;
export type SideName = (typeof sideNames)[number];

export interface Side {
  readonly title: SideName;
  /** The directory to which the application on s1 writes. */
  readonly dir: string;
  stop(): Promise<void>;
  /** Set if Holdfast replicates the directory. */
  readonly pair?: ReplicaPair;
  /** Set if the job's own program keeps the second copy: on which host, and which jobs can. */
  readonly own?: { readonly peer: Host; readonly jobs: readonly JobName[] };
}

const roundTripOf = (run: Run): number => run.count('round-trip', 0, 0, 1000);

/** Returns what a title says about the option `--round-trip`. */
export const roundTripText = (run: Run): string =>
  roundTripOf(run) === 0 ? '' : `; a round trip of ${roundTripOf(run)} ms`;

/** Builds the lab of two hosts that all sides share. It ends with the run. */
export async function labOf(run: Run): Promise<Lab> {
  const roundTripMs = roundTripOf(run);
  // The relay that delays the frames takes only those of ordinary size.
  const lab = await Lab.up({ hosts: 2, clients: 0, offloads: roundTripMs === 0 });
  run.atEnd(() => lab.down());
  await lab.separateProcessors();
  if (roundTripMs > 0) await lab.delay('s2', roundTripMs / 2);
  return lab;
}

/** Returns the side that uses a plain directory. */
export async function bareSide(host: Host, backing: Backing): Promise<Side> {
  const dir = `${backing.base}/bare`;
  await host.exec(['mkdir', '-p', dir]);
  return { title: 'bare', dir, stop: () => Promise.resolve() };
}

const ownJobs = { floor: ['fdatasync'], PostgreSQL: ['pgbench-1', 'pgbench'] } as const;

/** Returns a side with a plain directory on both hosts, which the job's own program replicates. */
export async function ownSide(
  lab: Lab,
  backing: Backing,
  title: keyof typeof ownJobs,
): Promise<Side> {
  const dir = `${backing.base}/${title}`;
  for (const host of lab.hosts) await host.exec(['mkdir', '-p', dir]);
  const own = { peer: lab.host('s2'), jobs: ownJobs[title] };
  return { title, dir, own, stop: () => Promise.resolve() };
}
