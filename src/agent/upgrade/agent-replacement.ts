/** Ends this agent without stopping anything, so that holdfastd starts the installed one, which adopts everything. */
import { basename } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { alertKinds } from '../../messages/alert-kinds.ts';
import { HoldfastError } from '../../errors.ts';
import type { Paths } from '../../system/paths.ts';
import { within } from '../../system/time-limit.ts';
import { packageBase, packageRoot, version } from '../../system/version.ts';
import type { Alerts } from '../alerts/active-alerts.ts';
import type { NodeStatus } from '../../contract/agent.ts';
import type { OperationTable } from '../operation-table.ts';
import { busyWith, neededBy, objectionOf } from './replacement-readiness.ts';
import { markWorked, nextAgent } from './release-links.ts';

/** The alert of an agent that runs although another one is installed. */
export const updateAlert = alertKinds.agentUpdate.id;
/** An agent that has been ready for this long counts as one that has worked. */
export const workedMs = 2000;
/** What the progress of a replacement says before its reason. */
export const waitingPrefix = 'waiting, because ';
/** With this exit code, holdfastd starts the agent of the current release. */
const exitReplace = 75;
const lookMs = 100;
/** A first copy may keep the replacement waiting for days, so it does not look often for long. */
const slowLookMs = 1000;
const eagerMs = 60_000;
/** Servers that take longer to say what they are doing are not waited for. */
const askMs = 5000;

/** The words that holdfastd uses in HOLDFAST_GAVE_WAY. */
const verdicts: Readonly<Record<string, string>> = {
  ended: 'it ended while it was starting',
  refused: 'it refused to run on this server',
  unexecutable: 'it could not be executed',
  hung: 'it hung',
  crashed: 'it crashed again and again soon after its start',
};

export interface ReplacementOrder {
  /** Does not wait for a good moment. */
  readonly now: boolean;
  /** Returns whether an order of an operator is being carried out. */
  readonly isOrdered?: () => boolean;
}

export interface ReplacementPorts {
  readonly paths: Paths;
  readonly alerts: Alerts;
  readonly status: () => NodeStatus;
  readonly operations?: OperationTable;
  readonly record: (text: string) => void;
  /** Returns whether the agent is stopping its modules in order to end. */
  readonly isEnding: () => boolean;
  /** Resolves when the journals and the log have been written. */
  readonly flush: () => Promise<unknown>;
}

export class Replacement {
  readonly #ports: ReplacementPorts;
  readonly #name = packageBase === null ? version : basename(packageRoot);
  #order: ReplacementOrder | null = null;

  constructor(ports: ReplacementPorts) {
    this.#ports = ports;
  }

  /** Call this just before the agent tells holdfastd that it is ready. */
  start(): void {
    const [verdict = '', release = ''] = (process.env['HOLDFAST_GAVE_WAY'] ?? '').split(' ');
    if (verdict !== '') this.#raise(release, verdicts[verdict] ?? verdict);
    // holdfastd asks for another attempt in this way. A failure is told by the alert.
    process.on('SIGUSR2', () => void this.order({ now: false }).catch(() => null));
    setTimeout(markWorked, workedMs).unref();
  }

  /**
   * Checks the installed agent, and ends this one at the next good moment. Resolves with false if the installed one
   * is running already. Throws HF-AGENT-060.
   */
  async order(order: ReplacementOrder): Promise<boolean> {
    const { alerts, status } = this.#ports;
    const next = nextAgent();
    // holdfastd may have given up another release, and learns only from a replacement that this one is wanted.
    if (next.isSame && this.#order === null && (process.env['HOLDFAST_GAVE_WAY'] ?? '') === '') {
      alerts.clear(updateAlert);
      return false;
    }
    const reason = await objectionOf(next.command, status());
    if (reason !== null) {
      this.#order = null;
      this.#raise(next.name, reason);
      throw new HoldfastError('HF-AGENT-060', { running: this.#name, reason });
    }
    this.#order = order;
    void this.#leave(order);
    return true;
  }

  async #leave(order: ReplacementOrder): Promise<void> {
    const { paths, status, record, isEnding, flush, operations } = this.#ports;
    const obstacle = (): string | null => {
      if (this.#order !== order || isEnding()) return 'the agent is ending';
      if (order.now) return null;
      const isOrdered = order.isOrdered?.() ?? operations?.needsAgent;
      return busyWith(paths, status()) ?? (isOrdered ? 'an order is being carried out' : null);
    };
    const elsewhere = async (): Promise<string | null> =>
      order.now || operations === undefined
        ? null
        : neededBy(await within(askMs, operations.others(), () => []), status());
    record(`the agent of ${this.#name} is being replaced; the modules keep running`);
    const operation = operations?.track({ kind: 'replacement', modules: null }, { caller: null });
    const beganMs = performance.now();
    while (this.#order === order) {
      // The first pause also lets the answer reach the caller.
      await delay(performance.now() - beganMs < eagerMs ? lookMs : slowLookMs);
      const reason = obstacle() ?? (await elsewhere());
      if (reason !== null) {
        operation?.report(`${waitingPrefix}${reason}`);
        continue;
      }
      await flush();
      if (obstacle() === null) process.exit(exitReplace);
    }
    operation?.end();
  }

  #raise(installed: string, reason: string): void {
    const message =
      `the agent of ${installed} does not come up, so that of ${this.#name} continues: ${reason}. ` +
      'Install a corrected version, or try again with `holdfast upgrade agent`';
    this.#ports.alerts.raise(updateAlert, 'warning', message);
  }
}
