import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Readable } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { startSession } from '../native/process.ts';
import { start } from '../system/spawn.ts';
import { errnoOf } from '../system/durable.ts';
import { whyNotStarted } from './unstartable.ts';

/*
 * A module's programs run as leaders of their own sessions. A signal to the group thus also reaches
 * the processes that they started, while a signal to the agent does not reach them, and they
 * outlive the agent.
 */

/** How often a group that is being ended is checked. The kernel has no event for an empty group. */
const pollMs = 50;

export interface GroupOptions {
  readonly args: readonly string[];
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
  /**
   * An open file for stdout and stderr, or null to discard them. 'pipe' passes both to the caller.
   */
  readonly output: number | 'pipe' | null;
}

/**
 * How a program ended: its exit status, the signal that ended it, or why it could not be started.
 */
export interface GroupEnd {
  readonly exit: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly error: string | null;
}

export interface Group {
  /**
   * The process id, which is also the id of the group, or null if the program could not be started.
   */
  readonly pid: number | null;
  /** Resolves when the program has ended, even if other processes of its group have not. */
  readonly ended: Promise<GroupEnd>;
  /** stdout and stderr if `output` is 'pipe', otherwise empty. */
  readonly output: readonly Readable[];
}

/** Starts a program as the leader of its own session and process group. Never throws. */
export function spawnGroup(file: string, options: GroupOptions): Group {
  const { output } = options;
  if (output === 'pipe') return spawnPiped(file, options);
  const session = startSession(file, { ...options, output });
  const ended =
    session.pid === null
      ? Promise.resolve(notStarted(file, session.errno))
      : session.ended.then((end) => ({ ...end, error: null }));
  return { pid: session.pid, ended, output: [] };
}

function notStarted(file: string, errno: string): GroupEnd {
  return { exit: null, signal: null, error: whyNotStarted(file, errno) };
}

function spawnPiped(file: string, options: GroupOptions): Group {
  const child = start(file, options.args, {
    cwd: options.cwd,
    env: { ...options.env },
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const ended = new Promise<GroupEnd>((resolve) => {
    child.once('error', (error) => resolve(notStarted(file, errnoOf(error))));
    child.once('exit', (exit, signal) => resolve({ exit, signal, error: null }));
  });
  const streams = [child.stdout, child.stderr].filter((stream) => stream !== null);
  return { pid: child.pid ?? null, ended, output: streams };
}

/**
 * Sends a signal to a process group. Returns false if the group has no members left; zombies count
 * as members.
 */
export function signalGroup(pgid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    process.kill(-pgid, signal);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false;
    throw error;
  }
}

/**
 * Returns true while a group has a member that is not a zombie. Asking the kernel is not enough:
 * where process 1 reaps late or never, as in many containers, a group of processes that ended long
 * ago still exists.
 */
export function groupLives(pgid: number): boolean {
  if (!signalGroup(pgid, 0)) return false;
  for (const name of readdirSync('/proc')) {
    if (!/^\d+$/.test(name)) continue;
    const stat = statOf(Number(name));
    if (stat !== null && stat.pgrp === pgid) return true;
  }
  return false;
}

/**
 * Ends a process group with SIGTERM, and after `graceMs` with SIGKILL. Resolves with true when no
 * process of the group is alive. If one is in an uninterruptible sleep, resolves with false 2 s
 * after SIGKILL.
 */
export async function endGroup(pgid: number, graceMs: number): Promise<boolean> {
  for (const [signal, boundMs] of [
    ['SIGTERM', graceMs],
    ['SIGKILL', 2000],
  ] as const) {
    if (!groupLives(pgid) || !signalGroup(pgid, signal)) return true;
    // A stopped process handles SIGTERM only after SIGCONT.
    signalGroup(pgid, 'SIGCONT');
    const until = performance.now() + boundMs;
    while (performance.now() < until) {
      await delay(pollMs);
      if (!groupLives(pgid)) return true;
    }
  }
  return false;
}

/**
 * Returns when a process started, in clock ticks since boot, or null if it is gone or a zombie.
 * Together with the pid this identifies a process unambiguously.
 */
export function startTicks(pid: number): string | null {
  return statOf(pid)?.ticks ?? null;
}

/**
 * Reads fields 3, 5 and 22 of /proc/PID/stat (see proc(5)). Returns null if the process is gone or
 * a zombie.
 */
function statOf(pid: number): { readonly pgrp: number; readonly ticks: string } | null {
  let stat: string;
  try {
    stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  } catch {
    return null;
  }
  // The command name may contain spaces and parentheses. It ends at the last ")".
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const [state, , pgrp] = fields;
  const ticks = fields[19];
  if (state === 'Z' || state === 'X' || ticks === undefined) return null;
  return { pgrp: Number(pgrp), ticks };
}

/** Identifies a process that must be found again after a restart of the agent. */
export interface ProcessNote {
  readonly what: string;
  readonly pid: number;
  /** From `startTicks`; distinguishes the process from a later one with the same pid. */
  readonly ticks: string;
}

/**
 * Records a process in a file below /run. If that fails, the next agent just does not know about
 * the process.
 */
export function noteProcess(path: string, what: string, pid: number): void {
  const ticks = startTicks(pid);
  if (ticks === null) return;
  const note: ProcessNote = { what, pid, ticks };
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeFileSync(path, `${JSON.stringify(note)}\n`, { mode: 0o600 });
  } catch {
    return;
  }
}

export function forgetProcess(path: string): void {
  try {
    rmSync(path, { force: true });
  } catch {
    return;
  }
}

/** Returns the recorded process if it is still running, otherwise null. */
export function notedProcess(path: string): ProcessNote | null {
  let note: Partial<ProcessNote> | null;
  try {
    note = JSON.parse(readFileSync(path, 'utf8')) as typeof note;
  } catch {
    return null;
  }
  const { what, pid, ticks } = note ?? {};
  if (typeof what !== 'string' || typeof pid !== 'number' || typeof ticks !== 'string') return null;
  return startTicks(pid) === ticks ? { what, pid, ticks } : null;
}
