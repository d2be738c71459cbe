/**
 * The evacuation that an operator orders: the work of this server moves to the others as for an upgrade, and its modules
 * stop. Each module's record says how it ran, which keeps it stopped through reboots and is the way back.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { EventRecord } from '../../contract/agent.ts';
import type { EvacuationCommands, EvacuationPlan } from '../../contract/planned-work.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { hasNotStarted } from '../hosted-module.ts';
import { checkIdle, type OperationHandle } from '../operation-table.ts';
import { isPlannedSwap } from '../policy/swap.ts';
import { drainFarms, handOver, lookMs, otherServers, runAsBefore } from '../upgrade/moves.ts';
import { type Restart, restartOf, type Server } from '../upgrade/restart-plan.ts';
import { lackOf, type Ran, ranOf } from '../upgrade/restart-record.ts';
import type { Offline } from './offline.ts';
import { checkNoUpgrade, inspectAgain, ownStatus, type PlannedPorts } from './ports.ts';

/** How long the way back waits for a module to be ready. A copy that needs longer catches up by itself. */
const readyMs = 60_000;
const starts = /^(?:start|stopstart|restart|prim|second|farm undrain)\b/;

/** Plans as for a restart. A mirror only reads its arbiter, so just the verdict knows whether that could store a record. */
function leavingOf(own: Server, others: readonly Server[]): Restart {
  const restart = restartOf(own, others);
  const unusable = own.modules.filter(isPlannedSwap).flatMap((module) => {
    const risk = module.protection?.risks.find(
      ({ node, reason }) => node !== own.node && reason.code === 'HF-RISK-014',
    );
    const isNamed = restartOf({ ...own, modules: [module] }, others).risks.length > 0;
    return risk === undefined || isNamed
      ? []
      : `${module.name} would stop serving, because ${risk.text}`;
  });
  return { ...restart, risks: [...restart.risks, ...unusable] };
}

function planOf({ node, modules }: Server, { drains, swaps, risks }: Restart): EvacuationPlan {
  const steps = modules
    .filter(({ state }) => state !== 'STOP')
    .map(({ name, state }) => {
      const to = swaps.find(({ module }) => module === name)?.to;
      if (to !== undefined) return `${name} moves to ${to}, and runs there without a second copy`;
      if (drains.includes(name)) return `${name} is drained, and stops on ${node}`;
      return `${name} stops on ${node}${state === 'SECOND' ? ', so that this copy falls behind' : ''}`;
    });
  return { node, steps, risks };
}

export class Evacuation implements EvacuationCommands {
  readonly #ports: PlannedPorts;
  readonly #offline: Offline;
  /** The evacuated modules that an operator has ordered to start. */
  readonly #ordered = new WeakSet<Ran>();

  constructor(ports: PlannedPorts, offline: Offline) {
    this.#offline = offline;
    this.#ports = ports;
    ports.agent.onEvent((event) => this.#onEvent(event));
  }

  async plan(): Promise<EvacuationPlan> {
    await inspectAgain(this.#ports, isPlannedSwap);
    const others = await otherServers(this.#ports);
    const own = this.#ports.agent.status();
    return planOf(own, leavingOf(own, others));
  }

  leave(force: boolean, offline = false): Promise<EvacuationPlan> {
    return this.#ports.table.operations.run({ kind: 'evacuation', modules: null }, ({ report }) =>
      this.#leave(force, offline, report),
    );
  }

  async #leave(force: boolean, offline: boolean, report: OperationHandle['report']) {
    const ports = this.#ports;
    const { agent, table, record } = ports;
    const { node } = agent;
    await checkNoUpgrade(ports);
    await inspectAgain(ports, isPlannedSwap);
    const others = await otherServers(ports);
    checkIdle(others);
    const before = agent.status();
    const restart = leavingOf(before, others);
    const { drains, risks } = restart;
    if (risks.length > 0 && !force)
      throw new HoldfastError('HF-EVACUATE-001', { node, risks: risks.join('; ') });
    const mirrors = offline ? this.#offline.mirrorsToLeave(before, others, force) : [];
    // A stopped module that is wanted may be waiting for its next start.
    const leaving = before.modules.filter(({ name, state }) => {
      const { hosted, record: stored } = table.entry(name);
      return state !== 'STOP' || (hosted !== null && stored.value.wanted);
    });
    const names = leaving.map(({ name }) => name);
    record(null, 'the evacuation of this server begins');
    for (const module of leaving) {
      const stored = table.entry(module.name).record;
      // After an interrupted evacuation, the first record is the true one.
      const evacuated = stored.value.evacuated ?? ranOf(module, node, ports.run);
      this.#ordered.delete(evacuated);
      await stored.change({ evacuated });
    }
    try {
      report('draining the farms');
      const swaps = await drainFarms(ports, before, drains, risks);
      for (const { module, to } of swaps) {
        report(`moving ${module} to ${to}`);
        await handOver(ports, module, to);
      }
      report('stopping the modules');
      await Promise.all(names.map((name) => agent.command(name, 'stop')));
      if (offline) await this.#offline.begin(mirrors);
    } catch (error) {
      report('taking up the work again');
      const reason = [messageOf(error), ...(await this.#comeBack(names))].join('; ');
      record(null, `the evacuation is given up: ${reason}`);
      throw new HoldfastError('HF-EVACUATE-002', { node, reason });
    }
    record(null, 'this server is evacuated');
    return planOf(before, restart);
  }

  undo(): Promise<readonly string[]> {
    const { agent, table, record } = this.#ports;
    const names = [...table].flatMap(([name, entry]) => (entry.record.value.evacuated ? name : []));
    return table.operations.run({ kind: 'return', modules: names }, async () => {
      if (names.length > 0) record(null, 'the evacuation of this server ends');
      const blocked = await this.#offline.end(
        [...table.keys()].filter((name) => !names.includes(name)),
      );
      const reason = [...blocked, ...(await this.#comeBack(names))].join('; ');
      if (reason !== '') throw new HoldfastError('HF-EVACUATE-003', { node: agent.node, reason });
      return names;
    });
  }

  /** Starts modules as they ran before, and returns why some of them do not run. */
  async #comeBack(names: readonly string[]): Promise<readonly string[]> {
    const blocked = await this.#offline.end(names);
    const all = names.map(async (name) => {
      const { hosted, record } = this.#ports.table.entry(name);
      const ran = record.value.evacuated;
      if (ran === undefined) return [];
      if (ran.orders?.draining !== true) hosted?.forgetDrain?.();
      const failure = await this.#start(ran);
      await record.change({ evacuated: undefined });
      return failure === null ? [] : [failure];
    });
    return [...blocked, ...(await Promise.all(all)).flat()];
  }

  async #start(ran: Ran): Promise<string | null> {
    const { nowMs } = this.#ports;
    const byMs = nowMs() + readyMs;
    const refusal = await runAsBefore(this.#ports, ran, { isWanted: () => nowMs() < byMs });
    for (; ; await delay(lookMs)) {
      const now = ownStatus(this.#ports, ran.name);
      const lack = lackOf(ran, now);
      if (lack === null) return null;
      if (hasNotStarted(now)) return refusal || lack;
      if (nowMs() > byMs) return now.readiness === 'NotReady' ? lack : null;
    }
  }

  /** A module that an operator starts is no longer evacuated. The order alone is not enough, because it may be refused. */
  #onEvent({ kind, module, data }: EventRecord): void {
    const { table } = this.#ports;
    const entry = table.get(module ?? '');
    if (entry === undefined || table.operations.activityOf(module ?? '') !== undefined) return;
    if (kind === 'transition' && entry.hosted?.stopped === false)
      void this.#offline.end([entry.hosted.name]);
    const ran = entry.record.value.evacuated;
    if (ran === undefined) return;
    if (kind === 'command' && starts.test(String(data['order']))) this.#ordered.add(ran);
    if (entry.hosted?.stopped === false && this.#ordered.delete(ran))
      void entry.record.change({ evacuated: undefined });
  }
}
