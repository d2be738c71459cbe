/** A real notifier with its journals, for tests that have no agent. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { Alerts } from '../../../src/agent/alerts/active-alerts.ts';
import { Journal, type JournalOptions } from '../../../src/agent/journal/journal.ts';
import { NotifierCommands } from '../../../src/agent/alerts/commands.ts';
import { Notifier, type NotifierPorts } from '../../../src/agent/alerts/notifier.ts';
import { changeEntry } from '../../../src/agent/alerts/records.ts';
import { PeerReports } from '../../../src/agent/alerts/peer-reports.ts';

export interface Opened {
  readonly alerts: Alerts;
  readonly journal: Journal;
  readonly notifier: Notifier;
  readonly commands: NotifierCommands;
  /** Ends it without delivering anything more. */
  readonly close: () => Promise<void>;
}

/** @param load raises the alerts that the agent finds at its start */
export async function openNotifier(
  agent: NotifierPorts['agent'],
  state: string,
  load: (alerts: Alerts) => void = () => undefined,
  sizes: Pick<JournalOptions, 'ringRecords' | 'segmentBytes' | 'segments'> = {},
): Promise<Opened> {
  const open = (name: string) =>
    Journal.open({
      ...{ folder: join(state, name), node: agent.node, ...sizes },
      ...{ wallMs: () => Date.now(), bootMs: () => performance.now(), onTrouble: () => undefined },
    });
  const [journal, deliveries] = await Promise.all([open('journal'), open('deliveries')]);
  const alerts = new Alerts(
    () => Date.now(),
    (change) => journal.append(changeEntry(change)),
  );
  load(alerts);
  const words = new PeerReports({
    send: () => false,
    onMessage: () => null,
    onConnection: () => null,
  });
  const ports = {
    paths: { state },
    me: 0,
    clusterId: 'c1',
    agent,
    alerts,
    journal,
    logger: { error: (text: string) => assert.fail(text) },
    deliveries,
    words,
  };
  const notifier = await Notifier.open(ports);
  const close = async (): Promise<void> => {
    const { book } = notifier.now();
    await book.saved();
    notifier.close();
    await Promise.all([book.saved(), journal.close(), deliveries.close()]);
  };
  return { alerts, journal, notifier, commands: new NotifierCommands(notifier, ports), close };
}
