/**
 * One server's part in a live drill: it gives its clients away, and takes them back. No server drains another one, and a
 * note in /run tells the next agent what to undo, so neither a lost caller nor a crash leaves a server drained.
 */
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import * as z from 'zod';
import { isPrimary } from '../../contract/primary.ts';
import { isShared } from '../path/targets.ts';
import { settlingCode } from '../../core/path/evidence.ts';
import { settleMsOf } from '../../config/probe.ts';
import { arrivalOf } from '../../config/arrival.ts';
import { duration } from '../../config/values.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import type { DrillReport, Protection } from '../../contract/protection.ts';
import { bucketCount } from '../../core/farm/types.ts';
import { isFailure } from '../../core/path/assess.ts';
import { otherDataCode } from '../../core/protection/risks.ts';
import { messageOf } from '../../errors.ts';
import { type Reason, reason } from '../../messages/reason.ts';
import { within } from '../../system/time-limit.ts';
import { runsUnits } from '../drill/settings.ts';
import { noticeMsOf } from '../farm/notice.ts';
import { orderer, unordered } from '../journal/order-context.ts';
import { hasNotStarted } from '../hosted-module.ts';
import { type Ran, ranSchema } from '../state/former-run.ts';
import { Kept } from '../state/runtime.ts';
import { askOthers, lookMs, modulePath, otherServers, runAsBefore } from '../upgrade/moves.ts';
import { serves, unnoticed } from '../upgrade/restart-plan.ts';
import { ranOf } from '../upgrade/restart-record.ts';
import { ownStatus, type PlannedPorts } from './ports.ts';

/** How long the servers of a farm may take to share out its clients. */
const shareMs = 20_000;
/** How long the others must carry all clients of a farm. */
const carryMs = 2000;
/** How long the copy of a mirror may take to catch up, and its application to return. */
const returnMs = 10 * 60_000;

/** How long the path probes may take to confirm a move. */
const probeMs = 15_000;

/** How long the inspection of the new primary may take. */
const inspectMs = 120_000;

const noteSchema = z.object({ beganWallMs: z.number(), ran: ranSchema });

export class LiveDrill {
  readonly #ports: PlannedPorts;
  readonly #module: string;
  readonly #node: string;
  readonly #note: Kept<z.infer<typeof noteSchema>>;
  readonly #log: string[] = [];
  #onStep: ((step: string) => void) | undefined;
  #recoveryMs: number | null = null;
  /** Whether the path probes were answered before the drill, and why they were not after the move. */
  #wasObserved = false;
  #unanswered: Reason | null = null;
  /** Why the new primary has not passed the checks of a rehearsal. */
  #unproven: Reason | null = null;
  /** When the drill's own last order took effect. The inspection before a swap is not part of the recovery. */
  #orderedMs = 0;
  /** The orders that operators have given for the module since the drill began. */
  readonly #orders = new Set<unknown>();

  constructor(ports: PlannedPorts, module: string) {
    this.#ports = ports;
    this.#module = module;
    this.#node = ports.agent.node;
    this.#note = new Kept(join(ports.run, 'modules', `${module}.drill`), noteSchema);
  }

  /** Undoes what a previous agent has left of a drill, and returns its report. Returns null if there was none. */
  async resume(): Promise<DrillReport | null> {
    const note = this.#note.read();
    if (note === null) return null;
    await this.#restore(note.ran);
    this.#note.remove();
    return this.#report(
      note.beganWallMs,
      'interrupted',
      reason('HF-DRILL-064', { node: this.#node }),
    );
  }

  /** Rejects only if nothing has been moved. */
  async run(onStep?: (step: string) => void): Promise<DrillReport> {
    this.#onStep = onStep;
    const { agent, run } = this.#ports;
    const before = this.#status();
    const [beganWallMs, ran] = [Date.now(), ranOf(before, this.#node, run)];
    this.#wasObserved =
      before.protection?.probes?.some(({ state }) => state === 'answered') ?? false;
    this.#note.write({ beganWallMs, ran });
    const stopListening = agent.onEvent(({ module, data }) => {
      if (module !== this.#module || data['event'] !== 'order') return;
      if (orderer() === null) this.#orderedMs = this.#ports.nowMs();
      else this.#orders.add(data['order']);
    });
    try {
      const unmoved = await unordered(() =>
        before.pair === null ? this.#drain(ran) : this.#swap(ran, before.pair.peer.node),
      );
      if (this.#orders.size > 0)
        return this.#report(
          beganWallMs,
          'interrupted',
          reason('HF-DRILL-063', { node: this.#node }),
        );
      const failure = unmoved ?? this.#unanswered ?? this.#unproven;
      return this.#report(beganWallMs, failure === null ? 'passed' : 'failed', failure);
    } finally {
      stopListening();
      this.#note.remove();
    }
  }

  async #swap(ran: Ran, peer: string): Promise<Reason | null> {
    const { agent, nowMs } = this.#ports;
    const node = this.#node;
    const epoch = this.#status().pair?.record?.epoch;
    const proofMs = this.#proofOf(peer)?.wallMs;
    this.#say(`the service moves from ${node} to ${peer}`);
    try {
      // If this copy followed at once, `defaultprim` could bring the service back before it has been seen to answer.
      await agent.swap(this.#module, !ran.isHome, false, true);
      this.#recoveryMs = Math.round(nowMs() - this.#orderedMs);
      this.#say(`${peer} serves after ${duration(this.#recoveryMs)}`);
      await this.#observe(probeMs);
      await this.#compareData(peer, proofMs);
    } catch (error) {
      const { pair } = this.#status();
      if (pair?.phase === 'prim' && pair.record?.epoch === epoch) throw error;
      return reason('HF-DRILL-060', { node: peer, reason: messageOf(error) });
    } finally {
      await this.#restore(ran);
    }
    if (this.#status().pair?.defaultPrim === peer) {
      this.#say(`the service stays on ${peer}, which is its default primary`);
      return null;
    }
    try {
      if (!ran.isHome) {
        await this.#reach((now) => isPrimary(now) || now.pair?.peer.state === 'PRIM');
        if (!isPrimary(this.#status())) await agent.swap(this.#module, true);
      }
      await this.#reach(isPrimary);
    } catch (error) {
      return reason('HF-DRILL-061', { node, reason: messageOf(error) });
    }
    await this.#awaitReturn();
    // The next drill or swap would be refused until the other copy has caught up.
    await this.#until(shareMs, () => {
      const { state, pair } = this.#status();
      return state === 'PRIM' && pair?.peer.readiness === 'Ready';
    });
    return null;
  }

  /** Has the servers probed that have the clients now. Even if that fails, the service is brought back. */
  async #observe(limitMs: number): Promise<void> {
    const { probes, waitedMs } = await this.#settledProbes(limitMs);
    if (this.#recoveryMs !== null) this.#recoveryMs += waitedMs;
    for (const { node, state, text, reason: why } of probes) {
      if (node === this.#node) continue;
      this.#say(text);
      if (state === 'answered' || !(isFailure(state) || this.#wasObserved)) continue;
      this.#unanswered ??= reason('HF-DRILL-069', { reason: why });
      this.#recoveryMs = null;
    }
  }

  /** Probes until a balancer, a provider or a route has followed the move, or has had its time. */
  async #settledProbes(limitMs: number) {
    const { nowMs, table } = this.#ports;
    const { config } = table.hosted(this.#module);
    // The other members of a farm had clients before, and a long drain would cut connections.
    const settleMs = isShared(config) ? 0 : settleMsOf(config) + probeMs;
    const beganMs = nowMs();
    let probes: NonNullable<Protection['probes']> = [];
    let rounds = 0;
    await this.#until(settleMs, async () => {
      rounds += 1;
      probes = (await this.#ports.probe?.(this.#module, limitMs))?.probes ?? [];
      return probes.every((one) => one.reason.code !== settlingCode);
    });
    return { probes, waitedMs: rounds > 1 ? Math.round(nowMs() - beganMs) : 0 };
  }

  /** Unlike neighbours, a balancer, a provider or a route may fail to bring the clients back. */
  async #awaitReturn(): Promise<void> {
    const { vip } = this.#ports.table.hosted(this.#module).config;
    const isCarried = vip?.interfaces.some((iface) => arrivalOf(iface) !== 'arp');
    const probes = isCarried ? (await this.#settledProbes(probeMs)).probes : [];
    const failed = probes.find(({ node, state }) => node === this.#node && isFailure(state));
    if (failed) this.#unanswered ??= reason('HF-DRILL-069', { reason: failed.reason });
    this.#say(failed?.text ?? `${this.#node} serves again`);
  }

  #proofOf(peer: string) {
    return this.#status().protection?.proofs?.find(({ node }) => node === peer);
  }

  /** Has the new primary judged as in a rehearsal. `formerMs` is the date of its last proof. */
  async #compareData(peer: string, formerMs: number | undefined): Promise<void> {
    const { config } = this.#ports.table.hosted(this.#module);
    const isRequired = config.drill?.proof === true;
    if (!isRequired && !runsUnits(config)) return;
    const risks = () => this.#status().protection?.risks.filter(({ node }) => node === peer) ?? [];
    const otherData = () => risks().find(({ id }) => id === otherDataCode);
    const isProven = (): boolean => (this.#proofOf(peer)?.wallMs ?? formerMs) !== formerMs;
    await this.#until(isRequired ? probeMs : 0, async () => {
      await this.#ports.inspect(this.#module, inspectMs);
      return isProven() || otherData() !== undefined;
    });
    const found = otherData();
    if (found !== undefined) this.#unproven = { ...found.reason, code: 'HF-DRILL-015' };
    else if (isProven()) this.#say(`${peer} passes its checks, and uses no other data`);
    else if (!isRequired) this.#say(`the data that ${peer} uses could not be compared`);
    else
      this.#unproven = reason('HF-DRILL-070', {
        node: peer,
        reason: risks()[0]?.text ?? 'it was not inspected',
      });
  }

  /** Waits until the mirror is ready and `isSo`. Rejects with what keeps it from that. */
  async #reach(isSo: (now: ModuleStatus) => boolean): Promise<void> {
    let now = this.#status();
    const isThere = (): boolean => now.readiness === 'Ready' && isSo(now);
    const isOver = await this.#until(returnMs, () => {
      now = this.#status();
      return isThere() || hasNotStarted(now);
    });
    if (!isOver || !isThere())
      throw new Error(now.why[0] ?? `it is ${now.state} (${now.readiness})`);
  }

  async #drain(ran: Ran): Promise<Reason | null> {
    const { agent, table } = this.#ports;
    const node = this.#node;
    const { config } = table.hosted(this.#module);
    const noticeMs = noticeMsOf(config);
    // The connections of a proxy go to the server's own address, so no drain cuts them.
    const isProxied = noticeMs > 0 && config.vip?.interfaces.every(({ proxied }) => proxied);
    const cutMs = isProxied ? Infinity : config.drainTimeoutMs;
    // Until a balancer has noticed the drain, this server would answer the probes of the others.
    const awayMs = Math.min(Math.max(carryMs, noticeMs), cutMs / 2);
    this.#say(`${node} is drained`);
    // The drill does not wait for connections to end, because those that outlast `drain_timeout` would be cut.
    agent.drain(this.#module, node, true).catch(() => null);
    try {
      const isCarried = await this.#isCarried(awayMs);
      if (!isCarried) return reason('HF-DRILL-062', { node });
      this.#say(`the others have its clients after ${duration(this.#recoveryMs ?? 0)}`);
      await this.#observe(Math.min(probeMs, cutMs / 3));
    } finally {
      await this.#restore(ran);
    }
    const isBack = await this.#until(shareMs, async () => {
      const own = this.#status();
      // Without preemption, floating addresses do not return by themselves.
      if (own.float?.role === 'standby') await agent.swap(this.#module, true).catch(() => null);
      if (!serves(own) || own.farm?.groups.every(({ buckets }) => buckets === 0)) return false;
      return unnoticed({ node, modules: [own] }, await otherServers(this.#ports)).length === 0;
    });
    if (!isBack)
      return reason('HF-DRILL-061', {
        node,
        reason: this.#status().why[0] ?? 'it gets no clients',
      });
    // If the next member left before the balancer has readmitted this one, none might remain.
    if (noticeMs > 0) await this.#until(noticeMs, () => false);
    await this.#awaitReturn();
    return null;
  }

  /** Returns whether the other servers take all buckets and keep them. It gives up at once if none of them serves. */
  async #isCarried(forMs: number): Promise<boolean> {
    const { nowMs } = this.#ports;
    const beganMs = nowMs();
    let isCarried = false;
    await this.#until(shareMs + forMs, async () => {
      const asked = askOthers<ModuleStatus>(this.#ports, modulePath(this.#module));
      let answers = null;
      // A server that has just died does not answer, but the farm notices its loss.
      while (answers === null && (this.#status().farm?.members.length ?? 0) > 1)
        answers = await within(lookMs, asked, () => null);
      const groups = (answers ?? []).flatMap(([, { farm }]) =>
        farm?.serving && !farm.draining ? farm.groups : [],
      );
      const taken = groups.reduce((sum, { buckets }) => sum + buckets, 0);
      if (groups.length === 0) return true;
      if (taken < (this.#status().farm?.groups.length ?? 1) * bucketCount) return false;
      this.#recoveryMs ??= Math.round(nowMs() - beganMs);
      isCarried = nowMs() - beganMs >= forMs;
      return isCarried;
    });
    return isCarried;
  }

  /** Ends the drain, or lets the copy follow again. What an operator has stopped or drained stays so. */
  async #restore(ran: Ran): Promise<void> {
    const isOverruled = (): boolean =>
      ['stop', 'forcestop', 'farm drain'].some((order) => this.#orders.has(order));
    const isWanted = (): boolean => !isOverruled() && this.#status().state !== 'STOP';
    if (isWanted()) this.#ports.table.hosted(this.#module).forgetDrain?.();
    const refusal = await runAsBefore(this.#ports, ran, { isWanted });
    if (refusal !== '') this.#say(refusal);
  }

  /** Returns false if the time is over first, or if an operator gives an order. */
  async #until(limitMs: number, isSo: () => boolean | Promise<boolean>): Promise<boolean> {
    const { nowMs } = this.#ports;
    for (const byMs = nowMs() + limitMs; this.#orders.size === 0; await delay(lookMs)) {
      if (await isSo()) return true;
      if (nowMs() > byMs) break;
    }
    return false;
  }

  #status(): ModuleStatus {
    return ownStatus(this.#ports, this.#module);
  }

  #say(step: string): void {
    this.#log.push(step);
    this.#onStep?.(step);
    this.#ports.record(this.#module, `live drill: ${step}`);
  }

  #report(beganWallMs: number, outcome: DrillReport['outcome'], why: Reason | null): DrillReport {
    return {
      module: this.#module,
      kind: 'live',
      node: this.#node,
      beganWallMs,
      endedWallMs: Date.now(),
      outcome,
      recoveryMs: this.#recoveryMs,
      reason: why,
      log: this.#log,
    };
  }
}
