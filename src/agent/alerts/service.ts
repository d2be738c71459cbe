/** The delivery of alerts, from the start of the agent to its end. It begins to work when the modules are loaded. */
import type { NodeStatus, PeerChannel } from '../../contract/agent.ts';
import { NotifierCommands } from './commands.ts';
import type { AlertCommands } from '../../contract/alert-delivery.ts';
import { Notifier, type NotifierPorts } from './notifier.ts';
import { PeerReports } from './peer-reports.ts';

type Late = Pick<NotifierPorts, 'agent' | 'deliveries' | 'secretUsers'>;

/** How long the end of the agent waits for deliveries. The next agent, or another server, sends the rest. */
const lastMs = 2000;

export class AlertService {
  readonly #early: Omit<NotifierPorts, keyof Late>;
  #notifier: Notifier | null = null;
  #late: Late | null = null;

  /** Create it before any server connects, because each greets only once. */
  constructor(
    ports: Omit<NotifierPorts, keyof Late | 'words'>,
    channel: Pick<PeerChannel, 'send' | 'onMessage' | 'onConnection'>,
  ) {
    this.#early = { ...ports, words: new PeerReports(channel) };
  }

  async open(late: Late): Promise<AlertCommands> {
    const ports = { ...this.#early, ...late };
    this.#late = late;
    this.#notifier = await Notifier.open(ports);
    return new NotifierCommands(this.#notifier, ports);
  }

  explain(status: NodeStatus): NodeStatus {
    return this.#notifier?.explain(status) ?? status;
  }

  /** Resolves when the messages that are due have been delivered, or after this time. */
  async drain(limitMs: number): Promise<void> {
    await this.#notifier?.drain(limitMs);
  }

  async close(): Promise<void> {
    await this.drain(lastMs);
    this.#notifier?.close();
    await this.#late?.deliveries.close();
  }
}
