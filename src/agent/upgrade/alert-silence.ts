/** Keeps a planned restart from being sent as an alert. If a service fails in the meantime, people are still told. */
import type { AlertCommands } from '../../contract/alert-delivery.ts';

const reason = 'holdfast upgrade';

/** Silences the alerts of a server, and what follows from its absence. Silences of operators stay as they are. */
export async function silenceRestart(
  commands: Pick<AlertCommands, 'list' | 'silence'>,
  node: string,
  forMs: number,
  by: string,
): Promise<void> {
  const theirs = commands.list().silences.filter((one) => one.reason !== reason);
  // The other server of a mirror sends these two notices, which do not name their cause.
  for (const pattern of [`${node.toLowerCase()}/*`, 'module.*.handover', 'module.*.resynced']) {
    if (theirs.some((one) => one.pattern === pattern)) continue;
    // A message too many is better than an update that cannot be finished.
    await commands.silence(pattern, forMs, reason, by).catch(() => null);
  }
}
