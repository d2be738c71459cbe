import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { UserConfig } from '../config/model.ts';
import { HoldfastError } from '../errors.ts';
import type { Paths } from '../system/paths.ts';
import { type ScriptModule, type ScriptState, scriptEnvironment } from './environment.ts';
import { type ModuleDirs, moduleDirs } from './name.ts';
import {
  endGroup,
  forgetProcess,
  type GroupEnd,
  groupLives,
  notedProcess,
  noteProcess,
  type ProcessNote,
  spawnGroup,
  startTicks,
} from './process.ts';
import { beginRun, endRun, type RunEnd } from './runs.ts';
import { boundFile, openUserlog, type Userlog } from './userlog.ts';

export const scriptNames = [
  'prestart',
  'poststop',
  'start_both',
  'stop_both',
  'start_prim',
  'stop_prim',
  'start_second',
  'stop_second',
  'start_sec',
  'stop_sec',
  'transition',
  'move_clients',
] as const;
export type ScriptName = (typeof scriptNames)[number];

export type ScriptAction =
  'start' | 'stop' | 'stopstart' | 'stopwait' | 'restart' | 'swap' | 'failover';

export interface ScriptRun {
  readonly paths: Paths;
  readonly module: ScriptModule;
  readonly script: ScriptName;
  /** The first arguments of the script, as in SafeKit. */
  readonly current: ScriptState;
  readonly next: ScriptState;
  readonly action: ScriptAction;
  /**
   * True for the second run of a stop script, whose first argument is `force`, before the states.
   */
  readonly force: boolean;
  /** If the script has not ended by then, its whole process group is ended. */
  readonly timeoutMs: number;
  readonly log: Pick<UserConfig, 'logging' | 'userlogKib'>;
  readonly signal?: AbortSignal;
  /** True for a light module, which may use the scripts of a mirror; see `scriptFor`. */
  readonly isLight?: boolean;
  /** True if the script runs beside the others, which do not wait for it; see `settleBeside`. */
  readonly beside?: boolean;
  /** Further variables of the product, which only some modules or scripts have. */
  readonly variables?: Readonly<Record<string, string>>;
  /** Time between SIGTERM and SIGKILL; 5 s by default. */
  readonly graceMs?: number;
}

export interface ScriptResult {
  /** The script that ran, which may be a substitute for the requested one (scriptFor). */
  readonly script: ScriptName;
  /** The exit status; 0 if the module has no such script, or null if a signal ended it. */
  readonly exit: number | null;
  /** The signal that ended the script, otherwise null. */
  readonly signal: NodeJS.Signals | null;
  /**
   * True if the module has no such script. That is not a failure, since all scripts are optional.
   */
  readonly missing: boolean;
  readonly timedOut: boolean;
  readonly cancelled: boolean;
  /** Why the script could not be started (not executable, no interpreter), otherwise null. */
  readonly refused: HoldfastError | null;
  readonly durationMs: number;
  /** Path of the user log, or null if there is none. */
  readonly log: string | null;
}

/** Time between SIGTERM and SIGKILL for a script that exceeded its time limit or was cancelled. */
const defaultGraceMs = 5000;
/** How often the log of a running script is cut to its maximum size. */
const boundEveryMs = 1000;

/** Returns true if the script exited with 0 or does not exist. */
export function succeeded(result: ScriptResult): boolean {
  return result.exit === 0 && !result.timedOut && !result.cancelled && result.refused === null;
}

/** Returns why a script failed, as part of a sentence. */
export function failure(result: ScriptResult): string {
  if (result.refused !== null) return result.refused.message;
  if (result.timedOut) return 'it exceeded its time limit and was stopped';
  if (result.cancelled) return 'it was interrupted';
  return result.exit === null ? `signal ${result.signal ?? '?'}` : `exit status ${result.exit}`;
}

type Scripts = Pick<ModuleDirs, 'bin'>;

export const has = ({ bin }: Scripts, script: ScriptName): boolean => existsSync(join(bin, script));

/**
 * Returns the script that the module has for a purpose. A light module can thus become a mirror
 * with the scripts that it has, and a mirror a light module. A farm never uses those of a mirror,
 * which expect to run on one server only.
 */
export function scriptFor(dirs: Scripts, script: ScriptName, isLight = false): ScriptName {
  const hasPrim = (): boolean => has(dirs, 'start_prim') || has(dirs, 'stop_prim');
  if (script === 'start_prim') return hasPrim() ? script : 'start_both';
  if (script === 'stop_prim') return hasPrim() ? script : 'stop_both';
  if (!isLight || (script !== 'start_both' && script !== 'stop_both')) return script;
  if (has(dirs, 'start_both') || has(dirs, 'stop_both') || !hasPrim()) return script;
  return script === 'start_both' ? 'start_prim' : 'stop_prim';
}

/**
 * Returns whether a mirror with the scripts of a light module is about to start. Its application must
 * not be running then, because it would write past the replication, but the system may have started
 * it. A light module, which becomes UP, leaves it running.
 */
function mustEndFirst(dirs: ModuleDirs, { script, next }: ScriptRun): boolean {
  if (script !== 'prestart' || next === 'UP' || has(dirs, 'prestart')) return false;
  return has(dirs, 'stop_both') && scriptFor(dirs, 'stop_prim') === 'stop_both';
}

/**
 * Runs one script of a module and waits for its end. Never rejects because of what the script does;
 * see ScriptResult. The script runs in its own session and writes directly to its user log. Daemons
 * that it starts keep running, whether or not they left its process group. Only if the script exceeds
 * its time limit or is cancelled is its group ended; processes that left the group still stay.
 *
 * The caller must run the scripts of a module one at a time. After a restart of the agent it must
 * first wait, with `settleScript`, for a script that the previous agent started.
 */
export async function runScript(order: ScriptRun): Promise<ScriptResult> {
  const begun = performance.now();
  const dirs = moduleDirs(order.paths, order.module.name);
  if (mustEndFirst(dirs, order)) {
    await runScript({ ...order, script: 'stop_both' });
    return runScript({ ...order, script: 'stop_both', force: true });
  }
  const script = scriptFor(dirs, order.script, order.isLight);
  const run = { ...order, script };
  const file = join(dirs.bin, script);
  const no = { missing: false, timedOut: false, cancelled: false };
  const base = { ...no, script, signal: null, refused: null };
  const ended = (): number => Math.round(performance.now() - begun);
  if (!has(dirs, script)) {
    return { ...base, exit: 0, missing: true, durationMs: ended(), log: null };
  }
  if (run.signal?.aborted === true) {
    return { ...base, exit: null, cancelled: true, durationMs: ended(), log: null };
  }
  if (!existsSync(dirs.userVar)) {
    await mkdir(dirs.userVar, { recursive: true, mode: 0o755 }).catch(() => undefined);
  }
  const log =
    run.log.logging === 'none' ? null : await openUserlog(dirs.log, run.script, new Date());
  try {
    const { id, ...outcome } = await execute(run, file, dirs, log);
    const result = { ...base, ...outcome, durationMs: ended(), log: log?.path ?? null };
    const noted = endRun(dirs, id, runEnd(result, run.timeoutMs));
    // While the service moves, clients are waiting.
    if (run.action !== 'failover' && run.action !== 'swap') await noted;
    return result;
  } finally {
    log?.close();
  }
}

/** Describes how a run has ended, for the list of runs. */
function runEnd(result: ScriptResult, timeoutMs: number): RunEnd {
  const { exit, signal, durationMs: ms } = result;
  const early = result.timedOut
    ? `time limit of ${timeoutMs / 1000} s`
    : result.cancelled || result.refused !== null || signal !== null
      ? failure(result)
      : '';
  return { ms, code: exit, note: early };
}

/**
 * Returns how long a run of a module's script may take, in ms. `force` stands for the second run of
 * a stop script.
 */
export function scriptTimeoutMs(user: UserConfig | null, force: boolean): number {
  return (force ? user?.forceStopTimeoutMs : user?.stopTimeoutMs) ?? 300_000;
}

type Outcome = Pick<ScriptResult, 'exit'> &
  Partial<ScriptResult> & {
    /** In the list of runs, as soon as it is there. */
    readonly id: Promise<number | null>;
  };

async function execute(
  run: ScriptRun,
  file: string,
  dirs: ModuleDirs,
  log: Userlog | null,
): Promise<Outcome> {
  const args = [run.current, run.next, run.action];
  const { pid, ended } = spawnGroup(file, {
    args: run.force ? ['force', ...args] : args,
    cwd: dirs.bin,
    env: {
      ...scriptEnvironment(run.paths, run.module, run.current),
      HOLDFAST_ACTION: run.action,
      ...run.variables,
    },
    output: log?.fd ?? null,
  });
  const { script, force } = run;
  const id = beginRun(dirs, { script, force, log: log?.path ?? null, pid });
  if (pid === null) {
    const reason = (await ended).error ?? 'no reason given';
    const values = { script: run.script, name: run.module.name, reason };
    return { id, exit: null, refused: new HoldfastError('HF-MODULE-030', values) };
  }
  const note = run.beside === true ? dirs.beside(script) : dirs.running;
  noteProcess(note, script, pid);

  // A `sync` that waits for the other server cannot be killed. It ends with the replication engine,
  // which is closed after this script.
  let leave: (end: GroupEnd) => void = () => {};
  const left = new Promise<GroupEnd>((resolve) => {
    leave = resolve;
  });
  let cause: 'timedOut' | 'cancelled' | null = null;
  let killing: Promise<unknown> = Promise.resolve();
  const end = (why: 'timedOut' | 'cancelled'): void => {
    if (cause !== null) return;
    cause = why;
    killing = endGroup(pid, run.graceMs ?? defaultGraceMs)
      .catch(() => false)
      .then((isGone) => isGone || leave({ exit: null, signal: null, error: null }));
  };
  const onAbort = (): void => end('cancelled');
  const timer = setTimeout(() => end('timedOut'), run.timeoutMs);
  const maxBytes = run.log.userlogKib * 1024;
  const bound = setInterval(() => log !== null && boundQuietly(log.path, maxBytes), boundEveryMs);
  run.signal?.addEventListener('abort', onAbort, { once: true });
  if (run.signal?.aborted === true) onAbort();
  try {
    const { exit, signal } = await Promise.race([ended, left]);
    clearTimeout(timer);
    await killing;
    return cause === null ? { id, exit, signal } : { id, exit, signal, [cause]: true };
  } finally {
    clearTimeout(timer);
    clearInterval(bound);
    run.signal?.removeEventListener('abort', onAbort);
    forgetProcess(note);
    if (log !== null) boundQuietly(log.path, maxBytes);
  }
}

/**
 * If a log cannot be cut now (the disk is full, or the operator removed the log), the next call
 * tries again.
 */
function boundQuietly(path: string, maxBytes: number): void {
  try {
    boundFile(path, maxBytes);
  } catch {
    return;
  }
}

/**
 * Returns the script of this module that a previous agent started and that is still running,
 * otherwise null.
 */
export function leftRunning(paths: Paths, name: string): ProcessNote | null {
  return notedProcess(moduleDirs(paths, name).running);
}

/**
 * Waits for a script that a previous agent started. Its exit status is lost, but the next script
 * must not run at the same time. After `timeoutMs`, or if `signal` aborts, the script's group is
 * ended. Returns the script's name, or null if none was running.
 */
export function settleScript(
  paths: Paths,
  name: string,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<Settled | null> {
  return settle(moduleDirs(paths, name).running, timeoutMs, defaultGraceMs, signal);
}

/** Does the same for a script that runs beside the others. Only its own next run must wait for it. */
export function settleBeside(
  paths: Paths,
  name: string,
  script: ScriptName,
  timeoutMs: number,
  graceMs = defaultGraceMs,
): Promise<Settled | null> {
  return settle(moduleDirs(paths, name).beside(script), timeoutMs, graceMs);
}

interface Settled {
  readonly script: string;
  /** True if it had to be ended. */
  readonly ended: boolean;
}

async function settle(
  note: string,
  timeoutMs: number,
  graceMs: number,
  signal?: AbortSignal,
): Promise<Settled | null> {
  const left = notedProcess(note);
  if (left === null) return null;
  const until = performance.now() + timeoutMs;
  let ended = false;
  while (startTicks(left.pid) === left.ticks) {
    if (performance.now() >= until || signal?.aborted === true) {
      ended = groupLives(left.pid);
      await endGroup(left.pid, graceMs);
      break;
    }
    await delay(50);
  }
  forgetProcess(note);
  return { script: left.what, ended };
}
