import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process';
import { accessSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { HoldfastError } from '../errors.ts';
import { packageRoot } from '../system/version.ts';
import { startTicks } from '../module/process.ts';

/** Identifies a process by its pid and start time ("PID:START"), because the kernel reuses pids. */
export type ProcessId = string;

/** Returns the path of lab_tool. Throws HF-LAB-001 if it has not been built. */
export function toolPath(): string {
  const path = join(packageRoot, 'build/Release/lab_tool');
  try {
    accessSync(path);
  } catch {
    throw new HoldfastError('HF-LAB-001', { path });
  }
  return path;
}

export interface Output {
  /** The exit code, or 128 + the number of the signal that ended the command. */
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** The maximum output that is kept per stream of a command. The rest is discarded. */
const outputMax = 16 * 1024 * 1024;

/** How long the remaining output of a command is read after it has ended. */
const drainMs = 250;

/**
 * Collects the output of a child process until it ends. Kills it after timeoutMs; its exit code is
 * then 137.
 */
export function collect(
  child: ChildProcess,
  input: string | null,
  timeoutMs: number,
): Promise<Output> {
  return new Promise((resolve, reject) => {
    let stdout = '';
    let stderr = '';
    const timer = setTimeout(() => child.kill('SIGKILL'), timeoutMs);
    child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      if (stdout.length < outputMax) stdout += text;
    });
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      if (stderr.length < outputMax) stderr += text;
    });
    // A command that ends without reading its input closes the pipe. Its exit code is reported in
    // any case.
    child.stdin?.on('error', () => undefined);
    child.stdin?.end(input ?? '');
    child.once('error', (error) => {
      clearTimeout(timer);
      reject(error);
    });
    const end = (code: number | null) => {
      clearTimeout(timer);
      resolve({ code: code ?? 137, stdout, stderr });
    };
    child.once('close', end);
    // A process that the command left behind may keep its output open forever. When the command
    // exits, everything that it wrote is already in the pipe. After a stall, timers run before pipes are read.
    child.once('exit', (code) => setTimeout(() => setImmediate(end, code), drainMs).unref());
  });
}

/** How long one step of setting up the lab may take on a busy machine. */
const stepMs = 30_000;

/** Runs lab_tool and returns its output. Throws HF-LAB-006, which names the step, if it fails. */
export async function runTool(
  step: string,
  args: readonly string[],
  input: string | null = null,
): Promise<string> {
  const output = await collect(spawn(toolPath(), args, { stdio: 'pipe' }), input, stepMs);
  if (output.code !== 0) {
    const reason = output.stderr.trim() || `exit code ${output.code}`;
    throw new HoldfastError('HF-LAB-006', { step, reason });
  }
  return output.stdout;
}

/** Runs a command in the network namespace of a process. */
export function inNet(
  step: string,
  process: ProcessId,
  argv: readonly string[],
  input: string | null = null,
): Promise<string> {
  return runTool(step, ['net', process, ...argv], input);
}

export const startTime = startTicks;

export function processId(pid: number): ProcessId | null {
  const start = startTime(pid);
  return start === null ? null : `${pid}:${start}`;
}

export function pidOf(process: ProcessId): number {
  return Number(process.slice(0, process.indexOf(':')));
}

export function isAlive(process: ProcessId): boolean {
  return processId(pidOf(process)) === process;
}

/** Sends a signal to exactly this process. Returns false if it has ended. */
export function signal(target: ProcessId, name: NodeJS.Signals): boolean {
  if (!isAlive(target)) return false;
  try {
    process.kill(pidOf(target), name);
    return true;
  } catch {
    return false;
  }
}

/** Waits until a condition is true, checking it every 3 ms. Returns false after timeoutMs. */
export async function until(condition: () => boolean, timeoutMs: number): Promise<boolean> {
  const end = performance.now() + timeoutMs;
  while (!condition()) {
    if (performance.now() > end) return false;
    await new Promise((resolve) => setTimeout(resolve, 3));
  }
  return true;
}

export interface SpawnOptions {
  /** If true, the command outlives this process, and ends with its host. */
  readonly detach?: boolean;
  /** The file to which stdout and stderr are appended. */
  readonly out?: string;
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly stdio?: 'pipe' | 'ignore' | 'inherit';
}

/** A command that was started in the namespaces of a host. `pid` is the one seen from outside. */
export interface Spawned {
  readonly child: ChildProcess;
  readonly pid: Promise<number>;
}

/**
 * Starts a command in all namespaces of a host. `child` is the local wrapper process that
 * represents it.
 */
export function spawnIn(
  host: ProcessId,
  argv: readonly string[],
  options: SpawnOptions = {},
): Spawned {
  const args = ['exec', host, 'pid_fd=3', `detach=${options.detach ? 1 : 0}`];
  if (options.out !== undefined) args.push(`out=${options.out}`);
  args.push(`cwd=${options.cwd ?? '/'}`, '--', ...argv);
  const std = options.stdio ?? 'pipe';
  const stdio: StdioOptions = [std, std, std, 'pipe'];
  // Makes `holdfast` available on every host.
  const path = `${join(packageRoot, 'bin')}:${process.env['PATH'] ?? ''}`;
  const env = { ...process.env, PATH: path, ...options.env };
  const child = spawn(toolPath(), args, { stdio, env });
  const pid = firstLine(child.stdio[3] as Readable).then(Number);
  return { child, pid };
}

/** Returns the first line of a stream, or '' if it ends before. The rest is discarded. */
export function firstLine(stream: Readable | null): Promise<string> {
  if (stream === null) return Promise.resolve('');
  return new Promise((resolve) => {
    const lines = createInterface({ input: stream });
    lines.once('line', resolve);
    lines.once('close', () => resolve(''));
  });
}

/** Collects the text of a stream up to a limit. The returned function gives the text so far. */
export function textOf(stream: Readable | null): () => string {
  let text = '';
  stream?.setEncoding('utf8').on('data', (more: string) => {
    if (text.length < outputMax) text += more;
  });
  return () => text.trim();
}
