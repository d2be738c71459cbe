/** Defines what is written, and how its cost is measured. */
import { readFileSync } from 'node:fs';
import type { Host } from '../../src/lab/host.ts';
import { toolPath } from '../../src/lab/tool.ts';
import { pgbenchJob, sqliteJob } from './databases.ts';

/** The figures of one run of a job on one side. */
export interface Figures {
  readonly ops: number;
  /** The duration of each operation in us. Empty if the job only counts operations per second. */
  readonly timesUs: readonly number[];
  readonly opsPerS: number;
  /**
   * The CPU time of the whole machine per operation, in us. It includes both hosts and the
   * application.
   */
  readonly cpuUs: number;
  /** The reason if there are no figures. */
  readonly failure?: string;
}

/** The names up to `small` are those of `lab_tool write`. */
export const jobNames = [
  'fdatasync',
  'dsync',
  'buffered',
  'sequential',
  'small',
  'sqlite-wal',
  'sqlite-delete',
  'pgbench-1',
  'pgbench',
] as const;
export type JobName = (typeof jobNames)[number];

export interface Job {
  readonly name: JobName;
  readonly title: string;
  /** The main figure of the job: the time of one operation, or operations per second. */
  readonly merit: 'latency' | 'rate';
  /** The bytes of one operation, for rates that are printed in MB/s. */
  readonly bytes: number;
  /** With a `peer`, the job's own program keeps a second copy in the same directory there. */
  readonly run: (host: Host, dir: string, peer?: Host) => Promise<Omit<Figures, 'cpuUs'>>;
}

const timeoutMs = 180_000;

function writeJob(name: JobName, title: string, count: number, size = 4096): Job {
  const merit = name === 'sequential' ? 'rate' : 'latency';
  return {
    name,
    title,
    merit,
    bytes: size,
    run: async (host, dir, peer) => {
      const plan = [`dir=${dir}`, `job=${name}`, `count=${count}`, `size=${size}`];
      if (peer !== undefined) plan.push(`peer=${peer.address()}`);
      const [{ stdout }] = await Promise.all([
        host.exec([toolPath(), 'write', ...plan], { timeoutMs }),
        peer?.exec([toolPath(), 'write-peer', ...plan], { timeoutMs }),
      ]);
      const out = JSON.parse(stdout) as { ops: number; wall_ns: number; times_ns: number[] };
      // A rate includes the whole run and the sync at its end. A latency includes only the
      // operations, without the initial creation of the file.
      const busyNs = out.times_ns.reduce((sum, ns) => sum + ns, 0);
      const perNs = merit === 'rate' ? out.ops / out.wall_ns : out.times_ns.length / busyNs;
      return {
        ops: out.ops,
        timesUs: out.times_ns.map((ns) => ns / 1000),
        opsPerS: perNs * 1e9,
      };
    },
  };
}

/** Returns the jobs of a round. A `scale` of 1 stands for the full run. */
export function jobsOf(scale: number): readonly Job[] {
  const some = (count: number) => Math.max(50, Math.round(count * scale));
  const seconds = Math.max(2, Math.round(8 * scale));
  return [
    writeJob('fdatasync', '4 KiB, fdatasync after each', some(2000)),
    writeJob('dsync', '4 KiB, O_DSYNC', some(2000)),
    writeJob('buffered', '4 KiB, not synced', some(4000)),
    writeJob('sequential', '1 MiB sequential, one fdatasync', some(256), 1 << 20),
    writeJob('small', 'small file: create, write, fsync, rename', some(1000)),
    sqliteJob('wal', some(1000)),
    sqliteJob('delete', some(500)),
    pgbenchJob(1, seconds),
    pgbenchJob(8, seconds),
  ];
}

/**
 * Returns the CPU time that the machine has used so far, in us: user, nice, system, irq, softirq.
 */
function busyUs(): number {
  const fields = readFileSync('/proc/stat', 'utf8').split('\n')[0]?.trim().split(/\s+/) ?? [];
  const ticks = [1, 2, 3, 6, 7].reduce((sum, at) => sum + Number(fields[at]), 0);
  return (ticks * 1e6) / 100;
}

/** Runs the job and measures the CPU time that is used meanwhile. */
export async function measure(job: Job, host: Host, dir: string, peer?: Host): Promise<Figures> {
  const before = busyUs();
  const figures = await job.run(host, dir, peer);
  return { ...figures, cpuUs: (busyUs() - before) / figures.ops };
}
