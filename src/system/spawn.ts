/**
 * Starts programs. Node reports some failures in an event and throws others, such as ENOMEM when memory is short. An
 * exception in the wrong place would end the agent, so nothing here throws.
 */
import {
  ChildProcess,
  execFile,
  type ExecFileException,
  type ExecFileOptions,
  spawn,
  type SpawnOptions,
} from 'node:child_process';

/** Like `spawn`, but every failure is an `error` event. The streams are null if they could not be made. */
export function start(file: string, args: readonly string[], options: SpawnOptions): ChildProcess {
  const child = spawnOrFail(file, args, options);
  // Without a free descriptor, Node leaves them undefined.
  child.stdin ??= null;
  child.stdout ??= null;
  child.stderr ??= null;
  return child;
}

function spawnOrFail(file: string, args: readonly string[], options: SpawnOptions): ChildProcess {
  try {
    return spawn(file, args, options);
  } catch (error) {
    const none = new ChildProcess();
    none.kill = () => false;
    process.nextTick(() => none.emit('error', error));
    return none;
  }
}

export interface Executed {
  /** Null if the program exited with 0. */
  readonly error: ExecFileException | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a program to its end, like `execFile`. Never rejects. */
export function execute(
  file: string,
  args: readonly string[],
  options: ExecFileOptions = {},
): Promise<Executed> {
  return new Promise((resolve) => {
    try {
      execFile(file, args, { ...options, encoding: 'utf8' }, (error, stdout, stderr) =>
        resolve({ error, stdout, stderr }),
      );
    } catch (error) {
      resolve({ error: error as ExecFileException, stdout: '', stderr: '' });
    }
  });
}
