/** Tells losses that a stall of the test's machine explains from those that it does not. */
import { existsSync, readFileSync } from 'node:fs';
import type { LabCluster } from '../../../src/lab/cluster.ts';
import { Inconclusive } from '../inconclusive.ts';

/**
 * With the default timeouts, a stall of 80 ms may cost a lease. A heartbeat thread can sleep through the first 50 ms
 * of it, so it may be only 30 ms late, which its histogram rounds down.
 */
const lateUs = 28_000;

async function stallsOf(cluster: LabCluster): Promise<number> {
  const hosts = cluster.hosts.filter(({ isOn }) => isOn);
  const found = await Promise.all(hosts.map((host) => cluster.client(host).detection()));
  const late = found.flatMap(({ latenessUs }) => latenessUs).filter(([us]) => us >= lateUs);
  return late.reduce((sum, [, count]) => sum + count, 0);
}

/** Returns how long processes have waited for a disk, and how long for a processor, if the kernel counts that. */
function waitedMs(): number[] {
  return ['/proc/pressure/io', '/proc/pressure/cpu']
    .filter((file) => existsSync(file))
    .map((file) => Number(/^some .*total=(\d+)/.exec(readFileSync(file, 'utf8'))?.[1]) / 1000);
}

export interface Stalls {
  /** Returns whether the machine has stalled since the watch began. */
  occurred(): Promise<boolean>;
  /** Runs a check whose failure is inconclusive after a stall. Never pass it a check for lost data or double answers. */
  excuse(check: () => unknown): Promise<void>;
}

/**
 * A heartbeat thread has real-time priority and locked memory, so it stays punctual while an agent waits for a disk
 * or a processor. A test that fails if an agent is away for `agentMs` passes that time, and such waits then count too.
 */
export async function watchStalls(cluster: LabCluster, agentMs = Infinity): Promise<Stalls> {
  const before = await stallsOf(cluster);
  const waitedBefore = waitedMs();
  const hasWaited = () =>
    waitedMs().some((ms, index) => ms - (waitedBefore[index] ?? ms) >= agentMs);
  const occurred = async () => hasWaited() || (await stallsOf(cluster)) > before;
  return {
    occurred,
    async excuse(check) {
      try {
        await check();
      } catch (error) {
        throw (await occurred()) ? new Inconclusive('the machine stalled', String(error)) : error;
      }
    },
  };
}
