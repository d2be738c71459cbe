/**
 * The planned restart of this server: its work moves to the others, systemd restarts the unit, and the next agent
 * starts what ran before. The agents do all of it, so that a caller who disappears never leaves a server half done.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { HoldfastError, messageOf } from '../../errors.ts';
import type { EventRecord, ModuleStatus } from '../../contract/agent.ts';
import { hasNotStarted } from '../hosted-module.ts';
import { unordered } from '../journal/order-context.ts';
import {
  isAway,
  type UpgradeCommands,
  type UpgradeStatus,
  type UpgradeStep,
} from '../../contract/upgrade.ts';
import { checkIdle, type OperationHandle, type OperationTable } from '../operation-table.ts';
import { isLeadTaken } from '../state/upgrade-lock.ts';
import {
  askOthers,
  drainFarms,
  handOver,
  lookMs,
  type MovePorts,
  otherServers,
  runAsBefore,
} from './moves.ts';
import { type Note, NoteFile } from '../state/restart-note.ts';
import { lackOf, type Ran, ranOf } from './restart-record.ts';
import {
  isOffered,
  type Restart,
  restartOf,
  type Server,
  serves,
  unnoticed,
} from './restart-plan.ts';
import type { OwnUnit } from './systemd-unit.ts';

export interface RestartPorts extends MovePorts {
  readonly unit: OwnUnit;
  readonly operations?: OperationTable | undefined;
  look(): Promise<void>;
  silence(forMs: number, by: string): Promise<void>;
  readonly record: (text: string) => void;
  /** Returns how long the balancer of a farm needs to notice a change of its health port. */
  readonly balancerNoticeMs?: (module: string) => number;
}

/** A server that is not back after this time is reported like any other. */
const silenceMs = 10 * 60_000;
/** The notices about the return of a server are written a little later. */
const afterglowMs = 15_000;
/** How long the other servers may take to count on this one again. After that, the cause is not the restart. */
const noticeMs = 10_000;
/** After a longer absence, operators may have decided otherwise, and the note is not followed. */
const validMs = 30 * 60_000;
/** The same for the order to continue alone, which no other server can object to. */
const aloneValidMs = 2 * 60_000;

export class PlannedRestart implements UpgradeCommands {
  readonly #ports: RestartPorts;
  readonly #file: NoteFile;
  #note: Note | null = null;
  #step: UpgradeStep | null = null;
  /** It lasts until this agent ends or gives up. The way back must not hold up a repair. */
  #operation: OperationHandle | undefined;
  #by = '';

  constructor(ports: RestartPorts) {
    this.#ports = ports;
    this.#file = new NoteFile(ports.run);
    ports.agent.onEvent((event) => this.#onEvent(event));
  }

  /** Continues what a previous agent began. Call it once the modules are loaded. */
  resume(): void {
    const note = this.#file.read();
    if (note === null) return;
    if (this.#ports.nowMs() - note.atMs > validMs) return this.#forget();
    this.#note = note;
    this.#step = { phase: 'starting', reasons: [] };
    void this.#ports.unit.daemon().then((daemon) => {
      const isSame = daemon === note.daemon;
      return this.#comeBack(isSame ? 'its agent was replaced in the meantime' : null);
    });
  }

  look(): Promise<void> {
    return this.#ports.look();
  }

  async status(): Promise<UpgradeStatus> {
    const { unit, run } = this.#ports;
    const obstacle = (await unit.daemon()) === null ? this.#noUnit().toRecord() : null;
    return { isLeading: isLeadTaken(run), obstacle, step: this.#step };
  }

  async begin(force: boolean, by: string): Promise<UpgradeStatus> {
    const { agent, unit, run } = this.#ports;
    const { node } = agent;
    const daemon = await unit.daemon();
    if (daemon === null) throw this.#noUnit();
    if (isAway(this.#step)) throw new HoldfastError('HF-UPGRADE-102', { node });
    // This comes before the question to the others, so that of two servers that begin at once, one sees the other.
    this.#step = { phase: 'draining', reasons: [] };
    try {
      for (const [other, { step }] of await askOthers<UpgradeStatus>(this.#ports, '/upgrade')) {
        if (isAway(step)) throw new HoldfastError('HF-UPGRADE-102', { node: other });
      }
      this.#operation = this.#ports.operations?.begin({ kind: 'upgrade', modules: null });
      const others = await otherServers(this.#ports);
      const before = agent.status();
      checkIdle(others);
      const { risks, drains } = restartOf(before, others);
      if (risks.length > 0 && !force) {
        throw new HoldfastError('HF-UPGRADE-104', { risks: risks.join('; ') });
      }
      const running = before.modules.filter(({ state }) => state !== 'STOP');
      this.#keep({ daemon, modules: running.map((module) => ranOf(module, node, run)) });
      this.#by = by;
      this.#ports.record('restart for an upgrade');
      void unordered(() => this.#leave(before, drains, risks)).catch((error: unknown) =>
        this.#comeBack(messageOf(error)),
      );
    } catch (error) {
      this.#step = null;
      this.#operation?.end();
      throw error;
    }
    return this.status();
  }

  async #leave(before: Server, drains: Restart['drains'], accepted: Restart['risks']) {
    this.#operation?.report('draining the farms');
    const swaps = await drainFarms(this.#ports, before, drains, accepted);
    await this.#ports.silence(silenceMs, this.#by);
    this.#step = { phase: 'swapping', reasons: [] };
    for (const { module, to } of swaps) {
      this.#operation?.report(`moving ${module} to ${to}`);
      await handOver(this.#ports, module, to);
    }
    this.#operation?.report('restarting');
    this.#step = { phase: 'restarting', reasons: [] };
    if (this.#note !== null) this.#keep(this.#note);
    await this.#ports.unit.restart();
  }

  /**
   * Gives this server its work back, and watches until it has all of it. Never rejects.
   * @param failure why the server was not restarted; null if it was
   */
  async #comeBack(failure: string | null): Promise<void> {
    const { agent, record } = this.#ports;
    this.#operation?.end();
    if (failure !== null) record(`the restart for an upgrade is given up: ${failure}`);
    /** For each module whose order has returned, why it was refused, or an empty text. */
    const ordered = new Map<string, string>();
    for (const ran of this.#note?.modules ?? []) {
      void this.#order(ran).then((refusal) => ordered.set(ran.name, refusal));
    }
    for (;;) {
      const lacks = agent.status().modules.flatMap((now) => {
        const ran = this.#note?.modules.find(({ name }) => name === now.name);
        const refusal = ordered.get(now.name);
        const lack = ran === undefined ? null : lackOf(ran, now);
        if (ran === undefined || (lack === null && refusal !== undefined)) return [];
        const isFailed = refusal !== undefined && hasNotStarted(now);
        return [{ isFailed, text: (isFailed && refusal) || (lack ?? `${now.name} is starting`) }];
      });
      if (lacks.length === 0) break;
      const phase = lacks.some(({ isFailed }) => isFailed) ? 'failed' : 'starting';
      const reasons = [...(failure === null ? [] : [failure]), ...lacks.map(({ text }) => text)];
      if (phase === 'failed' && this.#step?.phase !== 'failed') await this.#endSilence();
      this.#step = { phase, reasons };
      await delay(lookMs, null, { ref: false });
    }
    await this.#beNoticed();
    await this.#beReadmitted();
    await this.#endSilence();
    this.#forget();
    if (failure === null) record('back after the restart for an upgrade');
    this.#step = failure === null ? null : { phase: 'undone', reasons: [failure] };
  }

  /** Waits until the others count on this server, so that the next one can begin its restart at once. */
  async #beNoticed(): Promise<void> {
    const { agent, nowMs } = this.#ports;
    const byMs = nowMs() + noticeMs;
    for (;;) {
      const others = await otherServers(this.#ports);
      const reasons = unnoticed(agent.status(), others);
      if (reasons.length === 0 || nowMs() > byMs) return;
      this.#step = { phase: 'starting', reasons };
      await delay(lookMs, null, { ref: false });
    }
  }

  /** Waits until the offers of each farm have lasted long enough for its balancer to send clients. */
  async #beReadmitted(): Promise<void> {
    const { agent, nowMs, balancerNoticeMs } = this.#ports;
    const byMs = nowMs() + noticeMs;
    const offeredMs = new Map<string, number>();
    const isAwaited = (own: ModuleStatus): boolean => {
      if (!isOffered(own)) {
        offeredMs.delete(own.name);
        return (
          own.offers !== undefined && own.float === undefined && serves(own) && nowMs() <= byMs
        );
      }
      const sinceMs = offeredMs.get(own.name) ?? nowMs();
      offeredMs.set(own.name, sinceMs);
      return nowMs() - sinceMs < (balancerNoticeMs?.(own.name) ?? 0);
    };
    for (;;) {
      const awaited = agent.status().modules.filter(isAwaited);
      if (awaited.length === 0) return;
      const reasons = awaited.map(
        ({ name }) => `the clients of ${name} may not be sent to ${agent.node} yet`,
      );
      this.#step = { phase: 'starting', reasons };
      await delay(lookMs, null, { ref: false });
    }
  }

  /** Starts a module as it ran before. Resolves with why that was refused, or with an empty text. */
  #order(ran: Ran): Promise<string> {
    return runAsBefore(this.#ports, ran, {
      isWanted: () => this.#note?.modules.some(({ name }) => name === ran.name) === true,
      mayRunAlone: () => this.#ports.nowMs() - (this.#note?.atMs ?? -Infinity) < aloneValidMs,
    });
  }

  /** A module that an operator stops is neither started again nor waited for. */
  #onEvent({ kind, module, data }: EventRecord): void {
    const isStop = kind === 'command' && (data['verb'] === 'stop' || data['verb'] === 'forcestop');
    if (!isStop || this.#note === null) return;
    const modules = this.#note.modules.filter(({ name }) => name !== module);
    this.#note = { ...this.#note, modules };
    try {
      this.#file.write(this.#note);
    } catch {
      // A full /run has an alert of its own.
    }
  }

  #keep(note: Omit<Note, 'atMs'>): void {
    const dated = { ...note, atMs: this.#ports.nowMs() };
    this.#file.write(dated);
    this.#note = dated;
  }

  #forget(): void {
    this.#note = null;
    this.#file.remove();
  }

  #endSilence(): Promise<void> {
    return this.#ports.silence(afterglowMs, this.#by);
  }

  #noUnit(): HoldfastError {
    return new HoldfastError('HF-UPGRADE-101', { node: this.#ports.agent.node });
  }
}
