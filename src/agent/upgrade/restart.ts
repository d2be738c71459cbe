/**
 * The planned restart of this server: its work moves to the others, systemd restarts the unit, and the next agent
 * starts what ran before. The agents do all of it, so that a caller who disappears never leaves a server half done.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { HoldfastError, messageOf } from '../../errors.ts';
import type { Agent, EventRecord, ModuleStatus, NodeStatus } from '../../contract/agent.ts';
import { hasNotStarted } from '../hosted-module.ts';
import { unordered } from '../history/order-context.ts';
import {
  isAway,
  type UpgradeCommands,
  type UpgradeStatus,
  type UpgradeStep,
} from '../../contract/upgrade.ts';
import { isLeadTaken } from './lock.ts';
import { lackOf, type Note, NoteFile, type Ran, ranOf } from './restart-record.ts';
import { isPrimary, type Restart, restartOf, type Server, unnoticed } from './restart-plan.ts';
import type { OwnUnit } from './systemd-unit.ts';

interface Asked {
  ask<T>(call: { readonly method: 'GET'; readonly path: string }): Promise<T>;
}

export interface RestartPorts {
  /** The folder in /run. */
  readonly run: string;
  readonly agent: Pick<
    Agent,
    'node' | 'status' | 'onEvent' | 'command' | 'drain' | 'swap' | 'prim' | 'second'
  >;
  readonly unit: OwnUnit;
  readonly nowMs: () => number;
  /** Returns a client for the API of another server. */
  other(node: string): Asked;
  look(): Promise<void>;
  silence(forMs: number, by: string): Promise<void>;
  readonly record: (text: string) => void;
}

const lookMs = 200;
/** A server that is not back after this time is reported like any other. */
const silenceMs = 10 * 60_000;
/** The notices about the return of a server are written a little later. */
const afterglowMs = 15_000;
/** How long the application of a mirror may take to answer on the other server. */
const takeOverMs = 5 * 60_000;
/** How long the other servers may take to count on this one again. After that, the cause is not the restart. */
const noticeMs = 10_000;
/** After a longer absence, operators may have decided otherwise, and the note is not followed. */
const validMs = 30 * 60_000;
/** The same for the order to continue alone, which no other server can object to. */
const aloneValidMs = 2 * 60_000;
/** These refusals end by themselves when the server takes part in the cluster. */
const early: ReadonlySet<string> = new Set(['HF-AGENT-008', 'HF-AGENT-014', 'HF-AGENT-015']);

export class PlannedRestart implements UpgradeCommands {
  readonly #ports: RestartPorts;
  readonly #file: NoteFile;
  #note: Note | null = null;
  #step: UpgradeStep | null = null;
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
      for (const [other, { step }] of await this.#ask<UpgradeStatus>('/upgrade')) {
        if (isAway(step)) throw new HoldfastError('HF-UPGRADE-102', { node: other });
      }
      const others = await this.#others();
      const before = agent.status();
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
      throw error;
    }
    return this.status();
  }

  async #leave(before: Server, drains: Restart['drains'], accepted: Restart['risks']) {
    const { agent, unit } = this.#ports;
    const drained = await Promise.all(drains.map((name) => agent.drain(name, agent.node, true)));
    const undone = drained.find(({ drain }) => drain?.outcome === 'undone');
    if (undone !== undefined) throw new Error(`another command undid the drain of ${undone.name}`);
    // A drain can take minutes. Its farms count as serving, because they would serve again if the others had failed.
    const others = await this.#others();
    const asBefore = (now: ModuleStatus): ModuleStatus =>
      before.modules.find(({ name }) => name === now.name && drains.includes(name)) ?? now;
    const modules = agent.status().modules.map(asBefore);
    const { risks, swaps } = restartOf({ node: agent.node, modules }, others);
    const risk = risks.find((one) => !accepted.includes(one));
    if (risk !== undefined) throw new Error(risk);
    await this.#ports.silence(silenceMs, this.#by);
    this.#step = { phase: 'swapping', reasons: [] };
    for (const { module, to } of swaps) await this.#handOver(module, to);
    this.#step = { phase: 'restarting', reasons: [] };
    if (this.#note !== null) this.#keep(this.#note);
    await unit.restart();
  }

  /** Moves a mirror, and waits until it serves there. This copy does not follow, or `defaultprim` would undo the move. */
  async #handOver(module: string, to: string): Promise<void> {
    const { agent, nowMs } = this.#ports;
    await agent.swap(module, false);
    const byMs = nowMs() + takeOverMs;
    const call = { method: 'GET', path: `/modules/${encodeURIComponent(module)}` } as const;
    for (;;) {
      const there = await this.#ports.other(to).ask<ModuleStatus>(call);
      if (isPrimary(there) && there.readiness === 'Ready') return;
      if (there.state === 'STOP' || nowMs() > byMs) {
        throw new Error(`${module} does not serve on ${to}: ${there.why[0] ?? there.state}`);
      }
      await delay(lookMs);
    }
  }

  /**
   * Gives this server its work back, and watches until it has all of it. Never rejects.
   * @param failure why the server was not restarted; null if it was
   */
  async #comeBack(failure: string | null): Promise<void> {
    const { agent, record } = this.#ports;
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
      const others = await this.#others();
      const reasons = unnoticed(agent.status(), others);
      if (reasons.length === 0 || nowMs() > byMs) return;
      this.#step = { phase: 'starting', reasons };
      await delay(lookMs, null, { ref: false });
    }
  }

  /** Starts a module as it ran before. Resolves with why that was refused, or with an empty text. */
  async #order({ name, order, orders }: Ran): Promise<string> {
    const { agent, nowMs } = this.#ports;
    const now = (): ModuleStatus | undefined =>
      agent.status().modules.find((module) => module.name === name);
    // A mirror that is handing over refuses `start`, and would then wait for it.
    while (/^prim(Stopping|Forcing|Closing)$/.test(now()?.pair?.phase ?? '')) await delay(lookMs);
    while (this.#note?.modules.some((ran) => ran.name === name) === true) {
      try {
        const isRecent = nowMs() - this.#note.atMs < aloneValidMs;
        const { state, pair, farm } = now() ?? {};
        if (state !== 'STOP' && pair?.phase !== 'waiting') {
          if (farm?.draining === true && orders?.draining !== true) {
            await agent.drain(name, agent.node, false);
          }
        } else if (order === 'start') await agent.command(name, 'start');
        else if (order === 'second') await agent.second(name, 'plain');
        else await agent.prim(name, order === 'prim alone' && isRecent, false);
        return '';
      } catch (error) {
        const isEarly = error instanceof HoldfastError && early.has(error.code);
        if (!isEarly) return `${name} does not start: ${messageOf(error)}`;
        await delay(5 * lookMs, null, { ref: false });
      }
    }
    return '';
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

  async #others(): Promise<readonly Server[]> {
    return (await this.#ask<NodeStatus>('/status')).map(([, status]) => status);
  }

  /** Returns the answers of the other servers that give one. */
  async #ask<T>(path: string): Promise<readonly (readonly [string, T])[]> {
    const { peers } = this.#ports.agent.status();
    const asked = peers
      .filter(({ reach }) => reach !== 'self' && reach !== 'silent')
      .map(async ({ node }) => {
        const answer = await this.#ports.other(node).ask<T>({ method: 'GET', path });
        return [node, answer] as const;
      });
    const answers = await Promise.allSettled(asked);
    return answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
  }
}
