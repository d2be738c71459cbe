/** Takes each drill to the server that must run it, keeps the reports, and starts the rehearsals that are due. */
import type { ModuleStatus } from '../../contract/agent.ts';
import type { Preview } from '../../contract/answers/operation.ts';
import type { DrillCommands, ExplainedDrill } from '../../contract/planned-work.ts';
import type { DrillReport } from '../../contract/protection.ts';
import { isSameSetup } from '../../core/protection/proof.ts';
import { RestPeriods } from '../../core/schedule.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { reasonOfError } from '../../messages/explain.ts';
import { asReason, reason } from '../../messages/reason.ts';
import { within } from '../../system/time-limit.ts';
import { poll } from '../../system/timers.ts';
import type { Entry } from '../installed/active-config.ts';
import { followerObstacle } from '../dependencies/plan.ts';
import type { Proofs } from '../drill/proofs.ts';
import type { RehearsalOptions } from '../drill/rehearsal.ts';
import { checkIdle, conflicts, type OperationHandle, operationsOf } from '../operation-table.ts';
import { swapBlocker } from '../policy/swap.ts';
import { askOthers, modulePath } from '../upgrade/moves.ts';
import { asServers, type Copies, isDue, isStandby, livePlan, standbyOf } from './drill-plan.ts';
import { DrillReports, explained } from '../drill/drill-reports.ts';
import { LiveDrill } from './live-drill.ts';
import { checkNoUpgrade, inspectAgain, ownStatus, type PlannedPorts } from './ports.ts';

export interface DrillPorts extends PlannedPorts {
  readonly rehearse: (module: string, options?: RehearsalOptions) => Promise<DrillReport>;
  readonly proofs?: Pick<Proofs, 'of' | 'open'>;
  /** Tells the other servers about new evidence. */
  readonly publish?: () => void;
  /** Returns the folder with the state of a module. */
  readonly folderOf: (module: string) => string;
}

const scheduleMs = 2000;
/** How long a rehearsal waits for the inspections that say what it must find. */
const inspectMs = 180_000;
/** A scheduled rehearsal waits until the standby has been at rest for this long, also after an attempt in vain. */
const restMs = 10 * 60_000;
/** How long the answer waits for the disk, and for the other servers to fetch a report. */
const spreadMs = 5000;
/** Each drill has its own limits, which end long before this. */
const drillMs = 24 * 3600_000;

const drillOf = (module: string, live: boolean) =>
  ({ kind: live ? 'liveDrill' : 'rehearsal', modules: [module] }) as const;

export class Drills implements DrillCommands {
  readonly #ports: DrillPorts;
  /** A module that is uninstalled loses its entry, and with it its reports. */
  readonly #stores = new WeakMap<Entry, Promise<DrillReports>>();
  readonly #rests = new RestPeriods<Entry>(restMs);
  readonly #hasFetched = new WeakSet<Entry>();
  /** The rehearsals that nobody has ordered, and that give way to one that somebody has. */
  readonly #automatic = new Map<string, { abort: AbortController; ended(): Promise<unknown> }>();

  constructor(ports: DrillPorts) {
    this.#ports = ports;
  }

  /** Call this once the modules are loaded. */
  start(): void {
    for (const module of this.#ports.table.keys()) {
      new LiveDrill(this.#ports, module)
        .resume()
        .then(
          async (report) =>
            void (await (report === null ? this.#add(module, []) : this.#keep(report))),
        )
        .catch((error: unknown) => this.#ports.record(module, messageOf(error)));
    }
    setTimeout(() => poll(() => this.#look(), scheduleMs), scheduleMs).unref();
  }

  async preview(module: string): Promise<Preview> {
    await this.#confirmBlocker(module);
    const copies = await this.#copies(module);
    try {
      checkIdle(asServers(copies), drillOf(module, true));
      return {
        consequence: livePlan(module, copies).consequence,
        danger: 'confirm',
        refusal: null,
      };
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      return { consequence: '', danger: 'confirm', refusal: error.toRecord() };
    }
  }

  async run(module: string, live: boolean, here: boolean): Promise<ExplainedDrill> {
    if (here) return live ? explained(await this.#turn(module)) : this.#rehearse(module);
    if (live) await this.#confirmBlocker(module);
    const copies = await this.#copies(module);
    checkIdle(asServers(copies), drillOf(module, live));
    const node = live ? livePlan(module, copies).nodes[0] : standbyOf(module, copies);
    if (node !== this.#ports.agent.node) return this.#runOn(node, module, { live, here: !live });
    if (!live) return this.#rehearse(module);
    return this.#ports.table.operations.run(drillOf(module, true), async ({ report }) =>
      this.#keep(await this.#lead(module, report)),
    );
  }

  async reports(module: string, source: string | null): Promise<readonly ExplainedDrill[]> {
    const path = `${modulePath(module)}/drills?from=own`;
    const isInstalled = this.#ports.table.has(module);
    const isAsked = (node: string): boolean => source === null || (node === source && isInstalled);
    const answers = await askOthers<readonly ExplainedDrill[]>(this.#ports, path, isAsked);
    if (!isInstalled && answers[0] !== undefined) return answers[0][1];
    const theirs = answers.flatMap(([, reports]) => reports);
    return (await this.#add(module, theirs)).map(explained);
  }

  /** A risk that has been removed since the last inspection must not refuse a live drill. The swap looks for new ones. */
  async #confirmBlocker(module: string): Promise<void> {
    await inspectAgain(
      this.#ports,
      (one) => one.name === module && (swapBlocker(one) ?? followerObstacle(one)) !== null,
    );
  }

  /**
   * Rehearses on this secondary with the staged change in `folder`, and calls `apply` if that
   * passes. Any other outcome says nothing about the secondary as it is, and is not kept.
   */
  async rehearseChange(
    module: string,
    folder: string,
    apply: () => Promise<void>,
  ): Promise<ExplainedDrill> {
    await this.#endAutomatic(module);
    return this.#givingWay(module, async (signal) => {
      const { proof, options } = await this.#prepare(module);
      const report = await this.#ports.rehearse(module, { ...options, signal, candidate: folder });
      if (report.outcome !== 'passed') return explained(report);
      await apply();
      await proof?.carryOver(() => this.#ports.inspect(module, inspectMs));
      return this.#keep(report);
    });
  }

  async #rehearse(module: string): Promise<ExplainedDrill> {
    await this.#endAutomatic(module);
    return this.#ports.table.operations.run(drillOf(module, false), () => this.#prove(module));
  }

  async #prepare(module: string) {
    const proof = await this.#ports.proofs?.open(module);
    if (proof === undefined) return { proof, options: {} };
    await this.#ports.inspect(module, inspectMs);
    const store = await this.#store(module);
    const last = store.lastOf(this.#ports.agent.node).find(({ kind }) => kind === 'rehearsal');
    const isRefuted = last?.outcome === 'failed' && proof.hasServed;
    const obstacle =
      proof.obstacle ?? (isRefuted ? 'it has served here, but fails in a sandbox' : null);
    const hasPassed = store.all.some(
      ({ kind, outcome }) => kind === 'rehearsal' && outcome === 'passed',
    );
    return { proof, options: { use: proof.useOrder, hasPassed, obstacle } };
  }

  async #prove(module: string, signal?: AbortSignal): Promise<ExplainedDrill> {
    const { proof, options } = await this.#prepare(module);
    const setup = proof?.setup;
    // After a repair, an automatic rehearsal need not wait for the former setup to time out.
    const timer = setInterval(() => {
      if (signal && proof && setup && !isSameSetup(setup, proof.setup))
        this.#automatic.get(module)?.abort.abort();
    }, 1000);
    const report = await this.#ports
      .rehearse(module, { ...options, signal })
      .finally(() => clearInterval(timer))
      .catch((error: unknown) => {
        proof?.rehearsed({ outcome: 'interrupted', reason: asReason(reasonOfError(error)) }, setup);
        throw error;
      });
    if (signal?.aborted === true) return explained(report);
    proof?.rehearsed(report, setup);
    return this.#keep(report);
  }

  #givingWay(
    module: string,
    work: (signal: AbortSignal) => Promise<ExplainedDrill>,
  ): Promise<ExplainedDrill> {
    const abort = new AbortController();
    const { operations } = this.#ports.table;
    const done: Promise<ExplainedDrill> = operations.run(drillOf(module, false), () => {
      const look = async () => (await this.#isBusy(module).catch(() => true)) && abort.abort();
      const timer = setInterval(() => void look(), scheduleMs);
      this.#automatic.set(module, { abort, ended: () => done.catch(() => null) });
      return work(abort.signal).finally(() => {
        clearInterval(timer);
        this.#automatic.delete(module);
      });
    });
    return done;
  }

  async #endAutomatic(module: string): Promise<void> {
    const running = this.#automatic.get(module);
    running?.abort.abort();
    await running?.ended();
  }

  /** Returns whether a move is under way, or a comparison, with which a rehearsal would share the disk. */
  async #isBusy(module: string): Promise<boolean> {
    const copies = await this.#copies(module);
    const running = asServers(copies).flatMap(operationsOf);
    return (
      running.some((one) => conflicts(drillOf(module, false), one)) ||
      copies.some(([, { replica }]) => replica?.verify?.running === true)
    );
  }

  /** Has one server after the other give its clients away, until one of them does not pass. */
  async #lead(module: string, report: OperationHandle['report']): Promise<DrillReport> {
    // The new report must come after those that this server has missed, too.
    await this.reports(module, null);
    await checkNoUpgrade(this.#ports);
    const others = await this.#checkTurn(module, true);
    let all = await new LiveDrill(this.#ports, module).run(report);
    for (const node of others) {
      if (all.outcome !== 'passed') break;
      report(`it is the turn of ${node}`);
      const turn = await this.#runOn(node, module, { live: true, here: true }).catch(
        (error: unknown) => {
          const why = reason('HF-DRILL-065', { node, reason: messageOf(error) });
          return { outcome: 'interrupted', reason: why, recoveryMs: null, log: [] } as const;
        },
      );
      const recoveryMs = Math.max(all.recoveryMs ?? 0, turn.recoveryMs ?? 0);
      all = {
        ...all,
        outcome: turn.outcome,
        reason: turn.reason,
        recoveryMs,
        log: [...all.log, ...turn.log],
      };
    }
    return { ...all, endedWallMs: Date.now() };
  }

  #turn(module: string): Promise<DrillReport> {
    return this.#ports.table.operations.run(drillOf(module, true), async ({ report }) => {
      await this.#checkTurn(module, false);
      return new LiveDrill(this.#ports, module).run(report);
    });
  }

  /** Rejects unless this server can give its clients away now. Returns the other servers that have a turn. */
  async #checkTurn(module: string, isLeading: boolean): Promise<readonly string[]> {
    const me = this.#ports.agent.node;
    const copies = await this.#copies(module);
    if (isLeading)
      checkIdle(asServers(copies.filter(([node]) => node !== me)), drillOf(module, true));
    const { nodes } = livePlan(module, copies);
    if (nodes.includes(me)) return nodes.filter((node) => node !== me);
    throw new HoldfastError('HF-DRILL-054', { module, reason: `${me} does not serve it` });
  }

  async #runOn(node: string, module: string, json: object): Promise<ExplainedDrill> {
    const path = `${modulePath(module)}/drill`;
    try {
      return await this.#ports.other(node).ask({ method: 'POST', path, json, timeoutMs: drillMs });
    } catch (error) {
      const isOld = error instanceof HoldfastError && error.code === 'HF-API-003';
      throw isOld ? new HoldfastError('HF-DRILL-056', { node }) : error;
    }
  }

  /** Rejects with HF-AGENT-003 if no server has the module. */
  async #copies(module: string): Promise<Copies> {
    const { agent, table } = this.#ports;
    const others = await askOthers<ModuleStatus>(this.#ports, modulePath(module));
    if (others.length > 0 && !table.has(module)) return others;
    return [[agent.node, ownStatus(this.#ports, module)], ...others];
  }

  /** Stores a new report, and has the other servers fetch it. */
  async #keep(report: DrillReport): Promise<ExplainedDrill> {
    const shown = explained(report);
    const { module, kind, outcome, text } = shown;
    await this.#add(module, [report], true);
    this.#ports.record(
      module,
      `${kind === 'live' ? 'live drill' : kind} ${outcome}${text && `: ${text}`}`,
    );
    const path = `${modulePath(module)}/drills?node=${encodeURIComponent(report.node)}`;
    await within(spreadMs, askOthers(this.#ports, path), () => null);
    return shown;
  }

  /** Returns all reports of the module, including the added ones. */
  async #add(
    module: string,
    reports: readonly DrillReport[],
    areNew = false,
  ): Promise<readonly DrillReport[]> {
    const store = await this.#store(module);
    const written = areNew ? store.add(reports) : store.merge(reports);
    const { table, agent } = this.#ports;
    table.entry(module).lastDrills = store.lastOf(agent.node);
    if (areNew) this.#ports.publish?.();
    const trouble = await within(spreadMs, written, () => null);
    if (trouble !== null) this.#ports.record(module, trouble.line());
    return store.all;
  }

  #store(module: string): Promise<DrillReports> {
    const entry = this.#ports.table.entry(module);
    const store = this.#stores.get(entry) ?? DrillReports.open(this.#ports.folderOf(module));
    this.#stores.set(entry, store);
    return store;
  }

  /** Goes through the modules in turn, so that a server runs one scheduled rehearsal at a time. Never rejects. */
  async #look(): Promise<void> {
    const { table, record } = this.#ports;
    for (const [module, entry] of table) {
      this.#fetchOnce(module, entry).catch((error: unknown) => record(module, messageOf(error)));
      await this.#rehearseIfDue(module, entry).catch((error: unknown) =>
        record(module, `the scheduled rehearsal did not begin: ${messageOf(error)}`),
      );
    }
  }

  /** Installing a module anew does not repair what its drills have found, so the other servers remind this one. */
  async #fetchOnce(module: string, entry: Entry): Promise<void> {
    if (this.#hasFetched.has(entry) || entry.hosted?.config.service.mode !== 'mirror') return;
    if (entry.hosted.status().state !== 'SECOND') return;
    this.#hasFetched.add(entry);
    await this.reports(module, null);
  }

  async #rehearseIfDue(module: string, entry: Entry): Promise<void> {
    const { agent, nowMs } = this.#ports;
    const everyMs = entry.hosted?.config.drill?.everyMs ?? null;
    const needsProof = entry.hosted?.config.drill?.proof === true;
    if (needsProof ? !this.#ports.proofs?.of(module)?.isDue : everyMs === null) return;
    const status = ownStatus(this.#ports, module);
    const rests = isStandby(status) && !status.maintenance && status.activity === undefined;
    if (needsProof || everyMs === null) return rests ? this.#rehearseUnasked(module) : undefined;
    if (!this.#rests.allows(entry, rests, everyMs, nowMs())) return;
    if (!isDue((await this.#store(module)).all, agent.node, everyMs, Date.now())) return;
    this.#rests.restart(entry);
    await this.#rehearseUnasked(module);
  }

  async #rehearseUnasked(module: string): Promise<void> {
    if ((await this.#isBusy(module)) || this.#ports.table.operations.activityOf(module)) return;
    await this.#givingWay(module, (signal) => this.#prove(module, signal));
  }
}
