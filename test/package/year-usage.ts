/** What Holdfast uses on a server, as the kernel reports it. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { pidOf } from '../../src/lab/tool.ts';
import type { DebianServer } from './servers.ts';

export interface Usage {
  /** The anonymous memory of all its processes. Mapped files are left out, because the kernel takes their pages back. */
  readonly memoryKiB: number;
  readonly descriptors: number;
  /** Those of the server, and of the other mount namespaces that its processes are in. */
  readonly mounts: number;
  readonly loopDevices: number;
}

const quantities = ['memoryKiB', 'descriptors', 'mounts', 'loopDevices'] as const;

/** Returns nothing for a process or a device that has gone in the meantime. */
function unlessGone<T>(read: () => T): T[] {
  try {
    return [read()];
  } catch {
    return [];
  }
}

const mountsOf = (pid: number): string[] =>
  readFileSync(`/proc/${pid}/mountinfo`, 'utf8').trim().split('\n');

/**
 * The engine keeps a descriptor for each replicated file that the kernel has cached, so these follow the application's
 * data. They count only if the file is deleted, or open more than once.
 */
function descriptorsOf(pid: number): number {
  const folder = `/proc/${pid}/fd`;
  const targets = readdirSync(folder).flatMap((fd) =>
    unlessGone(() => readlinkSync(`${folder}/${fd}`)),
  );
  const isData = (path: string) =>
    /^\/(var\/lib\/postgresql|srv\/shop)\/(?!.* \(deleted\)$)/.test(path);
  return targets.length - new Set(targets.filter(isData)).size;
}

/** Returns the processes that run a program of Holdfast's package. */
const processesOf = (server: DebianServer): number[] =>
  server
    .processes()
    .map(({ id }) => pidOf(id))
    .filter((pid) => unlessGone(() => readlinkSync(`/proc/${pid}/exe`))[0]?.includes('/holdfast/'));

/** All labs of a machine share its loop devices, so those of a server are told by the file system of their images. */
async function loopDevicesOf(server: DebianServer, mounts: readonly string[]): Promise<number> {
  const own = mounts
    .filter((line) => / \/var | - fuse/.test(line))
    .map((line) => line.split(' ')[2]);
  const { stdout } = await server.exec(['losetup', '--noheadings', '--output', 'BACK-MAJ:MIN']);
  return stdout.split('\n').filter((device) => own.includes(device.trim())).length;
}

async function usageOf(server: DebianServer): Promise<Usage> {
  const pids = processesOf(server);
  const sum = (count: (pid: number) => number): number =>
    pids.flatMap((pid) => unlessGone(() => count(pid))).reduce((a, b) => a + b, 0);
  const spaces = new Map(
    [pidOf(server.process), ...pids].flatMap((pid) =>
      unlessGone(() => [readlinkSync(`/proc/${pid}/ns/mnt`), mountsOf(pid)] as const),
    ),
  );
  const mounts = [...spaces.values()].flat();
  const anonymous = (pid: number) =>
    Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? 0);
  return {
    memoryKiB: sum(anonymous),
    descriptors: sum(descriptorsOf),
    mounts: mounts.length,
    loopDevices: await loopDevicesOf(server, mounts),
  };
}

/** Returns the least of each quantity during some time. Work in progress does not raise that, but a leak does. */
export async function leastUsage(server: DebianServer, forMs: number): Promise<Usage> {
  const least = { ...(await usageOf(server)) };
  for (const endMs = performance.now() + forMs; performance.now() < endMs; await delay(700)) {
    const now = await usageOf(server);
    for (const name of quantities) least[name] = Math.min(least[name], now[name]);
  }
  return least;
}

/** Returns the ids of holdfastd, the agent and the engines, which only a restart would replace. */
export const lastingProcesses = (server: DebianServer): string[] =>
  server
    .processes()
    .filter(({ command }) => /\/agent\.js$|^holdfast-replica --worker /.test(command))
    .map(({ id }) => id)
    .sort();

/** Only memory has a tolerance. Nothing else may grow at all. */
export function assertNoGrowth(name: string, before: Usage, after: Usage, memoryKiB: number): void {
  const tolerance: Usage = { memoryKiB, descriptors: 0, mounts: 0, loopDevices: 0 };
  const grown = quantities
    .filter((what) => after[what] > before[what] + tolerance[what])
    .map((what) => `${what} from ${before[what]} to ${after[what]}`);
  assert.deepEqual(grown, [], `Holdfast uses more on ${name}`);
}
