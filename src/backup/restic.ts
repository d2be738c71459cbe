/** Runs restic on a repository, deals with its locks, and turns its failures into errors. */
import type { ChildProcess } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { createInterface } from 'node:readline';
import { HoldfastError, messageOf } from '../errors.ts';
import { startInView, type ViewSource } from '../native/view.ts';
import { execute, start } from '../system/spawn.ts';
import type { Repository } from './repository.ts';

export interface ResticOptions {
  /** Kills restic at once. The call then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  readonly limitMs?: number;
  /** Runs restic on a view. If that ends early, restic is killed, and the call rejects. */
  readonly view?: ViewSource;
  /** A command that prepares something, and then replaces itself with its further arguments. */
  readonly before?: readonly string[];
  /** If true, restic yields the processor and the disks to everything else. */
  readonly isBackground?: boolean;
  /** If true, the command only reads, and therefore goes on if it cannot get a lock. */
  readonly onlyReads?: boolean;
  readonly input?: string;
  /** Receives the lines of standard output, which is then not returned. */
  readonly onLine?: (line: string) => void;
  readonly onErrorLine?: (line: string) => void;
  /** Called for each process. There may be several, one after the other, if there is a lock. */
  readonly onStart?: (child: ChildProcess) => void;
}

/** The limit of a command that moves no data. restic itself would retry for a quarter of an hour. */
export const questionMs = 60_000;
/** A process that waits for a lost network file system may outlive SIGKILL. */
const killMs = 5000;
/** After this time, restic calls a lock stale without looking for its process. */
const staleLockMs = 30 * 60_000;
const keptLines = 100;
const configRetry = /^Stat\(<config.* retrying after/;
const configRetriesMax = 3;
/** restic would look for a minute for a lock that its owner has just removed. */
const lockRetry = /^Load\(<lock.* retrying after/;

/** restic must not outlive its caller, and must be the first to go when memory is short. */
const confined = ['--pdeathsig', 'KILL', 'choom', '-n', '800', '--'];
const yielding = ['nice', '-n', '19', 'ionice', '-t', '-c', '2', '-n', '7'];

/** restic 0.14 has these options, but ignores their variables. */
const optionsOf = ({ env }: Repository): string[] =>
  Object.entries({ RESTIC_CACERT: '--cacert', RESTIC_TLS_CLIENT_CERT: '--tls-client-cert' })
    .filter(([name]) => name in env)
    .map(([name, option]) => `${option}=${env[name]}`);

export const hasCode = (error: unknown, code: HoldfastError['code']): boolean =>
  error instanceof HoldfastError && error.code === code;

/** Returns a line of `--json`, or nothing for another line. */
export function messageIn(line: string): Readonly<Record<string, unknown>> {
  try {
    return JSON.parse(line.slice(line.indexOf('{"'))) as Record<string, unknown>;
  } catch {
    return {};
  }
}

function failureOf(repository: Repository, command: string, stderr: readonly string[]) {
  const { module, node, location } = repository;
  const lines = stderr
    .map((line) => [messageIn(line)['message'], line].find((one) => typeof one === 'string') ?? '')
    .flatMap((text) => text.split('\n'))
    // Older versions add a stack trace.
    .filter((line) => /^\S+ /.test(line))
    .map((line) => line.replace(/(?<=:\/\/)[^/\s]*@/g, '').replaceAll('Fatal: ', ''));
  const text = lines.join('\n');
  const telling = lines.filter(
    (line) => !/^(?:Is there a repo|storage ID|the `unlock`)/.test(line),
  );
  const causes = new Set(telling.map((line) => line.replace(/.* retrying after \S+ /, '')));
  const reason = [...causes].slice(-3).join('; ').slice(-600);
  const values = { module, node, command, reason, repository: location };
  if (/failed to execute restic|restic.: No such file/.test(text))
    return new HoldfastError('HF-BACKUP-202', values);
  if (text.includes('wrong password')) return new HoldfastError('HF-BACKUP-204', values);
  if (text.includes('Is there a repository') || configRetry.test(lines.at(-1) ?? ''))
    return new HoldfastError('HF-BACKUP-205', values);
  if (text.includes('already locked')) return new HoldfastError('HF-BACKUP-206', values);
  return new HoldfastError('HF-BACKUP-203', values);
}

async function runOnce(repository: Repository, args: readonly string[], options: ResticOptions) {
  const { signal, limitMs, isBackground = false, before = [] } = options;
  signal?.throwIfAborted();
  const words = [
    ...confined,
    ...(isBackground ? yielding : []),
    ...before,
    'restic',
    ...optionsOf(repository),
    ...args,
  ];
  const surroundings = { cwd: '/', env: repository.env };
  const view = options.view && startInView(options.view, ['setpriv', ...words], surroundings);
  const child = view?.child ?? start('setpriv', words, surroundings);
  const stdout: string[] = [];
  const stderr: string[] = [];
  const onErrorLine = (line: string): void => {
    if (stderr.push(line) > keptLines) stderr.shift();
    options.onErrorLine?.(line);
  };
  const { onLine = (line: string) => void stdout.push(line) } = options;
  if (child.stdout) createInterface(child.stdout).on('line', onLine);
  if (child.stderr) createInterface(child.stderr).on('line', onErrorLine);
  // restic may fail before it reads, and then says why.
  child.stdin?.on('error', () => null).end(options.input);
  options.onStart?.(child);
  const done = new AbortController();
  let timer: NodeJS.Timeout | undefined;
  const code = await new Promise<number | null>((resolve) => {
    const kill = (why: string): void => {
      if (view === undefined) child.kill('SIGKILL');
      else view.kill();
      stderr.push(why);
      clearTimeout(timer);
      timer = setTimeout(resolve, killMs, null);
    };
    if (limitMs) timer = setTimeout(kill, limitMs, `no answer within ${limitMs / 1000} s`);
    signal?.addEventListener('abort', () => kill(''), { signal: done.signal });
    child.on('error', ({ message }) => kill(message));
    child.once('close', (exit, killer) => {
      if (killer !== null && !child.killed) stderr.push(`it was ended by ${killer}`);
      resolve(exit);
    });
  });
  clearTimeout(timer);
  done.abort();
  signal?.throwIfAborted();
  await view?.ended;
  if (code !== 0) throw failureOf(repository, args[0] ?? '', stderr);
  return stdout.join('\n');
}

/** Asks something short without a lock. Newer versions would retry even wrong credentials. */
export function askRestic(repository: Repository, args: readonly string[], given?: AbortSignal) {
  const hopeless = new AbortController();
  let retries = 0;
  const onErrorLine = (line: string): void => {
    if (lockRetry.test(line) || (configRetry.test(line) && ++retries === configRetriesMax))
      hopeless.abort(failureOf(repository, args[0] ?? '', [line]));
  };
  const signal = AbortSignal.any([hopeless.signal, given ?? []].flat());
  const options = { signal, onErrorLine, limitMs: questionMs };
  return runOnce(repository, [...args, '--no-lock', '--quiet'], options);
}

export const hasRestic = async (): Promise<boolean> =>
  (await execute('restic', ['version'], { timeout: questionMs })).error === null;

/** Opens a repository, and returns its id. */
export async function idOf(repository: Repository): Promise<string> {
  return (JSON.parse(await askRestic(repository, ['cat', 'config'])) as { id: string }).id;
}

/**
 * Removes the locks of processes that have ended. `restic unlock` looks for a process by sending
 * it SIGHUP, and after a reboot, the number may belong to an application. That lock has to expire.
 */
export async function removeStaleLocks(repository: Repository, signal?: AbortSignal) {
  const ids = (await askRestic(repository, ['list', 'locks'], signal)).match(/^\w{64}$/gm) ?? [];
  for (const id of ids) {
    const text = await askRestic(repository, ['cat', 'lock', id], signal);
    const lock = JSON.parse(text) as { time: string; hostname: string; pid: number };
    if (lock.hostname !== hostname() || Date.now() - Date.parse(lock.time) > staleLockMs) continue;
    const owner = await readFile(`/proc/${lock.pid}/comm`, 'utf8').catch(() => null);
    if (owner !== null && owner !== 'restic\n') return;
  }
  if (ids.length > 0) await askRestic(repository, ['unlock'], signal);
}

/** Returns standard output. Rejects with HF-BACKUP-202 to -206 unless restic exits with 0. */
export async function runRestic(
  repository: Repository,
  args: readonly string[],
  options: ResticOptions = {},
): Promise<string> {
  try {
    return await runOnce(repository, args, options);
  } catch (error) {
    const isLocked = hasCode(error, 'HF-BACKUP-206');
    const cannotLock = hasCode(error, 'HF-BACKUP-203') && messageOf(error).includes('create lock');
    if (options.onlyReads === true && (isLocked || cannotLock))
      return runOnce(repository, args.toSpliced(1, 0, '--no-lock'), options);
    if (!isLocked) throw error;
    // A lock may vanish while it is being read.
    await removeStaleLocks(repository, options.signal).catch(() => null);
    return runOnce(repository, args, options);
  }
}
