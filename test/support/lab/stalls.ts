/** Tells losses that a stall of the test's machine explains from those that it does not. */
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

export interface Stalls {
  /** Returns whether the machine has stalled since the watch began. */
  occurred(): Promise<boolean>;
  /** Runs a check whose failure is inconclusive after a stall. Never pass it a check for lost data or double answers. */
  excuse(check: () => unknown): Promise<void>;
}

export async function watchStalls(cluster: LabCluster): Promise<Stalls> {
  const before = await stallsOf(cluster);
  const occurred = async () => (await stallsOf(cluster)) > before;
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
