/**
 * Does work in a process of its own that would stop everything else in the agent: it takes long, needs much memory, or
 * waits for a disk that may not respond. Such a disk would hold one of the four threads with which Node.js accesses all
 * files, and the scripts of a module need them, too.
 */
import { join } from 'node:path';
import { type ErrorCode, HoldfastError } from '../errors.ts';
import { start } from './spawn.ts';
import { packageRoot } from './version.ts';
import { whileWorking } from './work-limit.ts';

/** The tasks in subprocess-main.ts. */
export type TaskName =
  | 'additions'
  | 'backupContents'
  | 'backupPlace'
  | 'bundle'
  | 'certificate'
  | 'doctor'
  | 'directories'
  | 'discovery'
  | 'survey'
  | 'inspection'
  | 'keys'
  | 'links'
  | 'quarantine'
  | 'reader'
  | 'rename'
  | 'restore'
  | 'restoreStep'
  | 'scripts'
  | 'sync'
  | 'trace'
  | 'observation'
  | 'use';
export type Task = (input: never) => Promise<unknown>;

export interface Answer {
  readonly result?: unknown;
  readonly error: {
    /** Null if the error is not a HoldfastError. */
    readonly code: ErrorCode | null;
    readonly message: string;
    readonly hint: string;
  } | null;
}

/** Processes that wait for a disk which does not respond. Not even SIGKILL ends them before it does. */
const stuck = new Set<ReturnType<typeof start>>();
const stuckMax = 4;

/**
 * Carries out a task, whose type is `Of`. Rejects with its error, or with an Error that tells why there is no answer.
 * The signal kills the process.
 */
export async function inSubprocess<Of extends Task>(
  name: TaskName,
  input: Parameters<Of>[0],
  limitMs: number,
  signal?: AbortSignal,
): Promise<Awaited<ReturnType<Of>>> {
  if (stuck.size >= stuckMax) throw new Error('a disk does not respond to earlier questions');
  const program = join(packageRoot, 'dist/programs/aside-child.js');
  const child = start(process.execPath, [program], {
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    // No task makes a TLS connection, and reading these certificates would multiply the time that Node.js needs to start.
    env: { ...process.env, NODE_EXTRA_CA_CERTS: undefined },
    killSignal: 'SIGKILL',
    signal,
  });
  const answer = new Promise<Answer>((resolve, reject) => {
    const lose = (why: string): void => reject(new Error(why));
    // This listener stays, because a later error must not end the agent.
    child.on('error', (error) => lose(error.message));
    child.once('message', (message) => resolve(message as Answer));
    // This comes after the last message.
    child.once('disconnect', () => lose('the process ended early'));
    // Without a process, an error follows.
    if (child.connected) child.send({ name, input }, (error) => error && lose(error.message));
  });
  try {
    const { result, error } = await whileWorking(child.pid ?? null, limitMs, answer, (ms) => {
      stuck.add(child);
      child.once('exit', () => stuck.delete(child));
      throw new Error(`no answer within ${ms / 1000} s`);
    });
    if (error !== null) throw errorOf(error);
    return result as Awaited<ReturnType<Of>>;
  } finally {
    child.kill('SIGKILL');
  }
}

function errorOf({ code, message, hint }: NonNullable<Answer['error']>): Error {
  return code === null
    ? new Error(message)
    : Object.assign(new HoldfastError(code), { message, hint });
}
