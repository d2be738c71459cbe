/** Starts programs through process.node, which does not copy this process for it (native/process/spawn.h). */
import { constants } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { loadAddon } from './load.ts';

interface ProcessAddon {
  spawn(
    file: string,
    args: readonly string[],
    env: readonly string[],
    cwd: string,
    output: number,
    onEnd: (exit: number, signal: number) => void,
  ): number;
}

export interface SessionOptions {
  readonly args: readonly string[];
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
  /** An open file for stdout and stderr, or null to discard them. */
  readonly output: number | null;
}

/** The exit status of a program, or the signal that ended it. */
export interface SessionEnd {
  readonly exit: number | null;
  readonly signal: NodeJS.Signals | null;
}

export type Session =
  | { readonly pid: number; readonly ended: Promise<SessionEnd> }
  /** The program did not start. `errno` is a name such as ENOENT. */
  | { readonly pid: null; readonly errno: string };

let addon: ProcessAddon | null = null;

/**
 * Loads the addon, if that has not happened yet. The agent does this when it starts, because the file may be gone or
 * replaced by the time of its first script. Throws HF-NATIVE-001.
 */
export function loadProcessAddon(): ProcessAddon {
  addon ??= loadAddon('process') as ProcessAddon;
  return addon;
}

/** Starts a program as the leader of a new session. Node keeps running until the program has ended. */
export function startSession(file: string, { args, cwd, env, output }: SessionOptions): Session {
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
  let pid = 0;
  const loaded = loadProcessAddon();
  const ended = new Promise<SessionEnd>((resolve) => {
    pid = loaded.spawn(file, args, variables, cwd, output ?? -1, (exit, signal) =>
      resolve({ exit: exit < 0 ? null : exit, signal: nameOf(signal) }),
    );
  });
  return pid > 0 ? { pid, ended } : { pid: null, errno: getSystemErrorName(pid) };
}

/** Returns null for no signal, and for real-time signals, which have no names. */
function nameOf(signal: number): NodeJS.Signals | null {
  const found = Object.entries(constants.signals).find(([, number]) => number === signal);
  return found === undefined ? null : (found[0] as NodeJS.Signals);
}
