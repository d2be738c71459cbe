/**
 * Watches systemd units. The kernel reports when the last process of a unit ends or the first one starts
 * (`cgroup.events`), and systemd is then asked for the state of the unit.
 */
import { type FSWatcher, watch } from 'node:fs';
import {
  hasEnded,
  isUnderOrder,
  judgeUnit,
  noteRestarts,
  type Restarts,
  restartsAlert,
  stopAllowanceMs,
  type UnitEnd,
  type UnitState,
} from '../core/checks/systemd-unit.ts';
import type { Checker, CheckerDeps, CheckReport } from './checker.ts';
import { startPolling, Unsure } from './poll.ts';
import { groupFile, hostSystemd, type Systemd, whyNoSystemd } from './systemctl.ts';
import { UnitStops } from './unit-stops.ts';
import { messageOf } from '../errors.ts';

/** The state is also queried at this interval, for changes without an event. */
const intervalMs = 30_000;
const timeoutMs = 30_000;
/** While a unit changes its state, it is looked at again after these pauses. */
const firstAgainMs = 100;
const longestAgainMs = 10_000;
const stoppedAgainMs = 1000;
const stoppedText = `it was stopped with systemctl, and is left alone for ${stopAllowanceMs / 1000} s, or while packages are being installed`;

/** What a unit is to its module. */
export interface UnitCare {
  /** It is in SERVICES, so the module may start it, and its workers are watched too. */
  readonly isListed: boolean;
  /** Nobody has asked for this monitor, so a unit that is not meant to keep running is no failure. */
  readonly isImplied: boolean;
  /** After `systemctl stop`, the administrator gets time to start it again. */
  readonly isPatient: boolean;
}

const noCare: UnitCare = { isListed: false, isImplied: false, isPatient: false };

interface UnitCheck {
  readonly resource: string;
  readonly unit: string;
  readonly failures: number;
}

type UnitDeps = Pick<CheckerDeps, 'timers' | 'report' | 'warn' | 'starts' | 'care'>;

/** Calls back when the processes of a control group end, or when it is removed. */
class GroupWatch {
  readonly #systemd: Systemd;
  readonly #onEvent: () => void;
  /** The group and the start of its unit, because each start makes a new group with the same path. */
  #run = '';
  #watcher: FSWatcher | null = null;

  constructor(systemd: Systemd, onEvent: () => void) {
    this.#systemd = systemd;
    this.#onEvent = onEvent;
  }

  /**
   * Returns true if the caller should look once more, because the unit may have ended unseen: the watch has only now
   * begun, or the group of a new start was already gone.
   */
  follow({ group, startedMs }: UnitState): boolean {
    const run = `${group} ${startedMs}`;
    const isNew = run !== this.#run;
    if (!isNew && this.#watcher !== null) return false;
    this.close();
    if (group === '') return false;
    this.#run = run;
    const file = groupFile(this.#systemd, group, 'cgroup.events');
    if (file === null) return isNew;
    try {
      this.#watcher = watch(file, { persistent: false }, (kind) => {
        // The directory of the group is removed with it, and the next one has another inode.
        if (kind === 'rename') this.close();
        this.#onEvent();
      });
      this.#watcher.on('error', () => this.close());
    } catch {
      return isNew; // The group has just been removed, or inotify has no room and only the interval remains.
    }
    return true;
  }

  close(): void {
    this.#watcher?.close();
    this.#watcher = null;
    this.#run = '';
  }
}

/** Starts the checker of a unit. Its resource has the worst state of the unit and its workers. */
export function startUnit(
  what: UnitCheck,
  deps: UnitDeps,
  systemd: Systemd = hostSystemd,
): Checker {
  const { resource } = what;
  const checkers = new Map<string, Pick<Checker, 'stop'>>();
  const reports = new Map<string, CheckReport>();
  const alerts = new Map<string, string>();
  let told: CheckReport | undefined;

  const add = (unit: string): void => {
    if (checkers.has(unit)) return;
    const isWorker = unit !== what.unit;
    const named = (text: string): string => (isWorker ? `${unit}: ${text}` : text);
    const report = (one: CheckReport): void => {
      reports.set(unit, { ...one, reason: named(one.reason) });
      const first = (state: string) => [...reports.values()].find((it) => it.state === state);
      const worst = first('down') ?? first('init') ?? reports.get(what.unit);
      if (worst === undefined || worst === told) return;
      told = worst;
      deps.report(worst);
    };
    const warn = (_: string, text: string | null): void => {
      if (text === null) alerts.delete(unit);
      else alerts.set(unit, named(text));
      deps.warn(resource, [...alerts.values()][0] ?? null);
    };
    checkers.set(
      unit,
      watchUnit({ ...what, unit, isWorker }, { ...deps, report, warn, add }, systemd),
    );
  };

  add(what.unit);
  const stop = async (): Promise<void> => {
    await Promise.all([...checkers.values()].map((one) => one.stop()));
  };
  return { resource, set: () => false, stop };
}

/** Watches one unit, and passes its workers to `add`. */
function watchUnit(
  what: UnitCheck & { readonly isWorker: boolean },
  deps: UnitDeps & { readonly add: (worker: string) => void },
  systemd: Systemd,
): Pick<Checker, 'stop'> {
  const { resource, unit, isWorker } = what;
  const { timers } = deps;
  const care = (): UnitCare => deps.care?.(resource) ?? noCare;
  const stops = new UnitStops(systemd, timers);
  /** One of several databases may have been broken or switched off for long. */
  const isUnused = (): boolean => isWorker && !stops.hasRun;
  let restarts: Restarts | null = null;
  let againMs = firstAgainMs;
  let cancel = (): void => undefined;
  let isTold = false;

  const again = (): void => {
    cancel();
    cancel = timers.after(againMs, () => poll.poke());
    againMs = Math.min(againMs * 2, longestAgainMs);
  };
  const group = new GroupWatch(systemd, () => {
    // Systemd may not know yet what the kernel has just reported.
    againMs = firstAgainMs;
    again();
    poll.poke();
  });

  const cannot = (reason: string): void => {
    const without = whyNoSystemd(systemd);
    if (without === null) deps.warn(resource, `systemd does not tell its state: ${reason}`);
    else if (!isTold) deps.report({ resource, state: 'init', reason: without });
    isTold = without !== null;
  };

  /** Judges a unit that has ended; `why` is the reason if that is a failure. */
  const judgeEnd = async (
    state: UnitState,
    end: UnitEnd | null,
    why: string,
    signal: AbortSignal,
  ): Promise<string | null> => {
    if (care().isPatient && end !== null && stops.isOpen(end)) {
      deps.warn(resource, stoppedText);
      againMs = Math.min(againMs, stoppedAgainMs);
      await stops.expire(state, end, () => !signal.aborted && care().isPatient && care().isListed);
      throw new Unsure(stoppedText);
    }
    deps.warn(resource, restarts && restartsAlert(restarts));
    // A worker that systemd refuses to start again has been removed or masked on purpose.
    if (isWorker && care().isPatient && end?.isOrdered === true) return null;
    if (!care().isImplied || stops.hasRun || state.active === 'failed') return why;
    if (state.isOneshot) return null;
    if (end === null) throw new Unsure(`it has not been started: ${why}`);
    return why;
  };

  const look = async (signal: AbortSignal): Promise<string | null | undefined> => {
    const askedMs = timers.nowMs();
    let state: UnitState;
    let end: UnitEnd | null;
    try {
      [state, end] = await stops.examine(unit, signal);
    } catch (error) {
      if (!signal.aborted) cannot(messageOf(error));
      return undefined;
    }
    if (signal.aborted) return undefined;
    restarts = noteRestarts(restarts, state.restarts, timers.nowMs());
    const isNew = group.follow(state);
    const found = judgeUnit(state, restarts);
    if (found === null) stops.ran(askedMs);
    if (care().isListed) for (const worker of state.workers) deps.add(worker);
    if (found !== null || isNew) again();
    else againMs = firstAgainMs;
    if (isUnused()) return null;
    if (typeof found === 'string' && hasEnded(state)) return judgeEnd(state, end, found, signal);
    deps.warn(resource, restartsAlert(restarts));
    return found;
  };

  const forget = deps.starts?.add(async () => {
    if (isUnused()) return null;
    const [state, end] = await stops.examine(unit, new AbortController().signal);
    const found = judgeUnit(state, noteRestarts(restarts, state.restarts, timers.nowMs()));
    if (found === undefined) return isUnderOrder(state) ? 'ordered' : 'changing';
    if (care().isPatient && stops.isOpen(end)) return 'ordered';
    if (found !== null || state.startedMs === null) return null;
    return { atMs: state.startedMs, isRepeated: state.restarts > 0 };
  });
  const poll = startPolling({
    intervalMs,
    timeoutMs,
    failures: what.failures,
    // Systemd has not answered, which says nothing about the unit.
    onTimeout: 'nothing',
    promptly: true,
    timers,
    probe: look,
    onState: (state, reason) => {
      deps.report({ resource, state, reason: state === 'up' ? 'is running' : reason });
    },
    onWarn: (reason) => {
      // The next answer says by itself whether the alert goes on.
      if (reason !== null) cannot(reason);
    },
  });
  return {
    stop() {
      cancel();
      group.close();
      forget?.();
      return poll.stop();
    },
  };
}
