/**
 * The replication engine of one mirror from the agent's point of view: a process that survives the agent, and
 * that is reached through its control socket (docs/internals/replication.md). This file starts the engine or
 * finds it running, keeps a connection to it, and stores its last status.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { engineStatus } from '../../../native/engine-status.ts';
import { HoldfastError, messageOf } from '../../../errors.ts';
import {
  findHolders,
  guardDirectories,
  type Holder,
  isEngineRefusal,
  lookAtDirectories,
  type LookRefusal,
  ReplicaClient,
  type ReplicaClientOptions,
  type ReplicaStart,
  startReplica,
} from '../../../native/replica.ts';
import type { Paths } from '../../../system/paths.ts';
import { agree, tooFarApart, type Versions } from '../../../system/protocol-versions.ts';
import { within } from '../../../system/time-limit.ts';

/** Keys and values of a line on the control socket, in order. A key may occur more than once. */
export type EngineValues = readonly (readonly [string, string])[];
export type EngineAnswer = Readonly<Record<string, string>>;

/** A connection to an engine. */
export interface EngineClient {
  /** Resolves with the values of `ok`. Rejects with HF-MIRROR-003 if the engine refuses. */
  request(verb: string, values: EngineValues): Promise<EngineAnswer>;
  close(): void;
}

/** Starts engines and connects to them. Tests supply their own. */
export interface EngineAccess {
  start(options: ReplicaStart): Promise<void>;
  connect(socket: string, options: ReplicaClientOptions): Promise<EngineClient>;
  /** @see lookAtDirectories */
  look(
    state: string,
    dirs: readonly string[],
    force: boolean,
    probe: boolean,
    journalDir?: string,
  ): Promise<LookRefusal | null>;
  /** @see guardDirectories */
  guard(state: string, dirs: readonly string[]): Promise<string | null>;
  /** @see findHolders */
  holders(dirs: readonly string[]): Promise<readonly Holder[]>;
}

/** The engines of this server. */
export const engineAccess: EngineAccess = {
  start: startReplica,
  connect: (socket, options) => ReplicaClient.connect(socket, options),
  look: lookAtDirectories,
  guard: guardDirectories,
  holders: findHolders,
};

export interface ReplicaOptions {
  readonly paths: Paths;
  readonly module: string;
  readonly access: EngineAccess;
  readonly onEvent: (name: string, values: EngineAnswer) => void;
  /** Called when the status has been read again, or the connection is gone. */
  readonly onStatus: () => void;
  /** Called when both of the engine's processes are gone although nobody has asked for that. */
  readonly onGone: () => void;
}

/** How often the status is read. The shown status, metrics and alerts are never older than this. */
const statusEveryMs = 1000;
/**
 * Both processes keep the listening socket open. While either of them is alive, connections are
 * accepted, even if only the next worker answers them. If connections are refused for this long,
 * the engine is gone.
 */
const returnMs = 2000;
const retryMs = 20;
/**
 * While a worker is being replaced, the last status stays valid for this long, so that alerts do
 * not flap.
 */
const staleMs = 1000;
/** How long to wait for an operation that a worker has begun. */
const settleMs = 60_000;
/** Phases that an engine leaves by itself. */
const underWay: readonly string[] = ['opening', 'closing', 'resuming'];

/** The versions of the control socket that this agent speaks (native/replica/worker/worker.cc). */
const controlVersions: Versions = [1, 10];
/** Verbs that mean the same in all versions, so that any engine can be watched and ended. */
const lastingVerbs: readonly string[] = ['status', 'close', 'quit'];

export const controlSocket = (paths: Paths, module: string): string =>
  join(paths.run, 'replica', `${module}.sock`);

export class Replica {
  readonly #options: ReplicaOptions;
  readonly #socket: string;
  #client: EngineClient | null = null;
  #status: EngineAnswer = {};
  #timer: NodeJS.Timeout | null = null;
  #ended = false;
  #mayHaveServed = false;
  /** True if connections have been refused for long enough. */
  #isGone = false;
  #asking: Promise<void> | null = null;
  #askAgain = false;
  /** How many calls of `readAfter` are under way. */
  #unread = 0;

  constructor(options: ReplicaOptions) {
    this.#options = options;
    this.#socket = controlSocket(options.paths, options.module);
  }

  /** The last status. Empty before the first one, and while the engine does not answer. */
  get status(): EngineAnswer {
    return this.#status;
  }

  get connected(): boolean {
    return this.#client !== null;
  }

  /** Connects to a running engine. Returns false if there is none. */
  async attach(): Promise<boolean> {
    if (this.#client !== null) return true;
    if (!existsSync(this.#socket)) return false;
    try {
      await this.#connect();
      return true;
    } catch {
      return false;
    }
  }

  /** Connects to the engine, and starts it first if it is not running. Throws HF-MIRROR-001. */
  async start(): Promise<void> {
    if (await this.attach()) return;
    const { access, module: name, paths } = this.#options;
    mkdirSync(dirname(this.#socket), { recursive: true, mode: 0o700 });
    mkdirSync(paths.log, { recursive: true, mode: 0o755 });
    const log = join(paths.log, `replica-${name}.log`);
    await access.start({ control: this.#socket, name, log });
    await this.#connect();
  }

  /** Resolves when the engine has no operation under way. A previous agent may have left one. */
  async whenSettled(): Promise<void> {
    const untilMs = performance.now() + settleMs;
    while (
      underWay.includes(engineStatus(this.#status).phase ?? '') &&
      performance.now() < untilMs &&
      !this.#ended
    ) {
      await delay(retryMs);
      await this.#refresh();
    }
  }

  /**
   * Resolves with true when the status is known and a restarted worker has its role again, or with
   * false if the engine does not answer or is gone.
   */
  async whenKnown(): Promise<boolean> {
    const untilMs = performance.now() + settleMs;
    for (;;) {
      const { role, phase = '' } = engineStatus(this.#status);
      if (role !== undefined && !underWay.includes(phase)) return true;
      if (this.#ended || this.#isGone || performance.now() > untilMs) return false;
      await delay(retryMs);
      await this.#refresh();
    }
  }

  /**
   * Throws HF-MIRROR-002 while the engine does not answer, HF-MIRROR-003 if it refuses the
   * request, and HF-AGENT-103 if it might misunderstand it.
   */
  async request(verb: string, values: EngineValues = []): Promise<EngineAnswer> {
    const answer = await this.step(verb, values);
    if (verb !== 'status' && !this.#ended) await this.#refresh();
    return answer;
  }

  /** Runs several steps and reads the status once at their end, instead of after each of their events. */
  async readAfter(steps: () => Promise<void>): Promise<void> {
    this.#unread += 1;
    try {
      await steps();
    } finally {
      this.#unread -= 1;
      if (!this.#ended) await this.#refresh();
    }
  }

  /** Like `request`, but does not read the status afterwards. This is for a request that another one follows at once. */
  async step(verb: string, values: EngineValues): Promise<EngineAnswer> {
    const client = this.#client;
    if (client === null) {
      throw new HoldfastError('HF-MIRROR-002', { module: this.#options.module });
    }
    const { controlLowest = 1, controlHighest = 1 } = engineStatus(this.#status);
    const theirs = [controlLowest, controlHighest] as const;
    if (agree(controlVersions, theirs) === null && !lastingVerbs.includes(verb)) {
      const engine = `the running engine of ${this.#options.module}`;
      throw tooFarApart(engine, 'control socket', controlVersions, theirs);
    }
    const isPrim = values.some(([key, is]) => key === 'role' && is === 'prim');
    if (!isPrim) return client.request(verb, values);
    const before = this.mayHaveServed;
    this.#mayHaveServed = true;
    return client.request(verb, values).catch((error: unknown) => {
      if (isEngineRefusal(error)) this.#mayHaveServed = before;
      throw error;
    });
  }

  /** False if the engine is no primary, and has refused every order of this agent to become one. */
  get mayHaveServed(): boolean {
    return this.#mayHaveServed || engineStatus(this.#status).role === 'prim';
  }

  /**
   * Ends both processes, cleanly if they still answer. They are killed if they do not, or if they
   * have not closed after `limitMs`. With `guard`, the directories stay read-only. Never rejects.
   */
  async end(limitMs: number | null = null, guard = false): Promise<string | null> {
    this.#ended = true;
    let reason: string | null = null;
    let isRefused = false;
    const late = (): Promise<never> =>
      Promise.reject(new Error(`it did not close within ${limitMs} ms and was killed`));
    try {
      const closed = this.#close(guard);
      await (limitMs === null ? closed : within(limitMs, closed, late));
    } catch (error) {
      reason = messageOf(error);
      isRefused = error instanceof HoldfastError && error.code === 'HF-MIRROR-003';
    }
    this.#letGo();
    // An engine that was already gone has been reported as such.
    if (reason === null || (limitMs === null && isRefused)) return reason;
    return (await killEngine(this.#socket)) ? reason : null;
  }

  async #close(guard: boolean): Promise<void> {
    // If a worker is being replaced, the new one answers after a moment.
    const byMs = performance.now() + returnMs;
    while (!(await this.attach()) && enginePids(this.#socket).length > 0) {
      if (performance.now() > byMs) throw new Error('it does not answer');
      await delay(retryMs);
    }
    try {
      if (this.#client !== null) await this.#client.request('close', guard ? [['guard', '1']] : []);
    } finally {
      // The engine may end before it has sent its answer.
      await this.#client?.request('quit', []).catch(() => undefined);
    }
  }

  /** Leaves the engine running for the next agent. */
  abandon(): void {
    this.#ended = true;
    this.#letGo();
  }

  async #connect(): Promise<void> {
    let client: EngineClient | null = null;
    client = await this.#options.access.connect(this.#socket, {
      name: this.#options.module,
      onEvent: (name, values) => {
        if (this.#ended) return;
        this.#options.onEvent(name, values);
        // The status then shows the effects of an event at once, not only after the next interval.
        if (this.#unread === 0) void this.#refresh();
      },
      onClosed: () => void this.#onClosed(client),
    });
    this.#client = client;
    this.#isGone = false;
    await this.#refresh();
    this.#timer ??= setInterval(() => void this.#refresh(), statusEveryMs).unref();
  }

  /**
   * Reads the status. There is only one request at a time, so that requests do not accumulate while
   * the engine does not answer.
   */
  #refresh(): Promise<void> {
    this.#askAgain = this.#asking !== null;
    this.#asking ??= this.#ask();
    return this.#asking;
  }

  async #ask(): Promise<void> {
    do {
      const client = this.#client;
      this.#askAgain = false;
      // If the connection ends during the request, `onClosed` handles that, and the next connection
      // reads the status itself.
      const status = await client?.request('status', []).catch(() => null);
      if (client === this.#client && status) this.#status = status;
    } while (this.#askAgain);
    // This must happen in the same turn as the last check of `#askAgain`, so that no caller gets a
    // status from before its call.
    this.#asking = null;
    if (!this.#ended) this.#options.onStatus();
  }

  /**
   * Handles the end of a connection: either the worker has died and is being replaced, or both
   * processes are gone.
   */
  async #onClosed(client: EngineClient | null): Promise<void> {
    if (this.#ended || client === null || client !== this.#client) return;
    this.#client = null;
    const stale = setTimeout(() => {
      if (this.#ended || this.#client !== null) return;
      this.#status = {};
      this.#options.onStatus();
    }, staleMs).unref();
    const untilMs = performance.now() + returnMs;
    while (!this.#ended && performance.now() < untilMs) {
      if (await this.attach()) return;
      await delay(retryMs);
    }
    clearTimeout(stale);
    if (this.#ended) return;
    this.#isGone = true;
    this.#letGo();
    this.#options.onGone();
  }

  #letGo(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
    this.#status = {};
    const client = this.#client;
    this.#client = null;
    client?.close();
  }
}

/**
 * How long to wait until killed processes are gone. One in an uninterruptible sleep may take
 * longer.
 */
const goneMs = 2000;

/**
 * Kills all processes of an engine that did not end by itself. Returns false if there were none.
 */
async function killEngine(socket: string): Promise<boolean> {
  const untilMs = performance.now() + goneMs;
  for (let any = false; ; any = true) {
    const pids = enginePids(socket);
    if (pids.length === 0 || performance.now() > untilMs) return any;
    // They are stopped first, because each process would restart the other.
    for (const signal of ['SIGSTOP', 'SIGKILL'] as const) {
      for (const pid of pids) signalQuietly(pid, signal);
    }
    await delay(retryMs);
  }
}

/** Returns the processes of the engine's program that have this path as an argument, without zombies. */
export function enginePids(socket: string): readonly number[] {
  return readdirSync('/proc').flatMap((name) => {
    if (!/^\d+$/.test(name)) return [];
    try {
      const program = basename(readlinkSync(`/proc/${name}/exe`));
      // Reading the arguments of a process that waits for the engine could block.
      if (!program.startsWith('holdfast-replica')) return [];
      const words = readFileSync(`/proc/${name}/cmdline`, 'utf8').split('\0');
      return words.includes(socket) ? [Number(name)] : [];
    } catch {
      return [];
    }
  });
}

export function signalQuietly(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {
    // It has ended in the meantime.
  }
}
