import type { ChildProcess } from 'node:child_process';
import { createInterface } from 'node:readline';
import { builtFile } from '../native/load.ts';
import { start } from '../system/spawn.ts';

/**
 * Starts holdfast-probe, which does not keep the agent alive.
 * @param on.gone called with the reason when it has ended or could not be started
 */
export function startProbe(
  args: readonly string[],
  on: { readonly line: (text: string) => void; readonly gone: (why: string) => void },
  detached = false,
): ChildProcess {
  const child = start(builtFile('holdfast-probe'), args, {
    cwd: '/',
    detached,
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  child.once('error', (error) => on.gone(error.message));
  child.once('exit', (code, signal) => on.gone(`holdfast-probe ended: ${signal ?? code}`));
  child.stdin?.on('error', () => undefined);
  if (child.stdout !== null) createInterface(child.stdout).on('line', on.line);
  child.unref();
  for (const stream of [child.stdin, child.stdout]) {
    if (stream !== null && 'unref' in stream && typeof stream.unref === 'function') stream.unref();
  }
  return child;
}
