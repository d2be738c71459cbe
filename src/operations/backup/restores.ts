/**
 * Takes the order to restore a mirror, in whatever state that is. Only one server holds the order at
 * a time. It brings its mirror to the gate (agent/mirror/restore-gate.ts), or passes the order on to the primary.
 */
import { replicatedDirsOf } from '../../config/conflicts.ts';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { skippedBy } from '../../backup/restore-files.ts';
import { restoreNoteName } from '../../backup/restore-note.ts';
import { resticRestore } from '../../backup/restore-repository.ts';
import type { Agent, ModuleStatus } from '../../contract/agent.ts';
import {
  isUnderWay,
  type RestoreOrder,
  type RestorePlan,
  restoreText,
  type RestoreStatus,
} from '../../contract/backup-restore.ts';
import type { BackupProgress } from '../../contract/backup.ts';
import { hasPrimaryRole } from '../../contract/primary.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { withFollowers } from '../../agent/dependencies/plan.ts';
import type { HostNode } from '../../agent/node.ts';
import type { NodeContext } from '../../agent/node-parts.ts';
import { checkIdle, type OperationTable } from '../../agent/operation-table.ts';
import { serves } from '../../agent/policy/condition.ts';
import { askOthers, modulePath, type MovePorts, otherServers } from '../../agent/upgrade/moves.ts';
import type { RestoreGate } from '../../agent/mirror/restore-gate.ts';
import {
  hasStarted,
  isStopped,
  orderToFollow,
  orderToStart,
  restoringServer,
  type Server,
} from './restore-roles.ts';
import type { Backups } from './service.ts';

export interface RestoresPorts
  extends MovePorts,
    Pick<NodeContext, 'paths' | 'hosted' | 'cluster'> {
  readonly backups: Pick<Backups, 'repository' | 'list' | 'savePresent'>;
  readonly operations: OperationTable;
  readonly record: (module: string, text: string) => void;
  other(node: string): ReturnType<MovePorts['other']> & Pick<Agent, 'command' | 'second'>;
}

const lookMs = 200;
/** The other server is started this much later, so that it does not serve the damaged data first. */
const headStartMs = 3000;
/** An order that has had no effect is repeated after this time. */
const repeatMs = 10_000;
/** How long the mirror may wait for something, and how long its scripts may take besides. */
const waitMs = 60_000;
const limitMs = 30 * 60_000;
/** Two servers that each take the other for the primary must not pass an order on for ever. */
const hopsMax = 8;

const pathOf = (module: string): string => `${modulePath(module)}/restore`;

export class Restores {
  readonly #gate: RestoreGate;
  readonly #ports: RestoresPorts;
  /** The ids of the restores that are in the table of operations. */
  readonly #shown = new Set<string>();

  constructor(gate: RestoreGate, ports: RestoresPorts) {
    this.#ports = ports;
    this.#gate = gate;
    const { backups, paths } = ports;
    gate.connect({
      onPhase: (status) => this.#onPhase(status),
      async repository(module, task) {
        const report = ({ doneBytes, totalBytes }: BackupProgress): void =>
          task.onProgress({ doneBytes, totalBytes });
        return resticRestore({
          ...task,
          repository: await backups.repository(module),
          save: () => backups.savePresent(module, report, task.signal),
          mountPoint: join(paths.state, 'restore-target'),
        });
      },
    });
  }

  /** Returns the latest restore of each server that answers, newest first. */
  async statuses(module: string, from: 'own' | 'all'): Promise<readonly RestoreStatus[]> {
    this.#ports.hosted(module);
    const path = `${pathOf(module)}?from=own`;
    const others = from === 'own' ? [] : await askOthers<RestoreStatus[]>(this.#ports, path);
    return [this.#gate.status(module) ?? [], ...others.map(([, list]) => list)]
      .flat()
      .toSorted((a, b) => b.sinceWallMs - a.sinceWallMs);
  }

  /** Rejects if a restore would be refused. */
  async plan(module: string): Promise<RestorePlan> {
    const { rfs } = this.#ports.hosted(module).config;
    if (rfs === null) throw new HoldfastError('HF-MIRROR-004', { module, verb: 'backup restore' });
    await this.#ports.backups.repository(module);
    await this.#checkVersions(module);
    const nodes = [this.#ports.agent.status(), ...(await otherServers(this.#ports))];
    checkIdle(nodes, { kind: 'restore', modules: [module] });
    const others = await this.#others(module);
    const own = this.#own(module);
    const all = [own, ...others];
    const node = this.#choose(own, others);
    const isServing = all.some(({ status }) => serves(status));
    const starts = ({ node: name, status }: Server): boolean =>
      isStopped(status) && (name === node || orderToFollow(status, isServing) !== null);
    return {
      node,
      isServing,
      directories: replicatedDirsOf({ rfs }),
      starts: all.filter(starts).map((one) => one.node),
      followers: withFollowers(module, this.#ports.agent.status().modules).slice(1),
    };
  }

  /** Resolves when the order is accepted. The restore then continues without its caller. */
  begin(module: string, order: RestoreOrder, hops: number): Promise<RestoreStatus> {
    const wanted = { kind: 'restore', modules: [module] } as const;
    return this.#ports.operations.run(wanted, () => this.#accept(module, order, hops));
  }

  async #accept(module: string, order: RestoreOrder, hops: number): Promise<RestoreStatus> {
    const { isServing } = await this.plan(module);
    // The application is not stopped for a backup that this server cannot find.
    if (!(await this.#ports.backups.list(module)).some(({ id }) => id.startsWith(order.backup))) {
      throw new HoldfastError('HF-BACKUP-306', { module, id: order.backup });
    }
    const others = (await this.statuses(module, 'all')).filter(({ id }) => id !== order.id);
    const rival = [this.#gate.status(module) ?? [], others].flat().find(isBusy);
    if (rival !== undefined) {
      const { node, backup } = rival;
      throw new HoldfastError('HF-BACKUP-403', { module, node, backup: backup.slice(0, 8) });
    }
    const status = this.#gate.expect(module, order);
    void this.#show(status);
    void this.#approach(module, order, hops, isServing).catch((cause: unknown) => {
      if (this.#gate.withdraw(module)) this.#giveUp(module, cause);
    });
    return status;
  }

  /** Gives orders to the mirror until the gate has taken the restore, or another server has. */
  async #approach(module: string, order: RestoreOrder, hops: number, wasServing: boolean) {
    const { agent, nowMs } = this.#ports;
    const beganMs = nowMs();
    let workedMs = beganMs;
    let hasCalledOthers = false;
    let last: GivenOrder | null = null;
    for (; ; await delay(lookMs)) {
      const others = await this.#others(module);
      if (!this.#gate.isExpecting(module)) return this.#callOthers(module, wasServing);
      const own = this.#own(module);
      const { status } = own;
      const node = this.#choose(own, others);
      if (node !== agent.node && hops < hopsMax) return this.#passOn(module, order, node, hops);
      if ([own, ...others].some(isWorking)) workedMs = nowMs();
      // The order was refused, or somebody has stopped the mirror since.
      const staysStopped = last?.isAnswered === true && isStopped(status);
      if (staysStopped || nowMs() > Math.min(workedMs + waitMs, beganMs + limitMs)) {
        throw new Error(last?.refusal ?? status.why[0] ?? `its state is ${status.state}`);
      }
      last = this.#give(status, last);
      if (hasCalledOthers || nowMs() < beganMs + headStartMs) continue;
      hasCalledOthers = true;
      await this.#callOthers(module, wasServing);
    }
  }

  /** Gives the next order, if one is due. Its answer may come only after the restore. */
  #give(status: ModuleStatus, last: GivenOrder | null): GivenOrder | null {
    const { agent, nowMs } = this.#ports;
    const verb = orderToStart(status);
    const phase = status.pair?.phase ?? `${status.state} ${status.readiness}`;
    const isRepeated = last?.phase === phase && nowMs() < last.atMs + repeatMs;
    if (verb === null || isRepeated || (last?.isAnswered === false && isStopped(status)))
      return last;
    const given: GivenOrder = { phase, atMs: nowMs(), isAnswered: false, refusal: null };
    const { name } = status;
    void (verb === 'prim' ? agent.prim(name, false, false) : agent.command(name, verb))
      .catch((error: unknown) => (given.refusal = verb === 'prim' ? messageOf(error) : null))
      .then(() => (given.isAnswered = true));
    return given;
  }

  async #passOn(module: string, order: RestoreOrder, node: string, hops: number): Promise<void> {
    // If both servers held the order, a later takeover would restore the backup a second time.
    this.#gate.withdraw(module);
    const waiting = this.#gate.status(module);
    const json = { ...order, hops: hops + 1 };
    try {
      await this.#ports
        .other(node)
        .ask({ method: 'POST', path: pathOf(module), json, timeoutMs: 2 * waitMs });
      if (this.#gate.status(module) === waiting) this.#gate.forget(module);
    } catch (cause) {
      if (this.#gate.status(module) === waiting) this.#giveUp(module, cause, node);
    }
  }

  #giveUp(module: string, cause: unknown, node = this.#ports.agent.node): void {
    const error = new HoldfastError('HF-BACKUP-406', { module, node, reason: messageOf(cause) });
    this.#gate.report(module, { phase: 'failed', error: error.toRecord() });
  }

  /** Lets the other server take part again. The restore does not depend on that. */
  async #callOthers(module: string, wasServing: boolean): Promise<void> {
    const { hosted, record } = this.#ports;
    // Only an operator decides what becomes of the two servers after a disaster.
    if (hosted(module).isDistant === true) return;
    for (const { node, status } of await this.#others(module)) {
      const verb = orderToFollow(status, wasServing);
      if (verb === null || hasPrimaryRole(status)) continue;
      const other = this.#ports.other(node);
      void (verb === 'start' ? other.command(module, verb) : other.second(module, 'plain')).catch(
        (error: unknown) => record(module, `${node}: ${messageOf(error)}`),
      );
    }
  }

  #onPhase(status: RestoreStatus): void {
    const { module, backup, saved, phase } = status;
    const text = `restore of ${backup.slice(0, 8)}: ${restoreText(status)}`;
    const undo = phase === 'removing' && saved !== null ? `, saved as ${saved.slice(0, 8)}` : '';
    this.#ports.record(module, text + undo);
    // The gate also continues a restore that a crash has interrupted.
    if (phase === 'checking') void this.#show(status);
    if (phase !== 'starting') return;
    void this.#awaitApplication(status).catch((cause: unknown) => {
      const error = new HoldfastError('HF-BACKUP-410', { module, reason: messageOf(cause) });
      this.#gate.report(module, { phase: 'failed', error: error.toRecord() });
    });
  }

  /** Keeps a restore in the table of operations until it has ended or has been passed on. */
  async #show({ module, id }: RestoreStatus): Promise<void> {
    if (this.#shown.has(id)) return;
    this.#shown.add(id);
    const { report, end } = this.#ports.operations.track({ kind: 'restore', modules: [module] });
    for (; ; await delay(lookMs)) {
      const now = this.#gate.status(module);
      if (now?.id !== id || !isUnderWay(now)) break;
      report({ step: restoreText(now), doneBytes: now.doneBytes, totalBytes: now.totalBytes });
    }
    end();
    this.#shown.delete(id);
  }

  async #awaitApplication(starting: RestoreStatus): Promise<void> {
    const { module } = starting;
    // The other server may still remember that the application failed on the damaged data.
    await this.#callOthers(module, true);
    for (; this.#gate.status(module) === starting; await delay(lookMs)) {
      const { status } = this.#own(module);
      const outcome = hasStarted(status);
      if (outcome === true) this.#gate.report(module, { phase: 'done' });
      if (outcome === false)
        throw new Error(status.failure?.why ?? status.why[0] ?? 'it was stopped');
    }
  }

  /** Rejects with HF-BACKUP-404 if a server of the mirror would not heed the note. */
  async #checkVersions(module: string): Promise<void> {
    const { agent, hosted } = this.#ports;
    const { servers, rfs } = hosted(module).config;
    const { peers, release } = agent.status();
    // An older engine applies `<notreplicated>` to the note as well.
    const isSkipped = skippedBy(rfs?.directories[0]?.skip ?? [])(restoreNoteName, false);
    if (isSkipped && release?.next === 'upgrade') {
      throw new HoldfastError('HF-BACKUP-404', { module, node: agent.node });
    }
    const copies = [...servers, ...(rfs?.distant ?? []).map(({ node }) => node)];
    for (const { id, node, reach } of peers) {
      if (!copies.includes(id) || reach === 'self' || reach === 'silent') continue;
      const call = { method: 'GET', path: `${pathOf(module)}?from=own` } as const;
      await this.#ports
        .other(node)
        .ask(call)
        .catch((error: unknown) => {
          const isOlder = error instanceof HoldfastError && error.code === 'HF-API-003';
          if (isOlder) throw new HoldfastError('HF-BACKUP-404', { module, node });
        });
    }
  }

  /** A distant copy restores only if an operator has made it the primary. */
  #choose(own: Server, others: readonly Server[]): string {
    const [first, ...rest] = others;
    const isAside = this.#ports.hosted(own.status.name).isDistant && !hasPrimaryRole(own.status);
    return isAside && first ? restoringServer(first, rest) : restoringServer(own, others);
  }

  #own(module: string): Server {
    return { node: this.#ports.agent.node, status: this.#ports.hosted(module).status() };
  }

  /** Returns the mirror's other servers, and a distant copy that has become the primary. */
  async #others(module: string): Promise<readonly Server[]> {
    const { hosted, cluster } = this.#ports;
    const { servers, rfs } = hosted(module).config;
    const pair = cluster().nodes.flatMap(({ id, name }) => (servers.includes(id) ? name : []));
    const names = [...pair, ...(rfs?.distant ?? []).map(({ name }) => name)];
    const isAsked = (node: string): boolean => names.includes(node);
    const answers = await askOthers<ModuleStatus>(this.#ports, modulePath(module), isAsked);
    return answers
      .map(([node, status]) => ({ node, status }))
      .filter(({ node, status }) => pair.includes(node) || hasPrimaryRole(status));
  }
}

interface GivenOrder {
  readonly phase: string;
  readonly atMs: number;
  isAnswered: boolean;
  refusal: string | null;
}

/** An application that never answers on the restored data must not prevent another restore. */
const isBusy = (status: RestoreStatus): boolean =>
  isUnderWay(status) && status.phase !== 'starting';

/** Scripts and the engine have time limits of their own. */
const isWorking = ({ status }: Server): boolean =>
  status.readiness === 'Transient' && !['waiting', 'second'].includes(status.pair?.phase ?? '');

interface RestoreParts extends Pick<NodeContext, 'paths'> {
  readonly agent: HostNode;
  readonly journal: Pick<NodeContext['journal'], 'append'>;
}

/** Call this once the modules and the backups are loaded. */
export function openRestores(
  { agent, paths, journal }: RestoreParts,
  backups: Backups,
  other: RestoresPorts['other'],
): Restores {
  return new Restores(agent.restoreGate, {
    ...{ agent, paths, run: paths.run, backups, other },
    operations: agent.table.operations,
    nowMs: () => performance.now(),
    hosted: (module) => agent.table.hosted(module),
    cluster: () => agent.cluster().config,
    record: (module, text) => void journal.append({ module, kind: 'command', text, data: {} }),
  });
}
