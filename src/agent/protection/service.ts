/**
 * Keeps the verdict on each module. Every server inspects itself and tells the others, so all of them judge the same
 * evidence. It only observes: no state machine knows of it, and only an operator's swap waits for it.
 */
import { alertId, isUnderModule } from '../../messages/alert-ids.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { arbiterNode } from '../../arbiter/place.ts';
import { hasArbiter } from '../../config/index.ts';
import type { ModuleStatus, NewEvent } from '../../contract/agent.ts';
import type {
  DrillReport,
  Protection,
  ProtectionCommands,
  RiskDecision,
  RiskList,
} from '../../contract/protection.ts';
import { downCode, lackOfData } from '../../core/protection/risks.ts';
import type { Judgement, ReportingServer, UnknownServer } from '../../core/protection/types.ts';
import { judge } from '../../core/protection/verdict.ts';
import { HoldfastError, stackOf } from '../../errors.ts';
import { asReason, type Why } from '../../messages/reason.ts';
import { sentenceOf } from '../../messages/wording.ts';
import type { Logger } from '../../system/logger.ts';
import type { Paths } from '../../system/paths.ts';
import { within } from '../../system/time-limit.ts';
import type { Proofs } from '../drill/proofs.ts';
import { unordered } from '../journal/order-context.ts';
import type { PathProbes } from '../path/service.ts';
import { byRecency } from '../drill/drill-reports.ts';
import { Acceptances } from './acceptances.ts';
import { RiskAlert, type RiskAlertPorts } from './alert.ts';
import { conditionOf } from '../policy/condition.ts';
import {
  basisOf,
  inspectionLimitMs,
  Inspector,
  type InspectorPorts,
  outdatedMs,
} from './inspector.ts';
import { type Report, type ReportPorts, Reports } from './reports.ts';
import { isPlannedSwap, swapRefusal } from '../policy/swap.ts';
import { explained } from './wording.ts';

export interface ProtectionPorts extends InspectorPorts, RiskAlertPorts {
  readonly me: number;
  readonly paths: Pick<Paths, 'state'>;
  readonly channel: ReportPorts['channel'];
  readonly logger: Pick<Logger, 'error'>;
  readonly record: (module: string, ...event: NewEvent) => void;
  readonly cluster: () => ClusterConfig;
  readonly probes?: Pick<PathProbes, 'modeOf' | 'evidence' | 'probe'> &
    Partial<Pick<PathProbes, 'moveDoubts'>>;
  /** Called before an inspection that was ordered, as by a swap or `risk list`. */
  readonly onOrder?: (module: string) => void;
  readonly proofs?: Pick<Proofs, 'of'>;
  /** Returns the names of the installed modules. */
  readonly names: () => readonly string[];
  /** Returns the two servers of a mirror, or null if it has no valid configuration. */
  readonly pairOf: (module: string) => readonly number[] | null;
  /** Returns why this server would refuse the primary role of a mirror, or null. */
  readonly refusalOf: (module: string) => Why | null;
  /** Tells a secondary why it must not take over without an order, or that it may again. */
  readonly setLacksData?: (module: string, why: string | undefined) => void;
  /** Returns what the heartbeats say about another server, and about a module on it. */
  readonly peer: (
    node: number,
    module: string,
  ) => { isLost: boolean; runs: boolean; serves: boolean };
  /** Returns the last rehearsal of this server and the last live drill, newest first, without interrupted ones. */
  readonly lastDrills: (module: string) => readonly DrillReport[];
}

interface Watched {
  readonly inspector: Inspector;
  readonly alert: RiskAlert;
  /** The status is read often, so the verdict is kept for as long as its evidence stays the same. */
  cached?: { readonly key: string; readonly judgement: Judgement; readonly shown: Protection };
}

const tickMs = 5000;
/** The other servers are told when nothing has happened for this long. */
const settleMs = 250;
/** An inspection would compete with a takeover, so it waits until the modules have rested for this long. */
const calmMs = 2000;
/** A module that never rests must not keep the others from being inspected. */
const patienceMs = 60_000;
/** New code may read what it needs only at its first requests, so it is inspected after this time. */
const firstUseMs = 5000;
/** After this time, a swap is judged by the previous inspections. */
const swapLimitMs = 15_000;
const textChars = 200;

export class ProtectionService implements ProtectionCommands {
  readonly #ports: ProtectionPorts;
  readonly #reports: Reports;
  readonly #acceptances: Acceptances;
  readonly #watched = new Map<string, Watched>();
  /** These timers restart with each change. There are none before `start`. */
  #timers: readonly NodeJS.Timeout[] = [];
  #changes = 0;
  #movedMs = 0;
  #lastBug = '';

  constructor(ports: ProtectionPorts) {
    const { alerts, paths } = (this.#ports = ports);
    const onChange = (): void => this.#changed();
    this.#acceptances = new Acceptances(paths.state, onChange, (error) => {
      const id = alertId('alertsFile', { file: 'risks' });
      if (error === null) alerts.clear(id);
      else alerts.raise(id, 'warning', error.line());
    });
    this.#reports = new Reports({
      ...ports,
      onChange,
      onDecisions: (decisions) => void this.#acceptances.merge(decisions),
      onInspect: (module, onlyProbe = false) => this.#renewHere(module, onlyProbe),
    });
  }

  /** Call this when the modules have been loaded. */
  start(): void {
    const { journal, nowMs } = this.#ports;
    this.#movedMs = nowMs();
    this.#timers = [settleMs, calmMs + settleMs].map((ms) =>
      setTimeout(() => this.step(), ms).unref(),
    );
    setInterval(() => {
      for (const { inspector } of this.#watched.values()) {
        if (inspector.arbiterFault !== null) void inspector.probe().then(() => this.#changed());
      }
      this.step();
    }, tickMs).unref();
    journal.onEvent(({ kind, module, data }) => {
      if (['transition', 'view', 'peer', 'config'].includes(kind)) this.#movedMs = nowMs();
      for (const [name, { inspector }] of this.#watched) {
        const concerns = kind === 'config' ? (module ?? name) : kind === 'transition' && module;
        // The end of an alert may be the end of a finding too.
        const hasEnded = data['raised'] === false && isUnderModule(String(data['id']), name);
        // What was changed during maintenance follows now.
        const isAfterWork = data['id'] === alertId('maintenance', { module: name });
        if (concerns === name || (hasEnded && (inspector.hasFindings || isAfterWork)))
          inspector.makeDue();
      }
      for (const timer of this.#timers) timer.refresh();
    });
  }

  /** Adds the verdict to the status of a module. */
  added(status: ModuleStatus): ModuleStatus {
    return { ...status, protection: this.#judge(status).shown };
  }

  async inspect(module: string, limitMs = inspectionLimitMs + tickMs): Promise<Protection> {
    const endMs = this.#ports.nowMs() + limitMs;
    const first = await this.#renew(module, limitMs, false);
    const leftMs = endMs - this.#ports.nowMs();
    // The servers inspect at the same time, so what one of them has learned needs another round.
    const isBehind = first.risks.some(({ id }) => id === 'HF-RISK-106');
    return isBehind && leftMs > 0 ? this.#renew(module, leftMs, false) : first;
  }

  /** Has a module inspected again on this server, as soon as that disturbs nothing. */
  makeDue(module: string): void {
    this.#watched.get(module)?.inspector.makeDue();
    this.#changed();
  }

  /** After a restart or reload with changed files, the last inspection no longer counts. */
  noteRestart(module: string, hasChanged: boolean): void {
    if (hasChanged) this.#watched.get(module)?.inspector.outdate();
    setTimeout(() => this.makeDue(module), firstUseMs).unref();
    this.#changed();
  }

  /** Probes the virtual IPs of a module on all of its servers now. */
  probe(module: string, limitMs: number): Promise<Protection> {
    return this.#renew(module, limitMs, true);
  }

  async #renew(module: string, limitMs: number, onlyProbe: boolean): Promise<Protection> {
    const { cluster, me, peer, status } = this.#ports;
    const others = status(module).mode === 'light' ? [] : cluster().nodes;
    const asked = others
      .filter(({ id }) => id !== me && !peer(id, module).isLost)
      .map(({ id }) => this.#reports.ask(id, module, limitMs, onlyProbe));
    await Promise.all([within(limitMs, this.#renewHere(module, onlyProbe), () => null), ...asked]);
    this.#learn(status(module));
    return this.#judge(status(module)).shown;
  }

  /** A secondary notes which data the primary uses, because it cannot ask after a takeover. */
  #learn(status: ModuleStatus): void {
    const { name, state } = status;
    for (const id of state === 'SECOND' ? (this.#ports.pairOf(name) ?? []) : []) {
      const { inspection, condition } = this.#reports.heard(id, name)?.report ?? {};
      if (!inspection) continue;
      if (inspection.use !== undefined) this.#ports.proofs?.of(name)?.learn(inspection.use);
      const { judgement, shown } = this.#judge(status);
      const own = this.#ports.cluster().nodes.find((one) => one.id === this.#ports.me);
      const lack = lackOfData(shown.risks, own?.name);
      // A primary that stops, or cannot be inspected, has not said that its data has moved back.
      const isWhole = judgement.uninspected.length === 0 && inspection.isPartial !== true;
      if (lack || (isWhole && condition?.serves)) this.#ports.setLacksData?.(name, lack?.text);
    }
  }

  /** Inspects the servers of a mirror before an operator's swap. Rejects with HF-RISK-040 or -041. */
  async checkSwap(module: string): Promise<void> {
    const { status, record } = this.#ports;
    const before = status(module);
    if (!isPlannedSwap(before)) return;
    await this.inspect(module, swapLimitMs);
    const after = this.added(status(module));
    // After a takeover or another swap, this one would move the service back.
    const hasMoved = basisOf(after) !== basisOf(before);
    const refusal = hasMoved ? new HoldfastError('HF-RISK-041', { module }) : swapRefusal(after);
    if (refusal === null) return;
    record(module, 'refusal', refusal.message, { code: refusal.code });
    throw refusal;
  }

  risks(module: string): RiskList {
    const acceptances = this.#acceptances
      .of(module)
      .map(({ id, text, comment, by, wallMs }) => ({ id, text, comment, by, wallMs }));
    return { ...this.#judge(this.#ports.status(module)).shown, acceptances };
  }

  async decide(module: string, { risk, accepted, comment, by }: RiskDecision): Promise<RiskList> {
    // After a swap, a known risk is missing from the verdict until the next inspection.
    if (accepted && this.#judge(this.#ports.status(module)).judgement.uninspected.length > 0)
      await this.inspect(module, swapLimitMs);
    const { risks, acceptances } = this.risks(module);
    const wanted = risk.trim().toLowerCase();
    const known: readonly { id: string; text: string }[] = accepted ? risks : acceptances;
    const chosen = known.filter(
      ({ id }) => id !== downCode && `${id.toLowerCase()}.`.startsWith(`${wanted}.`),
    );
    if (chosen.length === 0) {
      throw new HoldfastError(accepted ? 'HF-RISK-042' : 'HF-RISK-043', { module, risk });
    }
    const decision = { module, accepted, comment, by };
    await this.#acceptances.set(
      chosen.map(({ id, text }) => ({ ...decision, id, text: text.slice(0, textChars) })),
    );
    for (const { id, text } of chosen) {
      const what = `the risk ${id} is ${accepted ? '' : 'no longer '}accepted: ${text}`;
      this.#ports.record(module, 'command', what, { risk: id, accepted, comment });
    }
    this.step();
    return this.risks(module);
  }

  /** Tells the other servers, updates the alerts, and begins an inspection that is due. */
  step(): void {
    try {
      if (this.#timers.length > 0) unordered(() => this.#step());
    } catch (error) {
      // The services depend on the agent, so an error in an observer must not end it.
      const bug = stackOf(error);
      if (bug !== this.#lastBug) this.#ports.logger.error(`modules cannot be judged: ${bug}`);
      this.#lastBug = bug;
    }
  }

  #step(): void {
    const all = this.#ports.names().map((name) => this.#ports.status(name));
    const shared = all.filter(({ mode }) => mode !== 'light');
    for (const name of this.#watched.keys()) {
      if (!all.some((one) => one.name === name)) this.#watched.delete(name);
    }
    const own = new Map(shared.map((status) => [status.name, this.#report(status)]));
    this.#reports.publish(own, this.#acceptances.all());
    for (const status of all) {
      this.#learn(status);
      const { alert } = this.#watch(status.name);
      alert.update(this.#judge(status).judgement, this.#accepted(status.name));
    }
    this.#inspectNext(shared.filter(({ state }) => state !== 'STOP'));
  }

  #inspectNext(running: readonly ModuleStatus[]): void {
    if (running.some(({ name }) => this.#watch(name).inspector.isRunning)) return;
    const nowMs = this.#ports.nowMs();
    const isOpening = running.some(
      ({ state, readiness }) => state !== 'SECOND' && readiness === 'Transient',
    );
    const isCalm = !isOpening && nowMs - this.#movedMs >= calmMs;
    const dueMs = ({ name }: ModuleStatus): number => this.#watch(name).inspector.dueMs;
    const [next] = running.filter(isSteady).sort((a, b) => dueMs(a) - dueMs(b));
    if (next === undefined || nowMs < dueMs(next) + (isCalm ? 0 : patienceMs)) return;
    void this.#inspectHere(next.name);
  }

  async #renewHere(module: string, onlyProbe: boolean): Promise<void> {
    if (!onlyProbe) {
      this.#ports.onOrder?.(module);
      await this.#inspectHere(module);
    }
    await this.#ports.probes?.probe(module);
  }

  async #inspectHere(module: string): Promise<void> {
    const { names, status } = this.#ports;
    if (names().includes(module) && isSteady(status(module)))
      await this.#watch(module).inspector.run();
    this.#changes += 1;
    this.step();
  }

  #changed(): void {
    this.#changes += 1;
    this.#timers[0]?.refresh();
  }

  #watch(module: string): Watched {
    const watched = this.#watched.get(module) ?? {
      inspector: new Inspector(module, this.#ports),
      alert: new RiskAlert(module, this.#ports),
    };
    this.#watched.set(module, watched);
    return watched;
  }

  #accepted(module: string): ReadonlySet<string> {
    return new Set(this.#acceptances.of(module).map(({ id }) => id));
  }

  #report(status: ModuleStatus): Report {
    const { alerts, names, refusalOf, cluster, me } = this.#ports;
    const { inspector } = this.#watch(status.name);
    const condition = conditionOf(status, {
      alerts: alerts.list(),
      modules: names(),
      refusal: refusalOf(status.name),
      probeFault: inspector.arbiterFault,
      nameOf: (node) => cluster().nodes.find(({ id }) => id === node)?.name,
      isFenced: cluster().arbiter?.type === 'fence',
    });
    const proof = this.#ports.proofs?.of(status.name);
    const lastDrills = this.#ports
      .lastDrills(status.name)
      .filter(
        (one) => one.kind === 'live' || one.outcome === 'passed' || (proof?.hasFailed ?? true),
      )
      .map((one) => ({ ...one, log: [] }));
    const own = cluster().nodes.find(({ id }) => id === me);
    const lastDrill = lastDrills.find(({ node }) => node === own?.name) ?? null;
    const moveDoubts = this.#ports.probes?.moveDoubts?.(status.name);
    const paths = condition.serves ? this.#ports.probes?.evidence(status.name) : [];
    return {
      condition: { ...condition, paths, moveDoubts },
      ...inspector.last(status),
      lastDrill,
      lastDrills,
      standing: proof?.standing,
    };
  }

  /** Sorts the servers that have a module, or should have it, by whether their report can be relied on. */
  #servers(status: ModuleStatus, own: Report) {
    const { cluster, me, nowMs, pairOf, peer } = this.#ports;
    const { name, mode, replica } = status;
    const ids = pairOf(name);
    const reports: (Report & { readonly node: string })[] = [];
    const unknown: UnknownServer[] = [];
    for (const { id, name: node } of cluster().nodes) {
      if (id === me) reports.push({ ...own, node });
      if (id === me || mode === 'light') continue;
      const { isLost, runs, serves } = peer(id, name);
      const heard = isLost ? undefined : this.#reports.heard(id, name);
      if (heard !== undefined) {
        const isOutdated = heard.report.isOutdated || nowMs() - heard.atMs > outdatedMs;
        reports.push({ ...heard.report, node, isOutdated });
      } else if (mode === 'farm' ? runs || isLost : (ids?.includes(id) ?? runs)) {
        const cause = isLost ? 'lost' : this.#reports.isOlder(id) ? 'older' : 'missing';
        // Manual mirrors are not announced in the heartbeats.
        const isFollowed =
          status.pair === null && replica?.role === 'second' && replica.peerState === 'connected';
        unknown.push({ node, cause, serves: serves || (isFollowed && !isLost) });
      }
    }
    const pair = cluster().nodes.filter(({ id }) => ids?.includes(id) ?? true);
    return { reports, unknown, pair: pair.map((node) => node.name) };
  }

  #judge(status: ModuleStatus): NonNullable<Watched['cached']> {
    const { name, mode } = status;
    const watched = this.#watch(name);
    const cluster = this.#ports.cluster();
    const own = this.#report(status);
    const { reports, unknown, pair } = this.#servers(status, own);
    const key = JSON.stringify([
      [this.#changes, cluster.signature, status.signature, unknown],
      { ...own, inspection: own.inspection?.wallMs },
      reports.map(({ node, isOutdated }) => [node, isOutdated]),
    ]);
    if (watched.cached?.key === key) return watched.cached;

    const drills = reports.flatMap(drillsOf);
    const [lastDrill = null] = drills.sort(byRecency);
    const reporting = reports.map((one) => ({
      ...one,
      ...drillFailure(one, drills),
    }));
    const arbiter = arbiterOf(cluster);
    const judgement = judge({
      mode,
      pair,
      arbiter,
      reporting,
      unknown,
      accepted: this.#accepted(name),
      probes: this.#ports.probes?.modeOf(name),
    });
    const { verdict, inspectedWallMs } = judgement;
    const risks = judgement.risks.map((risk) => explained(risk, name));
    const probes = reports.flatMap(({ node, condition: { paths = [] } }) =>
      paths.map((path) => ({ node, ...path, text: sentenceOf(path.reason) })),
    );
    const proofs = reports.flatMap(({ node, standing }) =>
      standing?.proof ? { node, ...standing.proof } : [],
    );
    const [coverage] = reports.flatMap(({ inspection }) => inspection?.coverage ?? []);
    const shown = {
      verdict,
      risks,
      inspectedWallMs,
      lastDrill,
      probes,
      ...(proofs.length > 0 && { proofs }),
      ...(coverage !== undefined && { coverage }),
    };
    watched.cached = { key, judgement, shown };
    return watched.cached;
  }
}

/** An inspection could keep a directory busy that a change of roles has to unmount. */
const isSteady = ({ readiness }: ModuleStatus): boolean => readiness !== 'Transient';

function arbiterOf(cluster: ClusterConfig): { readonly node: string | null } | null {
  const node = arbiterNode(cluster);
  const holder = cluster.nodes.find(({ id }) => id === node);
  return hasArbiter(cluster) ? { node: holder?.name ?? null } : null;
}

function drillsOf({ lastDrills, lastDrill }: Report): readonly DrillReport[] {
  return lastDrills ?? (lastDrill === null ? [] : [lastDrill]);
}

/**
 * Only a drill of the same kind replaces a failed one: a live drill runs no probe, and a rehearsal moves no address.
 * While a server serves, any later drill sets its rehearsal aside, because that cannot be repeated there.
 */
function drillFailure(
  server: Report & { readonly node: string },
  newestFirst: readonly DrillReport[],
): Pick<ReportingServer, 'drillFailure' | 'drillBlocksSwap'> {
  const { serves } = server.condition;
  const rehearsal = drillsOf(server).find(({ kind }) => kind === 'rehearsal');
  if (rehearsal?.outcome === 'failed' && (!serves || rehearsal === newestFirst[0])) {
    return { drillFailure: asReason(rehearsal.reason ?? ''), drillBlocksSwap: !serves };
  }
  const live = newestFirst.find(({ kind }) => kind === 'live');
  if (live?.outcome !== 'failed' || live.node !== server.node) return { drillFailure: null };
  // Repeating a live drill takes a swap.
  return { drillFailure: asReason(live.reason ?? '') };
}
