/** Finds processes through /proc, and notices their end at once. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { setImmediate as turn } from 'node:timers/promises';
import { isOfRehearsal } from '../core/checks/services.ts';
import { posixRegex } from '../config/posix.ts';
import { CommandLines } from './commands.ts';
import type { Timers } from './poll.ts';
import { ProcessEnds } from './process-ends.ts';

export interface Process {
  /** The process id and the start time, which no other process has. */
  readonly id: string;
  /** Program name, at most 15 bytes (`comm` in /proc). */
  readonly name: string;
  /** How long it has been in one system call that cannot be interrupted (state D). */
  readonly stuckMs: number;
}

/** Processes in state D: the number of their context switches, and the time when it was first seen. */
type Stuck = Map<string, { readonly switches: string; readonly atMs: number }>;

export interface ProcessQuery {
  readonly name: string;
  readonly nameRegex: string | null;
  readonly argRegex: string | null;
  readonly atLeast: number;
  /** -1 means no limit. */
  readonly atMost: number;
}

/** The processes that a query describes, whether they are stuck or not. */
export interface Found {
  readonly processes: readonly Process[];
  /** Number of further ones with the right name, whose command line cannot be read at the moment. */
  readonly unread: number;
}

/** After so many processes, other work of the agent has its turn. */
const atOnce = 64;
/**
 * A list that is younger than this is used again, because the checks of a module run at about the
 * same time.
 */
const freshMs = 500;
const nameMax = 15;
/** A process that has been stuck for this long does not count as running. */
const stuckLimitMs = 60_000;
/** The root directory of a rehearsal's processes, as others see it (native/replica/worker/sandbox.cc). */
const rehearsalRoot = '/holdfast-rehearsal';

/** Returns whether the process with this folder in /proc runs in a sandbox. */
export function isSandboxed(folder: string): boolean {
  try {
    const root = readlinkSync(`${folder}/root`);
    return (
      root.startsWith(rehearsalRoot) || isOfRehearsal(readFileSync(`${folder}/cgroup`, 'utf8'))
    );
  } catch {
    return false;
  }
}

/**
 * Returns null if the number of running processes is as configured, otherwise the reason, or undefined if that depends
 * on processes whose command line cannot be read.
 */
export function judgeProcesses(
  { atLeast, atMost }: ProcessQuery,
  { processes: found, unread }: Found,
): string | null | undefined {
  const stuck = found.filter(({ stuckMs }) => stuckMs >= stuckLimitMs).length;
  const running = found.length - stuck;
  if (running < atLeast) {
    if (running + unread >= atLeast) return undefined;
    const others = stuck === 0 ? '' : `; hanging in a system call: ${stuck}`;
    return `${running} of at least ${atLeast} processes${others}`;
  }
  if (atMost >= 0 && found.length > atMost) {
    return `${found.length} processes, more than ${atMost}`;
  }
  return null;
}

/** The processes of this server, without zombies. */
export class ProcessTable {
  readonly #folder: string;
  readonly #timers: Pick<Timers, 'nowMs'>;
  readonly #ends = new ProcessEnds();
  readonly #commands: CommandLines;
  #stuck: Stuck = new Map();
  #atMs = -Infinity;
  #list: Promise<readonly Process[]> = Promise.resolve([]);

  constructor(timers: Pick<Timers, 'nowMs'>, folder = '/proc') {
    this.#timers = timers;
    this.#folder = folder;
    this.#commands = new CommandLines(folder);
  }

  /** Finds the processes that a query describes in a list that is at most `maxAgeMs` old. */
  async find(query: ProcessQuery, maxAgeMs?: number): Promise<Found> {
    const name = query.nameRegex === null ? null : posixRegex(query.nameRegex);
    const named = (await this.list(maxAgeMs)).filter((one) =>
      name === null ? one.name === query.name.slice(0, nameMax) : name.test(one.name),
    );
    if (query.argRegex === null) return { processes: this.#real(named), unread: 0 };
    const args = posixRegex(query.argRegex);
    const commands = await Promise.all(named.map(({ id }) => this.#commands.of(id)));
    const isMeant = (command: string | null | undefined): boolean =>
      typeof command === 'string' && args.test(command);
    return {
      processes: this.#real(named.filter((_, at) => isMeant(commands[at]))),
      unread: commands.filter((command) => command === undefined).length,
    };
  }

  /** Lists the processes. The list is at most `maxAgeMs` old. */
  list(maxAgeMs = freshMs): Promise<readonly Process[]> {
    if (this.#timers.nowMs() - this.#atMs >= maxAgeMs) {
      this.#atMs = this.#timers.nowMs();
      this.#list = this.#read();
    }
    return this.#list;
  }

  /** Calls back when a process of a list has ended, unless the returned function is called before. */
  onEnd(id: string, call: () => void): () => void {
    return this.#ends.watch(id, call);
  }

  /** Leaves out the processes of rehearsals. */
  #real(processes: readonly Process[]): readonly Process[] {
    return processes.filter(({ id }) => !isSandboxed(`${this.#folder}/${Number.parseInt(id, 10)}`));
  }

  async #read(): Promise<readonly Process[]> {
    const pids = readdirSync(this.#folder).filter((name) => /^\d+$/.test(name));
    const all: Process[] = [];
    const stuck: Stuck = new Map();
    for (const [at, pid] of pids.entries()) {
      const one = this.#one(pid, stuck);
      if (one !== null) all.push(one);
      if (at % atOnce === 0) await turn();
    }
    this.#stuck = stuck;
    this.#commands.keep(new Set(all.map(({ id }) => id)));
    return all;
  }

  /**
   * Returns null if the process is gone or a zombie. Only files that never wait for a process are read, and not by the
   * few threads that Node has for files, because those may all hang on a dead disk.
   */
  #one(pid: string, stuck: Stuck): Process | null {
    try {
      const folder = `${this.#folder}/${pid}`;
      const stat = readFileSync(`${folder}/stat`, 'utf8');
      // Format of proc(5): "pid (comm) state …", where `comm` may contain any character.
      const [open, close] = [stat.indexOf('('), stat.lastIndexOf(')')];
      const fields = stat.slice(close + 2).split(' ');
      const [state] = fields;
      if (open < 0 || close < open || state === 'Z' || state === 'X') return null;
      const id = `${pid} ${fields[19]}`;
      const stuckMs = state === 'D' ? this.#stuckMs(id, folder, stuck) : 0;
      return { id, name: stat.slice(open + 1, close), stuckMs };
    } catch {
      return null;
    }
  }

  /**
   * A busy disk often shows a process in state D, each time in another call. Between two calls, the
   * number of its context switches grows.
   */
  #stuckMs(id: string, folder: string, stuck: Stuck): number {
    const status = readFileSync(`${folder}/status`, 'utf8');
    const switches = status.slice(status.indexOf('\nvoluntary_ctxt_switches'));
    const known = this.#stuck.get(id);
    const nowMs = this.#timers.nowMs();
    const atMs = known?.switches === switches ? known.atMs : nowMs;
    stuck.set(id, { switches, atMs });
    return nowMs - atMs;
  }
}
