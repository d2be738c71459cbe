/** Runs the program of a receiver for as long as a test lasts. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '../../module/helpers.ts';

/** A TestContext, or anything else that calls these functions in their order when the test is over. */
export interface Cleanup {
  after(end: () => unknown): void;
}

export interface Place {
  /** The IPv4 address on which the receiver listens. */
  readonly addr: string;
  /** A command that replaces itself with the receiver, such as `nsenter --net=…`; empty for this namespace. */
  readonly enter: readonly string[];
}

export const loopback: Place = { addr: '127.0.0.1', enter: [] };

export interface Running {
  readonly pid: number;
  /** What the program has written to stdout and stderr so far. */
  output(): string;
  /** Waits until `isReady` returns true, and fails with the output if the program ends before that. */
  ready(isReady: () => boolean): Promise<void>;
  stop(): Promise<void>;
}

const makeFolder = (): string => {
  const folder = mkdtempSync(join(tmpdir(), 'hf-alerts-'));
  chmodSync(folder, 0o755);
  return folder;
};
const remove = (folder: string): void =>
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });

/** Returns an empty folder that every user may read. */
export function scratch(t: Cleanup): string {
  const folder = makeFolder();
  t.after(() => remove(folder));
  return folder;
}

/** Starts the command that `prepare` returns. It gets a folder, which is removed once the program has ended. */
export function launch(
  t: Cleanup,
  prepare: (folder: string) => readonly string[],
): Running & { readonly folder: string } {
  const folder = makeFolder();
  const [file = '', ...args] = prepare(folder);
  const child = spawn(file, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => (output += text));
  }
  let hasEnded = false;
  const ended = once(child, 'exit')
    .catch((error: unknown) => (output += String(error)))
    .then(() => (hasEnded = true));
  const stop = async (): Promise<void> => {
    child.kill('SIGTERM');
    await ended;
    remove(folder);
  };
  t.after(stop);
  const ready = async (isReady: () => boolean): Promise<void> => {
    await eventually(() => hasEnded || isReady(), `${file} is ready`);
    if (hasEnded) throw new Error(`${file} has ended: ${output}`);
  };
  return { pid: child.pid ?? 0, folder, output: () => output, ready, stop };
}
