/** Runs a program for a channel, within a time limit. */
import { formatDuration } from '../../config/values.ts';
import { start } from '../../system/spawn.ts';
import { codeOf, failure, quote, within } from './attempt.ts';

export interface Account {
  readonly uid: number;
  readonly gid: number;
}

export interface Run {
  readonly path: string;
  readonly args: readonly string[];
  /** The whole environment, apart from PATH and LANG. */
  readonly env: Readonly<Record<string, string>>;
  readonly input: string | null;
  /** Null for the account of this process. */
  readonly account: Account | null;
  readonly limitMs: number;
}

const baseEnv = {
  PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  LANG: 'C.UTF-8',
};
const outputMax = 4096;
/** How long output is awaited after the exit, since a process in the background may keep the pipes open. */
const lingerMs = 200;

const startProblems: Readonly<Record<string, string>> = {
  ENOENT: 'it does not exist, or its first line names no interpreter that does',
  EACCES: 'its user may not execute it',
};

/** Resolves with the last line of the output if the program exits with 0, and rejects with a DeliveryError otherwise. */
export function run({ path, args, env, input, account, limitMs }: Run): Promise<string> {
  const late = failure('HF-CHANNEL-022', { path, limit: formatDuration(limitMs) });
  const work = (over: AbortSignal) =>
    new Promise<string>((resolve, reject) => {
      const child = start(path, args, {
        cwd: '/',
        env: { ...baseEnv, ...env },
        detached: true,
        stdio: [input === null ? 'ignore' : 'pipe', 'pipe', 'pipe'],
        ...(account === null ? {} : { uid: account.uid, gid: account.gid }),
      });
      let output = '';
      for (const stream of [child.stdout, child.stderr]) {
        stream?.setEncoding('utf8').on('error', () => {});
        stream?.on('data', (text: string) => (output = (output + text).slice(-outputMax)));
      }
      // A program that does not read its input says so with its exit status.
      child.stdin?.on('error', () => {}).end(input);
      let linger: NodeJS.Timeout | undefined;
      const finish = (): void => {
        const said = quote(output.trimEnd().split('\n').at(-1) ?? '');
        if (child.exitCode === 0) return resolve(said);
        const end = child.signalCode ?? `exit status ${child.exitCode}`;
        reject(failure('HF-CHANNEL-021', { path, end: said === '' ? end : `${end}: ${said}` }));
      };
      child.on('error', (error) => {
        const reason = startProblems[codeOf(error)] ?? codeOf(error);
        reject(failure('HF-CHANNEL-020', { path, reason }));
      });
      child.once('exit', () => (linger = setTimeout(() => setImmediate(finish), lingerMs)));
      child.once('close', finish);
      over.addEventListener('abort', () => {
        clearTimeout(linger);
        child.removeAllListeners('exit');
        if (child.exitCode === null && child.signalCode === null) killGroup(child.pid);
        for (const stream of [child.stdin, child.stdout, child.stderr]) stream?.destroy();
      });
    });
  return within(limitMs, work, late);
}

function killGroup(pid: number | undefined): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL');
  } catch {
    // The group has ended by itself.
  }
}
