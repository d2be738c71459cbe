/** Starts the programs of Holdfast that talk to strangers: without root, and without the agent's priority. */
import type { ChildProcess, StdioOptions } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { setPriority } from 'node:os';
import { systemBundle } from './outbound.ts';
import { start } from './spawn.ts';
import type { Account } from './accounts.ts';

/** Without these limits, Node.js collects garbage so rarely that the process takes twice the memory. */
export const memoryFlags = ['--max-old-space-size=48', '--max-semi-space-size=1'] as const;
/**
 * Logins and alerts are needed most on an overloaded server, where a lower priority than that of the applications
 * would starve them. A higher one would let strangers slow the applications down.
 */
const niceness = 0;
/** When memory is short, the kernel ends this process before applications. */
const oomScore = '800';

export function startUnprivileged(
  program: string,
  env: Readonly<Record<string, string>>,
  account: Account,
  stdio: StdioOptions,
): ChildProcess {
  // No setuid program can give the process its rights back.
  const words = ['--no-new-privs', '--', process.execPath, ...memoryFlags, program];
  // Node.js also takes the process out of all supplementary groups.
  const child = start('setpriv', words, {
    cwd: '/',
    env: { ...systemAuthorities(), ...env },
    stdio,
    ...(process.getuid?.() === 0 ? account : {}),
  });
  if (child.pid !== undefined) yieldToOthers(child.pid);
  return child;
}

/** Returns the setting with which Node.js also trusts the authorities of this server. */
function systemAuthorities(): Readonly<Record<string, string>> {
  const file = systemBundle();
  return file === null ? {} : { NODE_EXTRA_CA_CERTS: file };
}

function yieldToOthers(pid: number): void {
  try {
    writeFileSync(`/proc/${pid}/oom_score_adj`, oomScore);
    setPriority(pid, niceness);
  } catch {
    // The process has ended already, or this system does not allow it. Neither must stop the agent.
  }
}
