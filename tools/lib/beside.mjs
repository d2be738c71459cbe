import { spawn } from 'node:child_process';
import { root } from './step.mjs';

// The scheduler treats a session as one task, whatever runs in it (sched(7), autogroup), so the
// nice value of the session is what counts. Where the kernel does not group processes, the nice
// value of each process has the same effect.
const script = `
{ echo "$0" >/proc/self/autogroup; renice -n "$0" -p $$; } >/dev/null 2>&1
exec "$@"`;

/**
 * Runs a command with a nice value; with 19 it only uses processor time that nothing else needs.
 * Resolves with its output and its exit code, or the signal that ended it. The command ends with
 * this process.
 */
export function beside(nice, command, args) {
  return new Promise((done, fail) => {
    const child = spawn('sh', ['-c', script, String(nice), command, ...args], {
      cwd: root,
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const end = () => {
      if (child.pid !== undefined && child.exitCode === null) process.kill(-child.pid, 'SIGTERM');
    };
    const leave = () => process.exit(1);
    process.on('exit', end).on('SIGTERM', leave).on('SIGINT', leave);
    let said = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text) => (said += text));
    }
    child.on('error', fail);
    child.on('close', (code, signal) => {
      process.off('exit', end).off('SIGTERM', leave).off('SIGINT', leave);
      done({ code: signal ?? code, said });
    });
  });
}
