/** The checks of `<errd>`: whether the processes and services of the application are running. */
import { setTimeout as delay } from 'node:timers/promises';
import type { ProcConfig } from '../config/model.ts';
import type { Checker, CheckerDeps, CheckReport } from './checker.ts';
import { type Poll, startPolling } from './poll.ts';
import { judgeProcesses } from './processes.ts';
import { startUnit } from './units.ts';

/** If listing the processes takes longer than this, nothing follows. */
const timeoutMs = 10_000;
/** A process that ended may be replaced within this time, as by its own update, without being missed. */
const graceMs = 1000;
const graceStepMs = 100;
/** So many processes are watched, or as many as there must be. */
const watchedMax = 64;

/** Returns the name of the resource that a `<proc>` sets. */
export function procResource(config: Pick<ProcConfig, 'name'>): string {
  return `proc.${config.name}`;
}

/** Starts the checker of one `<proc>` in `<errd>`, delayed by `startAfter` poll intervals. */
export function startProc(config: ProcConfig, pollMs: number, deps: CheckerDeps): Checker {
  const resource = procResource(config);
  let running: Pick<Checker, 'stop'> | null = null;
  const cancel = deps.timers.after(config.startAfter * pollMs, () => {
    running = config.service
      ? startUnit({ resource, unit: config.name, failures: 1 }, deps)
      : startProcesses(config, pollMs, deps);
  });
  const stop = async (): Promise<void> => {
    cancel();
    await running?.stop();
  };
  return { resource, set: () => false, stop };
}

function startProcesses(config: ProcConfig, pollMs: number, deps: CheckerDeps): Poll {
  const resource = procResource(config);
  const { processes, timers } = deps;
  const watched = new Map<string, () => void>();
  let state: CheckReport['state'] = 'init';
  let endMs: number | null = null;
  let wasUnsure = false;

  const look = async (maxAgeMs?: number): Promise<string | null | undefined> => {
    const found = await processes.find(config, maxAgeMs);
    const ids = found.processes.slice(0, Math.max(watchedMax, config.atLeast)).map(({ id }) => id);
    for (const id of ids) {
      if (watched.has(id)) continue;
      const unwatch = processes.onEnd(id, () => {
        watched.delete(id);
        endMs = timers.nowMs();
        // Some servers replace their processes all the time. As long as enough are left, nothing follows.
        if (watched.size < config.atLeast) poll.poke();
      });
      watched.set(id, unwatch);
    }
    const why = judgeProcesses(config, found);
    const text = `the command lines of hanging processes cannot be read: ${found.unread}`;
    // On a busy server, a single answer may be late although nothing hangs.
    deps.warn(resource, why === undefined && wasUnsure ? text : null);
    wasUnsure = why === undefined;
    return why;
  };

  const probe = async (signal: AbortSignal): Promise<string | null | undefined> => {
    const begunMs = timers.nowMs();
    // A list from before the end of a process may still contain it.
    const maxAgeMs = endMs === null ? undefined : begunMs - endMs;
    endMs = null;
    let why = await look(maxAgeMs);
    while (typeof why === 'string' && state === 'up' && timers.nowMs() - begunMs < graceMs) {
      await delay(graceStepMs, null, { ref: false });
      if (signal.aborted) break;
      why = await look(graceStepMs / 2);
    }
    if (typeof why !== 'string' || config.when === 'pre') return why;
    // Processes are missing while an administrator restarts their unit.
    const orderMs = (await deps.starts?.lastOrderMs()) ?? -Infinity;
    return orderMs > begunMs ? undefined : why;
  };

  const poll = startPolling({
    intervalMs: pollMs,
    timeoutMs,
    failures: 1,
    onTimeout: 'nothing',
    timers,
    probe,
    onState: (next, reason) => {
      state = next;
      deps.report({ resource, state: next, reason: next === 'up' ? 'is there' : reason });
    },
    onWarn: (reason) => {
      // The next look says by itself whether the alert goes on.
      if (reason !== null) deps.warn(resource, `the processes cannot be listed: ${reason}`);
    },
  });
  return {
    ...poll,
    stop() {
      for (const unwatch of watched.values()) unwatch();
      return poll.stop();
    },
  };
}
