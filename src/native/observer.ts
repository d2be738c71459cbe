/** The typed interface to native/observer/main.cc, which records the files that units use. */
import type { ChildProcess } from 'node:child_process';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { start } from '../system/spawn.ts';
import { builtFile } from './load.ts';

/** Where the observer attaches to the kernel, in the order of preference. */
export const hooks = ['tracepoint', 'kprobe', 'syscalls'] as const;
export type Hook = (typeof hooks)[number];

export interface ObserverOptions {
  /** The file by which an observer relieves that of a former agent. */
  readonly lock: string;
  /** The folder of the cgroup that contains the slices. */
  readonly cgroup?: string;
  readonly hooks?: readonly Hook[];
}

export interface AccessLog {
  /** True if nothing has been missed since the application was started. */
  readonly isComplete: boolean;
  /** Each path that was read, with the other names by which it was opened. */
  readonly reads: ReadonlyMap<string, readonly string[]>;
  /** Here and in `reads`, the name `*` stands for many files below a directory. */
  readonly writes: readonly string[];
}

export function parseAccessLog(text: string): AccessLog {
  const lines = text.split('\n').slice(0, -1);
  const reads = new Map<string, string[]>();
  const writes = new Set<string>();
  for (const line of lines.filter((one) => !one.includes('\0'))) {
    const [path = '', ...given] = line.slice(line.indexOf(' ') + 1).split('\t');
    if (line.startsWith('write /')) writes.add(path);
    if (line.startsWith('read /')) reads.set(path, [...(reads.get(path) ?? []), ...given]);
  }
  const isComplete = lines.lastIndexOf('start') > lines.lastIndexOf('gap');
  return { isComplete, reads, writes: [...writes] };
}

/** Returns where the unified hierarchy of cgroups is mounted. */
export const cgroupMount = (): string =>
  existsSync('/sys/fs/cgroup/unified') ? '/sys/fs/cgroup/unified' : '/sys/fs/cgroup';

/** In a container without a cgroup namespace, systemd does not begin at the top. */
function cgroupOfSystemd(): string {
  const groups = readFileSync('/proc/1/cgroup', 'utf8');
  return cgroupMount() + (/^0::(.*)\/init\.scope$/m.exec(groups)?.[1] ?? '');
}

/** One process of holdfast-observer. It outlives this one, until `dismiss` or the next observer. */
export class Observer {
  readonly #child: ChildProcess;
  readonly #waiting: ((answer: string) => void)[] = [];
  #end: string | null = null;

  constructor({ lock, cgroup = cgroupOfSystemd(), hooks: tried = hooks }: ObserverOptions) {
    const args = [lock, cgroup, builtFile('observer.bpf.o'), ...tried];
    const child = (this.#child = start(builtFile('holdfast-observer'), args, {
      cwd: '/',
      detached: true,
      stdio: ['pipe', 'pipe', 'ignore'],
    }));
    const end = (why: string): void => {
      this.#end = why;
      for (const answer of this.#waiting.splice(0)) answer(why);
    };
    child.on('error', (error) => end(error.message));
    child.on('close', (code, signal) => end(`holdfast-observer has ended: ${signal ?? code}`));
    child.stdin?.on('error', () => undefined); // 'close' follows
    if (child.stdout === null) return;
    createInterface(child.stdout).on('line', (line) => this.#waiting.shift()?.(line));
  }

  /** Ends an observer that has been left alone. */
  static dismiss(lock: string): void {
    rmSync(lock, { force: true });
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  get hasEnded(): boolean {
    return this.#end !== null;
  }

  /** Takes the patterns of units for each log. Resolves when the logs have all that has happened. */
  watch(logs: ReadonlyMap<string, readonly string[]>): Promise<Hook> {
    return this.#ask('watch', ...[...logs].flatMap(([log, units]) => [log, units.join(' ')]));
  }

  /** Records that the application of a log is about to start. */
  noteStart(log: string): Promise<Hook> {
    return this.#ask('start', log);
  }

  /** Leaves it alone, as the end of this process would. */
  leave(): void {
    this.#child.stdin?.end();
    (this.#child.stdout as Socket | null)?.unref();
    this.#child.unref();
  }

  async #ask(...words: readonly string[]): Promise<Hook> {
    this.#child.stdin?.write(`${words.join('\t')}\n`);
    const answer = this.#end ?? (await new Promise<string>((done) => this.#waiting.push(done)));
    const hook = hooks.find((one) => answer === `ok ${one}`);
    if (hook === undefined) throw new Error(answer);
    return hook;
  }
}
