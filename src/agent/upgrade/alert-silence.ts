/** Keeps a planned restart from being sent as an alert. If a service fails in the meantime, people are still told. */
import type { AlertDesk } from '../../contract/alert-delivery.ts';

const reason = 'holdfast upgrade';

/** Silences the alerts of a server, and what follows from its absence. Silences of operators stay as they are. */
export async function silenceRestart(
  desk: Pick<AlertDesk, 'list' | 'silence'>,
  node: string,
  forMs: number,
  by: string,
): Promise<void> {
  const theirs = desk.list().silences.filter((one) => one.reason !== reason);
  // The other server of a mirror sends these two notices, which do not name their cause.
  for (const pattern of [`${node.toLowerCase()}/*`, 'module.*.handover', 'module.*.resynced']) {
    if (theirs.some((one) => one.pattern === pattern)) continue;
    // A message too many is better than an update that cannot be finished.
    await desk.silence(pattern, forMs, reason, by).catch(() => null);
  }
}
