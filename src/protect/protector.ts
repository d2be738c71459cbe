/** Accepts the orders `protect` and `unprotect`, and completes the undoing of those that were interrupted. */
import { setTimeout as delay } from 'node:timers/promises';
import { randomUUID } from 'node:crypto';
import type { Journal } from '../agent/journal/journal.ts';
import { type OperationHandle, OperationTable } from '../agent/operation-table.ts';
import type { Servers } from '../cluster/modules/cluster-modules.ts';
import { errorFrom } from '../cluster/modules/deploy-request.ts';
import { Deployer, type Unfinished } from '../cluster/modules/deployer.ts';
import { unlessSilent } from '../cluster/modules/reach.ts';
import { elementsIn, spell, valueIn } from '../config/spelling.ts';
import type {
  Protected,
  ProtectOrder,
  ProtectPlan,
  ProtectProgress,
  RunningGuest,
  Unprotected,
  UnprotectOrder,
} from '../contract/protect.ts';
import type { Protection } from '../contract/protection.ts';
import { HoldfastError, messageOf } from '../errors.ts';
import { activeGuests } from '../guest/virsh.ts';
import { Turns } from '../system/keyed-queue.ts';
import type { Paths } from '../system/paths.ts';
import { apply, type Attempt } from './apply.ts';
import { needsProof } from './design.ts';
import { extend, settleExtension } from './extension.ts';
import { planExtension, type Repetition, repetitionOf } from './extension-plan.ts';
import { rehearse } from './first-rehearsal.ts';
import { type FloodTrial, joinTrial } from './flood-trial.ts';
import { JobCourier } from './job-courier.ts';
import { LocalServer } from './local-server.ts';
import { Originals } from './originals.ts';
import { hasUnit, planFor, type Planned, tidied } from './plan.ts';
import type { ProtectRecord } from './record.ts';
import { ask, type Team } from './servers.ts';
import type { Step } from './steps.ts';
import { undo } from './undo.ts';

/** The risks of a module that has only just started, and how long they may last. */
const passing = ['HF-RISK-001', 'HF-RISK-004', 'HF-RISK-006', 'HF-RISK-007'];
const settleMs = 15_000;
const lateCheck = 'HF-PATH-011';
const recoverMs = 60_000;
const lookMs = 250;
/** A first copy may take days. */
const orderMs = 14 * 86_400_000;

export interface ProtectorParts extends Servers, Partial<Pick<Team, 'link' | 'local' | 'sync'>> {
  readonly paths: Paths;
  readonly journal: Pick<Journal, 'append'>;
  readonly deployer?: Deployer;
  readonly operations?: OperationTable;
}

export class Protector {
  readonly #team: Team;
  readonly #deployer: Deployer;
  readonly #operations: OperationTable;
  readonly #originals: Originals;
  readonly #turns = new Turns(Infinity);

  constructor(parts: ProtectorParts) {
    const { agent, cluster, paths, journal, deployer, link, local, sync } = parts;
    this.#operations = parts.operations ?? new OperationTable(agent.node);
    this.#team = { agent, cluster, link, sync, local: local ?? new LocalServer(agent, paths) };
    this.#deployer = deployer ?? new Deployer({ agent, paths, journal });
    new JobCourier(this.#team).start();
    this.#originals = new Originals(this.#team);
    void this.#originals.attend();
    this.#deployer.alsoSettle(() => this.#unfinished());
    if (deployer === undefined) this.#deployer.settleSoon(0);
  }

  progress(): ProtectProgress[] {
    return this.#operations.list().flatMap(({ kind, modules, progress }) => {
      const module = modules?.[0];
      if (kind !== 'protect' || module === undefined || progress?.phase === undefined) return [];
      const { phase, step: text, doneBytes: sentBytes, totalBytes } = progress;
      const copy = totalBytes === null ? null : { sentBytes, leftBytes: totalBytes - sentBytes };
      return { module, step: phase as ProtectProgress['step'], text, copy };
    });
  }

  async guests(): Promise<RunningGuest[]> {
    const records = await this.#team.local.records();
    // Most servers have no libvirt.
    return (await activeGuests().catch(() => [])).map((name) => ({
      name,
      module: records.find(({ plan }) => plan.guest?.name === name)?.plan.module ?? null,
    }));
  }

  step(step: Step) {
    const isChange = step.step !== 'state' && step.step !== 'survey';
    return this.#team.local.carryOut(step).finally(() => {
      if (isChange) this.#deployer.settleSoon();
    });
  }

  joinTrial(trial: FloodTrial) {
    return joinTrial(this.#team, trial);
  }

  async plan(given: ProtectOrder): Promise<ProtectPlan> {
    const { agent } = this.#team;
    const order = tidied(given, agent.cluster().config, agent.node);
    const again = await repetitionOf(this.#team, order);
    if (again === null) return (await planFor(this.#team, order)).plan;
    const passed = await this.#passOn<ProtectPlan>(again, '/protect/plan', order);
    return passed ?? (await planExtension(this.#team, again)).plan;
  }

  /** Only the primary sees the application. Resolves with null if no other server needs to be asked. */
  async #passOn<T>(again: Repetition | null, path: string, json: ProtectOrder): Promise<T | null> {
    const { agent, cluster } = this.#team;
    const node = again?.source ?? agent.node;
    if (node === agent.node) return null;
    const call = { method: 'POST', path, json, timeoutMs: orderMs } as const;
    return unlessSilent(agent, node, cluster.client(node).ask<T>(call));
  }

  async protect(given: ProtectOrder): Promise<Protected> {
    const { agent } = this.#team;
    const order = tidied(given, agent.cluster().config, agent.node);
    // An order that is under way may still remove an obstacle, so that is judged in its turn.
    const seen = await repetitionOf(this.#team, order).catch(() => null);
    const passed = await this.#passOn<Protected>(seen, '/protect', order);
    if (passed !== null) return passed;
    const wanted = { kind: 'protect', modules: [] } as const;
    return this.#operations.run(wanted, (operation) => this.#protect(order, operation));
  }

  async #protect(order: ProtectOrder, operation: OperationHandle): Promise<Protected> {
    const endTurn = await this.#takeTurn(order, operation);
    const tell: Attempt['tell'] = (phase, step, copy = null) => {
      // The module is installed on all servers by now, so the next plan will take it into account.
      if (phase === 'copy') endTurn();
      const totalBytes = copy && copy.sentBytes + copy.leftBytes;
      operation.report({ phase, step, doneBytes: copy?.sentBytes ?? 0, totalBytes });
    };
    const attempt = { id: randomUUID(), names: order.units, signal: operation.signal, tell };
    const { plan, isRehearsed } = await this.#setUp(order, attempt, operation).finally(endTurn);
    const { module, exists, servers } = plan;
    operation.report('waiting for the verdict');
    if (!exists) await this.#untilSettled(module);
    if (isRehearsed) {
      const standby = servers.find((name) => name !== this.#team.agent.node);
      tell('inspect', `rehearsing a takeover on ${standby}`);
      await rehearse(this.#team, plan);
    }
    const protection = await this.#verdict(module).catch(() => null);
    void this.#originals.attend();
    return { changed: !exists, module, plan, protection: protection ?? null };
  }

  /**
   * Two plans that were made at the same time could choose the same name or address. An order that has to wait for
   * earlier work on its own module does so outside the turn.
   */
  async #takeTurn(order: ProtectOrder, { report }: OperationHandle): Promise<() => void> {
    const words = [...order.units, order.module ?? ''];
    const isMeant = (record: ProtectRecord): boolean =>
      words.some((word) => hasUnit(record, word) || word === record.plan.module);
    for (;;) {
      report('waiting for an earlier order to protect');
      const endTurn = await this.#turns.acquire('');
      const records = await this.#team.local.records().catch(() => []);
      const modules = records.filter(isMeant).map(({ plan }) => plan.module);
      const busy = modules.find((module) => this.#deployer.isBusy(module));
      if (busy === undefined) return endTurn;
      endTurn();
      report(`waiting for an earlier change of ${busy}`);
      await this.#deployer.inTurn(busy, async () => null);
    }
  }

  async #setUp(order: ProtectOrder, attempt: Attempt, operation: OperationHandle) {
    operation.report('examining the servers');
    const again = await repetitionOf(this.#team, order);
    if (again !== null) {
      const plan = await this.#extend(again, { ...attempt, names: again.order.units }, operation);
      // The standby gets the application's new port only with the next `sync`, which rehearses it.
      const drills =
        plan.exists || again.newPort !== null ? [] : elementsIn(spell(plan.xml), 'drill');
      return { plan, isRehearsed: drills.some((one) => valueIn(one, 'proof') === 'on') };
    }
    const planned = await planFor(this.#team, order);
    const { plan, design } = planned;
    if (plan.obstacles[0] !== undefined) throw errorFrom(plan.obstacles[0]);
    await operation.claim([plan.module]);
    await this.#deployer.inTurn(plan.module, () => this.#attempt(planned, attempt));
    return { plan, isRehearsed: needsProof(design) };
  }

  /** On a slow server, the inspection's own load can make a health check late. */
  async #verdict(module: string): Promise<Protection | undefined> {
    const { agent } = this.#team;
    const inspected = await agent.protection?.inspect(module);
    if (!inspected?.risks.some(({ reason }) => reason.code === lateCheck)) return inspected;
    await this.#untilSettled(module, [lateCheck], recoverMs);
    return agent.status().modules.find(({ name }) => name === module)?.protection ?? inspected;
  }

  /** The servers of a farm are ready a moment before they have shared out its clients. */
  async #untilSettled(module: string, codes = passing, limitMs = settleMs): Promise<void> {
    const isSettling = (): boolean | undefined =>
      this.#team.agent.protection
        ?.risks(module)
        .risks.some(({ reason }) => codes.includes(reason.code));
    const endMs = performance.now() + limitMs;
    while (isSettling() === true && performance.now() < endMs) await delay(lookMs);
  }

  /** Also cancels an order to protect that is under way. */
  async unprotect({ name, force = false }: UnprotectOrder): Promise<Unprotected> {
    const { local, agent } = this.#team;
    const records = await local.records();
    const record =
      records.find(({ plan }) => plan.module === name) ??
      records.find((one) => hasUnit(one, name) || one.plan.guest?.name === name);
    if (record === undefined) {
      const other = (await local.modules()).find(
        (one) =>
          one.name === name || one.units.includes(name) || one.units.includes(`${name}.service`),
      );
      if (other !== undefined) throw new HoldfastError('HF-PROTECT-030', { module: other.name });
      const names = records.map(({ plan }) => plan.module).join(', ') || 'none';
      return {
        changed: false,
        module: name,
        server: null,
        notes: [`The protected modules on ${agent.node} are: ${names}.`],
      };
    }
    const { module } = record.plan;
    const backup = agent.status().modules.find((one) => one.name === module)?.backup;
    const wanted = { kind: 'unprotect', modules: [module] } as const;
    const { changed, server, notes } = await this.#operations.run(wanted, async (operation) => {
      // With force, servers that do not answer are not waited for.
      if (!force) await operation.claim([module]);
      this.#operations.cancel(
        'protect',
        module,
        new Error('`holdfast unprotect` has cancelled it'),
      );
      return this.#deployer
        .inTurn(module, () => undo(this.#team, record, force))
        .finally(() => this.#deployer.settleSoon());
    });
    this.#deployer.record(module, 'unprotect has given its services back to systemd');
    const result = {
      changed,
      module,
      server,
      ...(record.plan.guest && { guest: record.plan.guest.name }),
    };
    if (backup === undefined) return { ...result, notes };
    const ended = [
      `It is no longer backed up. Its backups stay in ${backup.repository}.`,
      `\`holdfast backup password ${backup.repository}\` shows their password.`,
    ];
    return { ...result, notes: [...notes, ...ended] };
  }

  async #extend(again: Repetition, attempt: Attempt, operation: OperationHandle) {
    const { plan, work } = await planExtension(this.#team, again);
    const { module, obstacles } = plan;
    if (work === null) return plan;
    if (obstacles[0] !== undefined) throw errorFrom(obstacles[0]);
    await operation.claim([module]);
    const tell = (text: string): void => attempt.tell('prepare', text);
    try {
      await this.#deployer.inTurn(module, async () => {
        await work.equaliser?.beforeStart(null, tell);
        await extend(this.#team, work.extension, attempt);
      });
    } finally {
      this.#deployer.settleSoon();
    }
    this.#deployer.record(module, 'protect has added to the module');
    return plan;
  }

  async #attempt(planned: Planned, attempt: Attempt): Promise<void> {
    const { module } = planned.plan;
    const { id, tell } = attempt;
    const takeBack = async (cause: unknown): Promise<HoldfastError> => {
      const reason = messageOf(cause);
      tell('undo', 'undoing the changes');
      const rest = await this.#rollBack(id).catch(messageOf);
      const error =
        rest === null
          ? new HoldfastError('HF-PROTECT-020', { module, reason }, null, cause)
          : new HoldfastError('HF-PROTECT-021', { module, reason, rest }, null, cause);
      this.#deployer.record(module, error.message);
      this.#deployer.settleSoon();
      return error;
    };
    await apply(this.#team, planned, attempt, takeBack);
    this.#deployer.record(module, 'protect is complete');
  }

  /** Returns what is left to do, or null. */
  async #rollBack(id: string): Promise<string | null> {
    const record = await this.#find(id);
    if (record === undefined) return null;
    const { silent } = await undo(this.#team, record, true);
    return silent.length === 0 ? null : `${silent.join(', ')} does not answer`;
  }

  async #find(id: string): Promise<ProtectRecord | undefined> {
    return (await this.#team.local.records()).find((record) => record.id === id);
  }

  async #unfinished(): Promise<Unfinished[]> {
    return (await this.#team.local.records())
      .filter(({ isDone, ending, open }) => !isDone || ending !== null || open !== undefined)
      .map(({ id, plan }) => ({ module: plan.module, settle: () => this.#settle(id) }));
  }

  /** The record of the first server decides whether an order has succeeded. */
  async #settle(id: string): Promise<void> {
    const team = this.#team;
    const record = await this.#find(id);
    if (record === undefined) return;
    if (record.isDone && record.ending === null) return settleExtension(team, record.plan.module);
    const {
      module,
      servers: [first = ''],
    } = record.plan;
    if (first !== team.agent.node && record.ending === null) {
      const leading = (await ask(team, first, { step: 'state', module })).record;
      if (leading?.id === id) {
        if (leading.isDone) await team.local.carryOut({ step: 'commit', module });
        return;
      }
    }
    await undo(team, record, true);
    this.#deployer.record(module, 'the services are back with systemd after an interrupted order');
  }
}
