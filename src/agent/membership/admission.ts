/**
 * Stops the modules of a server that the others have removed from the cluster, and starts them when it is in the
 * cluster again.
 */
import { alertKinds } from '../../messages/alert-kinds.ts';
import {
  type Answers,
  admissionRules,
  repeatedMs,
  withAnswer,
} from '../../core/peers/admission.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import type { Alerts } from '../alerts/active-alerts.ts';
import type { PeerChannel, NewEvent } from '../../contract/agent.ts';
import type { Hosted } from '../hosted-module.ts';
import { unordered } from '../journal/order-context.ts';
import type { PeerTable } from '../peers/peers.ts';

export interface AdmissionPorts {
  readonly channel: Pick<PeerChannel, 'onConnection' | 'onRefusal'>;
  readonly alerts: Alerts;
  readonly peerTable: Pick<PeerTable, 'differs'>;
  readonly nowMs: () => number;
  readonly nodeName: (node: number) => string;
  readonly modules: () => Iterable<readonly [string, Hosted]>;
  /** Starts a module as soon as nothing prevents it. */
  readonly start: (module: string) => void;
  readonly record: (...event: NewEvent) => void;
}

const returnMs = 2000;
/** The alert that is open as long as this server is not in the cluster. */
export const removedAlert = alertKinds.clusterRemoved.id;

export class Admission {
  readonly #ports: AdmissionPorts;
  #answers: Answers = {};
  #refusal: HoldfastError | null = null;
  #returning: NodeJS.Timeout | undefined = undefined;

  constructor(ports: AdmissionPorts) {
    this.#ports = ports;
    ports.channel.onConnection((node, connected) =>
      this.#take(node, { accepts: connected ? true : null, admits: false }),
    );
    ports.channel.onRefusal((node, admits) => this.#take(node, { accepts: false, admits }));
  }

  /**
   * HF-AGENT-016 if this server was removed from the cluster, or null as long as it is not known to
   * be.
   */
  get refusal(): HoldfastError | null {
    return this.#refusal;
  }

  /** Adapts to another cluster.xml by ignoring the answers of nodes that it does not contain. */
  setNodes(nodes: ReadonlySet<number>): void {
    const answers = Object.entries(this.#answers).filter(([node]) => nodes.has(Number(node)));
    this.#answers = Object.fromEntries(answers);
    this.#judge();
  }

  #take(node: number, answer: { accepts: boolean | null; admits: boolean }): void {
    this.#answers = withAnswer(this.#answers, node, answer, this.#ports.nowMs());
    this.#judge();
    if (answer.accepts === false) setTimeout(() => this.#judge(), repeatedMs + 10).unref();
  }

  #judge(): void {
    const isOut = admissionRules.isOut(this.#answers, this.#ports.nowMs());
    if (isOut) {
      clearTimeout(this.#returning);
      this.#returning = undefined;
      if (this.#refusal === null) this.#leave();
    } else if (this.#refusal !== null) {
      // The new cluster.xml, which contains the id that this server now has, must arrive first.
      this.#returning ??= setTimeout(() => this.#return(), returnMs).unref();
    }
  }

  #leave(): void {
    const { alerts, modules, nodeName, record } = this.#ports;
    const refusing = Object.entries(this.#answers).filter(([, { accepts }]) => !accepts);
    const by = refusing.map(([node]) => nodeName(Number(node))).join(', ');
    const refusal = new HoldfastError('HF-AGENT-016', { by });
    this.#refusal = refusal;
    alerts.raise(removedAlert, 'critical', `${refusal.line()}. ${refusal.hint}`);
    record('refusal', refusal.line(), { by });
    for (const [name, hosted] of modules()) if (!hosted.stopped) void this.#end(name, hosted);
  }

  async #end(name: string, hosted: Hosted): Promise<void> {
    try {
      await hosted.command('stop');
      this.#ports.start(name);
    } catch (error) {
      const reason = messageOf(error);
      this.#ports.record('alert', `${name} could not be stopped: ${reason}`, { module: name });
    }
  }

  /**
   * Ends the refusal, after which the modules start. A changed id requires a new agent, which
   * starts only while no module is running, so the modules wait until the new file is in force.
   */
  #return(): void {
    if (this.#ports.peerTable.differs) {
      this.#returning = setTimeout(() => this.#return(), returnMs).unref();
      return;
    }
    this.#returning = undefined;
    this.#refusal = null;
    this.#ports.alerts.clear(removedAlert);
    unordered(() => this.#ports.record('config', 'this server is in the cluster again', {}));
  }
}
