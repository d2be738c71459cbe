/**
 * The health gate of a module, which runs while its application does. During maintenance, clients are kept away from an
 * application that does not answer, but nothing else follows.
 */
import { alertId } from '../../messages/alert-ids.ts';
import { startReadyGate, type GateDeps } from '../../checkers/checker.ts';
import type { LastStart } from '../../checkers/last-start.ts';
import { systemTimers, type Timers } from '../../checkers/poll.ts';
import { virtualAddrsOf } from '../../config/conflicts.ts';
import type { ModuleConfig, ReadyConfig } from '../../config/model.ts';
import type { MirrorState } from '../../core/mirror/machine.ts';
import type { Paths } from '../../system/paths.ts';
import type { Member, MemberHealth } from '../farm/member-health.ts';

type SetAlert = (id: string, on: boolean, message: string) => void;

interface RunningGate {
  stop(): void;
  readonly lastSuccessMs?: () => number;
}

interface GatePorts {
  readonly paths: Paths;
  readonly alert: SetAlert;
  readonly members?: MemberHealth;
}

/** Starts the gate. `report` is called only when the state changes, and never after `stop`. */
export function watchReady(
  ready: ReadyConfig,
  config: ModuleConfig,
  node: string,
  { paths, alert, members }: GatePorts,
  report: ReportReady,
): RunningGate {
  let successMs = -Infinity;
  const member: Member = {
    health: async () => gate.health?.() ?? null,
    failsOpen: null,
    answers: new Map(),
  };
  const failsOpen = (why: string | null): void => {
    member.failsOpen = why;
    if (why === null) member.answers.clear();
    const text = `${config.name}: the health check fails (${why}), and no other server does better, so this one keeps serving`;
    alert(alertId('failsOpen', { module: config.name }), why !== null, text);
  };
  const deps: GateDeps = {
    ...(members && {
      failOpen: { others: (ms) => members.others(config.name, ms), report: failsOpen },
    }),
    onSuccess: (begunMs) => void (successMs = begunMs),
    paths,
    module: { name: config.name, node, vars: config.user?.vars ?? {} },
    state: () => (config.service.mode === 'mirror' ? 'PRIM' : 'UP'),
    timers: systemTimers,
    sharedAddrs: sharedAddrs(config),
    // In a farm, other servers can answer the clients of one that is overloaded.
    ...(config.service.mode === 'farm' && { load: null }),
    report: ({ state, reason }) => report(state === 'up', reason, state === 'init'),
    alive: (_, reason) => alert(...aliveAlert(config.name, `${config.service.mode}.ready`, reason)),
  };
  const gate = startReadyGate(ready, deps);
  members?.gates.set(config.name, member);
  return {
    lastSuccessMs: () => successMs,
    stop() {
      void gate.stop();
      if (members?.gates.get(config.name) === member) members.gates.delete(config.name);
      if (ready.failOpen === true) failsOpen(null);
    },
  };
}

/** Returns the alert about an application that is alive but not ready. Without a reason, it ends. */
export function aliveAlert(
  module: string,
  resource: string,
  reason: string | null,
): Parameters<SetAlert> {
  const text = `${module}: the application is alive but not ready, and is not restarted (${resource}: ${reason})`;
  return [alertId('busy', { module, name: resource }), reason !== null, text];
}

/** Returns the virtual IPs of a module that other servers have as well. */
export function sharedAddrs(config: ModuleConfig): readonly string[] {
  return config.service.mode === 'farm' ? virtualAddrsOf(config) : [];
}

/** Tries the health gate of a configuration. Returns why it fails, or null if it does not. */
export async function tryReady(
  config: ModuleConfig,
  node: string,
  paths: Paths,
): Promise<string | null> {
  const { ready } = config;
  if (ready === null) return null;
  // The gate in force runs the same script, so a bad one must be gone before that gate has counted its failures.
  for (let left = ready.kind === 'script' ? 1 : ready.failures; ; left--) {
    const why = await askOnce(ready, config, node, paths);
    if (why === null || left <= 1) return why;
  }
}

function askOnce(
  ready: ReadyConfig,
  config: ModuleConfig,
  node: string,
  paths: Paths,
): Promise<string | null> {
  const ports = { paths, alert: () => undefined };
  return new Promise((resolve) => {
    const end = (why: string | null): void => {
      clearTimeout(limit);
      gate.stop();
      resolve(why);
    };
    // On an overloaded server, the gate itself would wait for longer.
    const limit = setTimeout(end, ready.timeoutMs + 1000, 'it gives no answer');
    const gate = watchReady({ ...ready, failures: 1 }, config, node, ports, (up, why) =>
      end(up ? null : why),
    );
  });
}

/** Takes a result of the health gate. `isAlive`: the application is not up, but has asked its clients to wait. */
export type ReportReady = (up: boolean, why: string, isAlive?: boolean) => void;

export type Gate = (ready: ReadyConfig, config: ModuleConfig, report: ReportReady) => RunningGate;

const againMs = 1000;
/** A success that is this late counts as missed. */
const overdueMs = 7000;

/** Returns a gate that reports an application as not ready, rather than failed, while an administrator stops or starts it. */
export function patientGate(
  gate: Gate,
  starts: () => LastStart,
  timers: Timers = systemTimers,
): Gate {
  return (ready, config, report) => {
    /** The last success was at most this long before the gate reports a failure. */
    const noticeMs = (ready.failures + 1) * (ready.intervalMs + ready.timeoutMs);
    let wellMs = timers.nowMs();
    /** Changes with each result, which ends the judgement of the one before. */
    let turn = 0;

    const judge = async (
      why: string,
      own: number,
      sinceMs: number,
      isTold: boolean,
    ): Promise<void> => {
      const atMs = await starts().lastOrderMs();
      if (own !== turn) return;
      const hasTime = ready.startTimeoutMs === 0 || timers.nowMs() - atMs < ready.startTimeoutMs;
      if (atMs <= sinceMs || !hasTime) return report(false, why, false);
      if (!isTold) report(false, `systemd was told to stop or start it: ${why}`, true);
      timers.after(againMs, () => own === turn && void judge(why, own, sinceMs, true));
    };

    const running = gate(ready, config, (up, why, isAlive) => {
      turn += 1;
      if (up) wellMs = timers.nowMs();
      if (up || isAlive === true || !starts().hasUnits) return report(up, why, isAlive);
      // A restart between two checks changes no state. It excuses nothing once a check has succeeded.
      const successMs = running.lastSuccessMs?.() ?? wellMs;
      void judge(why, turn, Math.max(wellMs, successMs, timers.nowMs() - noticeMs), false);
    });
    return {
      ...running,
      stop() {
        turn += 1;
        running.stop();
      },
    };
  };
}

/** `overdue`: the application may not have answered since the end of maintenance, so that its action is due. */
export interface HealthNews {
  readonly up: boolean;
  readonly why: string;
  readonly overdue: boolean;
  readonly alive?: boolean;
}

/**
 * Returns true if the application of a former agent had answered since its start, and then stopped answering. Until its
 * first answer, the timer of its start limit runs. If there is no limit, it may still be starting.
 */
export function hasGoneSilent(
  { phase, timers }: Pick<MirrorState, 'phase' | 'timers'>,
  ready: Pick<ReadyConfig, 'startTimeoutMs'> | null,
): boolean {
  const isLimited = ready !== null && ready.startTimeoutMs > 0;
  return phase === 'primGate' && isLimited && timers.answer === undefined;
}

export class ReadyWatch {
  readonly #start: Gate;
  readonly #hear: (news: HealthNews) => void;
  #watcher: RunningGate | null = null;
  #config: ModuleConfig | null = null;
  #maintenance = false;
  #answered = false;
  /** The application has answered and then stopped answering, which has led to nothing so far. */
  #isSilent = false;
  /** Its last answer was that it is alive but not ready. */
  #isAlive = false;

  constructor(start: Gate, hear: (news: HealthNews) => void) {
    this.#start = start;
    this.#hear = hear;
  }

  get isOn(): boolean {
    return this.#config !== null;
  }

  /** True if the gate has missed a success, even if it has not failed often enough to close. */
  get isOverdue(): boolean {
    const ready = this.#config?.ready;
    const successMs = this.#watcher?.lastSuccessMs?.() ?? -Infinity;
    if (!ready || successMs === -Infinity) return false;
    const dueMs = successMs + ready.intervalMs + Math.max(overdueMs, ready.timeoutMs + againMs);
    return systemTimers.nowMs() > dueMs;
  }

  /** Returns the configuration as it is in force: without the action of `<ready>` during maintenance. */
  inForce(config: ModuleConfig): ModuleConfig {
    if (!this.#maintenance || config.ready === null) return config;
    return { ...config, ready: { ...config.ready, action: 'noaction' } };
  }

  /** Starts the gate for a running application, or ends it if `config` is null. */
  watch(config: ModuleConfig | null): void {
    this.#answered = false;
    this.#isSilent = false;
    if (config === null) this.#isAlive = false;
    this.#run(config);
  }

  /** Applies another configuration. The application is the same, so a silence that has led to nothing still counts. */
  reconfigure(config: ModuleConfig): void {
    if (this.#config !== null) this.#run(config);
  }

  /** Takes over an application that did not answer when the previous agent ended. */
  assumeSilent(): void {
    this.#isSilent = true;
  }

  /** At the end of maintenance, the application has to fail as often as at any other time before it is restarted. */
  maintain(on: boolean): void {
    const hasEnded = this.#maintenance && !on;
    this.#maintenance = on;
    if (hasEnded) this.#run(this.#config);
  }

  #run(config: ModuleConfig | null): void {
    this.#watcher?.stop();
    this.#watcher = null;
    this.#config = config;
    if (config === null || config.ready === null) return;
    this.#watcher = this.#start(config.ready, config, (up, why, isAlive = false) => {
      const wasAlive = this.#isAlive;
      this.#isAlive = isAlive;
      if (isAlive) return this.#hear({ up, why, overdue: false, alive: true });
      this.#isSilent = !up && (this.#isSilent || this.#answered);
      this.#answered = up;
      const overdue = this.#isSilent && !this.#maintenance;
      this.#hear({ up, why, overdue, ...(wasAlive && { alive: false }) });
    });
  }
}
