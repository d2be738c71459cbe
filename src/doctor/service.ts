/** The part of one server in `holdfast doctor`. Other processes do the work, so that nothing of it can hold up an agent. */
import type { NodeStatus } from '../contract/agent.ts';
import type { BundlePart, ServerCheckup, TimedCheckup } from '../contract/doctor.ts';
import { HoldfastError, messageOf } from '../errors.ts';
import type { Paths } from '../system/paths.ts';
import { inSubprocess } from '../system/subprocess.ts';
import type { BundleOrder, collectFiles } from './collect.ts';
import type { checkServer, CheckupOrder } from './server.ts';

export const bundleMs = 120_000;
const checkupMs = 120_000;

function explain(cause: unknown): never {
  if (cause instanceof HoldfastError) throw cause;
  throw new HoldfastError('HF-DOCTOR-001', { reason: messageOf(cause) }, null, cause);
}

export const usesFilter = (status: NodeStatus | null): boolean =>
  status?.modules.some(({ farm, pair }) => typeof (farm ?? pair?.vip)?.hook === 'string') ?? false;

export const runCheckup = (order: CheckupOrder, limitMs = checkupMs): Promise<ServerCheckup> =>
  inSubprocess<typeof checkServer>('doctor', order, limitMs).catch(explain);

export const runCollection = (order: BundleOrder): Promise<BundlePart> =>
  inSubprocess<typeof collectFiles>('bundle', order, bundleMs).catch(explain);

/** The checkups under way, by the state folder of their server. */
const running = new Map<string, Promise<ServerCheckup>>();

/** Callers share a checkup that is under way, so that they cannot fill the server with processes. */
export async function sharedCheckup(paths: Paths, status: NodeStatus): Promise<TimedCheckup> {
  const beganWallMs = Date.now();
  const work =
    running.get(paths.state) ??
    runCheckup({ paths, hasFilter: usesFilter(status) }).finally(() => running.delete(paths.state));
  running.set(paths.state, work);
  return { ...(await work), beganWallMs, endedWallMs: Date.now() };
}
