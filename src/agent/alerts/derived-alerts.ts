/** Finds what people want to hear of, but no part of the agent reports: takeovers, refused ones, finished resyncs. */
import { isAutomaticPrimary, isPrimary } from '../../contract/primary.ts';
import { alertId, isAlert, type ModuleAlertName, parseAlertId } from '../../messages/alert-ids.ts';
import type { PlannedWork } from '../../alerts/planned.ts';
import type { RunningOperation } from '../../contract/running-operations.ts';
import type { Severity } from '../../alerts/message.ts';
import { type Takeover, takeoversOf } from '../../core/history/takeover-timing.ts';
import type { Alerts } from './active-alerts.ts';
import type { Agent, EventRecord, ModuleStatus } from '../../contract/agent.ts';
import type { HoldfastEvent } from '../../messages/events.ts';
import { isReason, type Why } from '../../messages/reason.ts';
import { eventOf, reasonsOf } from '../../messages/legacy.ts';

export interface Notice {
  readonly id: string;
  readonly severity: Severity;
  readonly text: string;
  /** The server from whose loss it follows, or null. */
  readonly cause: string | null;
}

export interface NoteworthyPorts {
  readonly agent: Pick<Agent, 'node' | 'status' | 'events'>;
  readonly alerts: Pick<Alerts, 'set' | 'get'>;
  isLost(node: string): boolean;
  /** Returns false if there is no channel, so that notices would go nowhere. */
  isHeard(): boolean;
  notice(notice: Notice): void;
}

const allRecords = 100_000;
/** Older takeovers are no news, even if nobody was told of them. */
const newsMs = 10 * 60_000;
/** A mirror also runs alone for a moment in every swap. */
const aloneMs = 10_000;
/** What an order causes on another server may be reported this long after its end. */
const aftermathMs = 30_000;
/** These operations do not touch a running application. */
const unnoticed = ['rehearsal', 'backup', 'prune', 'backupRehearsal'];
const moves = ['takeover', 'rebalanced', 'handover', 'restarted'] as const;
const refusals = [
  'noFailover',
  'awaitsOrder',
  'noTakeover',
  'noTakeoverBehind',
  'noTakeoverIncomplete',
  'noTakeoverWithoutOperator',
] as const;
/** These are only wrong if the other server is lost. */
const waits = [
  ...(['noPrimaryYet', 'peerKnowsEpoch', 'awaitsArbiter', 'awaitsPrimary', 'waiting'] as const),
  ...(['awaitsData', 'awaitsDataOrForce', 'awaitsBetterCopy', 'onlyCopyLost'] as const),
  ...(['copyUnfit', 'primaryExists', 'vetoed', 'arbiterSilent', 'serviceUnknown'] as const),
  ...(['parkedWithoutFailover', 'parkedAfterSwap', 'parkedUnsaved'] as const),
];

export class Noteworthy {
  readonly #ports: NoteworthyPorts;
  /** The modules whose records have not been searched for takeovers; null for all. */
  #unread: Set<string> | null = null;
  /** For each mirror that has stopped running alone, when it had begun to. */
  readonly #aloneSince = new Map<string, number>();
  #modules: readonly ModuleStatus[] = [];
  #found: Notice[] = [];
  /** Until when an order explains what happens to each module. */
  readonly #plannedUntil = new Map<string, number>();
  /** True while this server takes over a mirror, or waits to see whether it has to. */
  isBusy = false;

  constructor(ports: NoteworthyPorts) {
    this.#ports = ports;
  }

  onEvent(record: EventRecord): void {
    const { kind, module } = record;
    const fact = eventOf(record);
    if (module !== null && (kind === 'transition' || kind === 'view')) this.#unread?.add(module);
    if (module !== null && fact?.event === 'action') this.#onAction(module, fact);
    // These orders may be over before the next look.
    if (
      module !== null &&
      fact?.event === 'order' &&
      /^(?:swap|restart|stopstart)\b/.test(fact.order)
    )
      this.#plannedUntil.set(module, performance.now() + aftermathMs);
    if (fact?.event !== 'alert') return;
    const { name, values } = parseAlertId(fact.id);
    if (name !== 'alone' || values.module === undefined) return;
    if (fact.raised) this.#aloneSince.delete(values.module);
    else this.#aloneSince.set(values.module, fact.sinceWallMs);
  }

  /** Returns the other server of a mirror, or null. */
  partnerOf(module: string): string | null {
    const status = this.#modules.find(({ name }) => name === module);
    return status?.pair?.peer.node ?? status?.replica?.peer ?? null;
  }

  /** Returns the planned work of this server, as the last look has found it. */
  get work(): PlannedWork {
    const modules = this.#modules.filter(({ evacuated }) => evacuated).map(({ name }) => name);
    const isIdle = this.#modules.every(({ state }) => state === 'STOP');
    return {
      planned: [...this.#plannedUntil.keys()],
      evacuated: modules.length > 0 ? { node: this.#ports.agent.node, modules, isIdle } : undefined,
    };
  }

  #notePlanned(operations: readonly RunningOperation[]): void {
    const nowMs = performance.now();
    for (const { modules } of operations.filter(({ kind }) => !unnoticed.includes(kind))) {
      for (const name of modules ?? this.#modules.map((module) => module.name))
        this.#plannedUntil.set(name, nowMs + aftermathMs);
    }
    for (const [name, untilMs] of this.#plannedUntil) {
      if (untilMs < nowMs) this.#plannedUntil.delete(name);
    }
  }

  look(): void {
    const { modules, operations = [] } = this.#ports.agent.status();
    this.#modules = modules;
    this.#notePlanned(operations);
    const unread = (this.#unread ??= new Set(this.#modules.map(({ name }) => name)));
    for (const notice of this.#found.splice(0)) this.#ports.notice(notice);
    this.isBusy = false;
    for (const status of this.#modules) {
      const { name, pair, state, readiness } = status;
      const isLeft = pair !== null && state !== 'STOP' && this.#ports.isLost(pair.peer.node);
      const refusal = this.#refusalOf(status, isLeft);
      this.#ports.alerts.set(
        alertId('refused', { module: name }),
        refusal !== null,
        'critical',
        `${name} may be down, and is not taken over: ${refusal}`,
      );
      const isOpening = pair?.role === 'primary' && pair.phase !== 'prim';
      if (isLeft && refusal === null && (isOpening || pair.role === 'secondary'))
        this.isBusy = true;
      if (isLeft && this.#awaitsEngine(status)) this.isBusy = true;
      if (!this.#ports.isHeard()) continue;
      if (readiness === 'Ready' && pair?.vip?.open !== false && unread.delete(name))
        this.#tellTakeovers(status);
      this.#tellResync(status);
    }
  }

  /** The engine reports the lost redundancy a moment after the takeover, and both belong in the same message. */
  #awaitsEngine({ name, state, replica }: ModuleStatus): boolean {
    return (
      state === 'ALONE' &&
      replica?.alone === true &&
      !this.#ports.alerts.get(alertId('alone', { module: name }))
    );
  }

  /** The other server sees only an orderly handover, so the cause has to be reported from here. */
  #onAction(module: string, { action, by }: HoldfastEvent<'action'>): void {
    const status = this.#modules.find(({ name }) => name === module) ?? null;
    if (!isAutomaticPrimary(status) || action === 'restart' || !this.#ports.isHeard()) return;
    const text = `${module}: ${this.#ports.agent.node} gives up the service after a failure (${by})`;
    this.#found.push({
      id: alertId('failed', { module }),
      severity: 'critical',
      text,
      cause: null,
    });
  }

  /** Returns why a mirror without a primary does not get one here, or null. */
  #refusalOf(status: ModuleStatus, isLeft: boolean): string | null {
    const { pair, replica, state, why } = status;
    const isManual = pair === null && replica?.role === 'second' && replica.behind === null;
    if (isManual && this.#ports.isLost(replica.peer))
      return `without an arbiter, an operator decides; if ${replica.peer} is really off, see docs/operate/mirror-by-hand.md`;
    if (pair === null || pair.role === 'primary' || state === 'STOP') return null;
    const refuses = (one: Why): boolean =>
      isReason(one, ...refusals) || (isLeft && isReason(one, ...waits));
    const isServed = !isLeft && isPrimary(pair.peer);
    return isServed ? null : (why[reasonsOf(status).findIndex(refuses)] ?? null);
  }

  #tellTakeovers({ name: module, mode }: ModuleStatus): void {
    const { agent } = this.#ports;
    const all = agent.events({ after: 0, limit: allRecords, module: null });
    // The journal itself shows what has been told, also to the next agent.
    const told = all.findLastIndex(
      (one) => one.module === module && isAlert(String(one.data['id']), ...moves),
    );
    const clock = (wallMs: number): string => new Date(wallMs).toTimeString().slice(0, 8);
    const context = { module, mode, node: agent.node, clock, speaksForFarm: mode === 'farm' };
    for (const takeover of takeoversOf(all.slice(told + 1), context)) {
      if (Date.now() - takeover.endedWallMs < newsMs)
        this.#ports.notice(noticeOf(takeover, module, mode));
    }
  }

  #tellResync({ name, state, replica }: ModuleStatus): void {
    const sinceMs = this.#aloneSince.get(name);
    if (sinceMs === undefined || state === 'ALONE') return;
    this.#aloneSince.delete(name);
    if (state !== 'PRIM' || Date.now() - sinceMs < aloneMs) return;
    const text = `${name}: the copy on ${replica?.peer ?? 'the other server'} is up to date again`;
    this.#ports.notice({
      id: alertId('resynced', { module: name }),
      severity: 'info',
      text,
      cause: null,
    });
  }
}

function noticeOf(
  { kind, from, text }: Takeover,
  module: string,
  mode: ModuleStatus['mode'],
): Notice {
  const notice = (what: ModuleAlertName, severity: Severity, cause: string | null): Notice => ({
    ...{ id: alertId(what, { module }), text: `${module}: ${text}` },
    ...{ severity, cause },
  });
  if (kind === 'handover') return notice('handover', 'info', null);
  if (kind === 'restart') return notice('restarted', 'warning', null);
  const [lost = null] = from?.split(', ') ?? [];
  return mode === 'farm'
    ? notice('rebalanced', 'warning', lost)
    : notice('takeover', 'critical', lost);
}
