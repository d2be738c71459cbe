import { readdirSync, readFileSync } from 'node:fs';
import { pidOf, processId, signal, until } from '../../src/lab/tool.ts';

function isRunning(pid: number): boolean {
  try {
    return readdirSync(`/proc/${pid}/task`).some(
      (thread) =>
        !/^State:\t[TZX]/m.test(readFileSync(`/proc/${pid}/task/${thread}/status`, 'utf8')),
    );
  } catch {
    // A thread has ended during the look, or the whole process has.
    return processId(pid) !== null;
  }
}

/**
 * Stops a process, and waits until all its threads stand still. The signal wakes only one of them, and until that one
 * gets a processor, the others go on answering.
 */
export async function freeze(pid: number | undefined): Promise<void> {
  const id = pid === undefined ? null : processId(pid);
  if (id === null || !signal(id, 'SIGSTOP')) return;
  if (!(await until(() => !isRunning(pidOf(id)), 30_000))) throw new Error(`${id} does not stop`);
}
