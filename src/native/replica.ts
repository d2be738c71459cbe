/**
 * The typed interface to native/replica: a client for the control socket of an engine, and the start of an engine.
 * The engine is not an addon, but two separate processes that outlive the caller. docs/internals/replication.md
 * describes the lines on the socket.
 */
import { type Socket, connect } from 'node:net';
import { basename } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { engineStatus } from './engine-status.ts';
import { type ErrorCode, HoldfastError } from '../errors.ts';
import { answerOf } from '../system/answer.ts';
import { execute, start } from '../system/spawn.ts';
import { builtFile } from './load.ts';

/** The engine's executable. */
export const replicaProgram: string = builtFile('holdfast-replica');

/** Keys and values of a request. A key with a list of values is sent once for each of them. */
export type ReplicaValues =
  | readonly (readonly [string, string])[]
  | Readonly<Record<string, string | number | bigint | readonly string[] | undefined>>;

/** The values of an answer or an event. */
export type ReplicaAnswer = Readonly<Record<string, string>>;

/** A role for an engine. Paths are absolute, and `peer` and `listen` are the secondary's ADDR:PORT. */
export type ReplicaRole = Readonly<
  ({ role: 'prim'; peer: string } | { role: 'second'; listen: string }) & {
    /** 32 hexadecimal digits that identify the mirror on both servers. */
    set: string;
    /** A number that differs between the servers. */
    node: number;
    /** It begins at 1, and must rise when the primary changes or has crashed. */
    epoch: number;
    dir: string | readonly string[];
    /** The folder for the journal, outside of `dir`. */
    state: string;
    /** PEM files. Any peer whose certificate `ca` has signed is accepted. */
    key: string;
    cert: string;
    ca: string;
  }
>;

/** The answer to `status`, with its figures as numbers. Values that a role does not have are 0 or ''. */
export interface ReplicaStatus {
  readonly role: 'none' | 'prim' | 'second' | 'mount';
  /** What the worker is doing. A role is usable when the phase is `open`. */
  readonly phase: 'none' | 'opening' | 'open' | 'closing' | 'resuming';
  readonly peer: string;
  readonly alone: boolean;
  readonly epoch: number;
  /** LSNs of the last change: made here, sent, received by the peer, durable there, and applied there. */
  readonly last: number;
  readonly sent: number;
  readonly received: number;
  readonly durable: number;
  readonly applied: number;
  /** Process ids, and how often a worker was restarted. */
  readonly worker: number;
  readonly holder: number;
  readonly restarts: number;
  /** All values of the answer, as text. */
  readonly all: ReplicaAnswer;
}

/** Encodes space, %, newline, =, DEL and bytes below 0x21 as %XX. */
export function encodeValue(value: string): string {
  return Array.from(value, (char) => {
    const code = char.charCodeAt(0);
    const plain = code > 0x20 && code !== 0x7f && char !== '%' && char !== '=';
    return plain ? char : `%${code.toString(16).toUpperCase().padStart(2, '0')}`;
  }).join('');
}

/** Decodes a value. Bytes that are not UTF-8 become U+FFFD. */
export function decodeValue(text: string): string {
  if (!text.includes('%')) return text;
  const bytes: number[] = [];
  const raw = Buffer.from(text, 'utf8');
  for (let i = 0; i < raw.length; i++) {
    const byte = raw[i] ?? 0;
    if (byte === 0x25) {
      bytes.push(Number.parseInt(raw.toString('latin1', i + 1, i + 3), 16));
      i += 2;
    } else {
      bytes.push(byte);
    }
  }
  return Buffer.from(bytes).toString('utf8');
}

function pairs(values: ReplicaValues): (readonly [string, string])[] {
  if (Array.isArray(values)) return [...(values as readonly (readonly [string, string])[])];
  return Object.entries(values as Record<string, unknown>).flatMap(([key, value]) => {
    if (value === undefined) return [];
    const list: unknown[] = Array.isArray(value) ? value : [value];
    return list.map((entry) => [key, String(entry)] as const);
  });
}

export function parseValues(words: readonly string[]): Record<string, string> {
  const values: Record<string, string> = {};
  for (const word of words) {
    const at = word.indexOf('=');
    if (at > 0) values[word.slice(0, at)] = decodeValue(word.slice(at + 1));
  }
  return values;
}

interface Pending {
  readonly verb: string;
  readonly resolve: (answer: ReplicaAnswer) => void;
  readonly reject: (error: Error) => void;
}

/** A longer line cannot come from an engine. */
const lineMax = 1024 * 1024;

/** Refusals that have their own error code, by the engine's code. */
const refusals: Readonly<Record<string, ErrorCode>> = {
  PEER: 'HF-MIRROR-030',
  VOLUME: 'HF-MIRROR-029',
  CONTENT: 'HF-MIRROR-031',
  EMEDIUMTYPE: 'HF-MIRROR-043',
  FILESYSTEM: 'HF-MIRROR-044',
  LINKS: 'HF-MIRROR-056',
  JOURNAL: 'HF-MIRROR-051',
  JOURNALDIR: 'HF-MIRROR-052',
};

/** Returns true if the engine itself has answered with this error. After any other, it may have carried out the request. */
export function isEngineRefusal(error: unknown): boolean {
  const codes = ['HF-MIRROR-003', ...Object.values(refusals)];
  return error instanceof HoldfastError && codes.includes(error.code);
}

export interface ReplicaClientOptions {
  /** The mirror's name in errors. The default is the name of the socket. */
  readonly name?: string;
  /** If given, the connection subscribes to events. */
  readonly onEvent?: (name: string, values: ReplicaAnswer) => void;
  /** Called once if the connection ends without a call of `close`. */
  readonly onClosed?: () => void;
}

/** One connection to an engine. Requests are answered in order. */
export class ReplicaClient {
  readonly #socket: Socket;
  readonly #name: string;
  readonly #options: ReplicaClientOptions;
  readonly #pending: Pending[] = [];
  #input = '';
  #closed = false;

  private constructor(socket: Socket, name: string, options: ReplicaClientOptions) {
    this.#socket = socket;
    this.#name = name;
    this.#options = options;
    socket.setEncoding('utf8');
    socket.on('data', (text: string) => this.#onData(text));
    socket.on('error', () => undefined); // 'close' follows
    socket.on('close', () => this.#onClose());
  }

  /** Connects to the control socket at `path`. Rejects with HF-MIRROR-002 if nobody is listening. */
  static async connect(path: string, options: ReplicaClientOptions = {}): Promise<ReplicaClient> {
    const name = options.name ?? basename(path, '.sock');
    const socket = connect(path);
    await new Promise<void>((resolve, reject) => {
      socket.once('connect', resolve);
      socket.once('error', (cause) =>
        reject(new HoldfastError('HF-MIRROR-002', { module: name }, null, cause)),
      );
    });
    const client = new ReplicaClient(socket, name, options);
    if (options.onEvent !== undefined) await client.request('watch');
    return client;
  }

  /**
   * Sends one request, and resolves with the values of `ok`. Rejects with HF-MIRROR-003 if the engine refuses; the
   * message contains its code and reason. The codes in `refusals` have their own errors. Rejects with HF-MIRROR-002
   * if the connection ends before the answer. It is then unknown whether the request was carried out.
   */
  request(verb: string, values: ReplicaValues = {}): Promise<ReplicaAnswer> {
    if (this.#closed) return Promise.reject(this.#gone());
    const words = pairs(values).map(([key, value]) => `${key}=${encodeValue(value)}`);
    return new Promise((resolve, reject) => {
      this.#pending.push({ verb, resolve, reject });
      this.#socket.write(`${[verb, ...words].join(' ')}\n`);
    });
  }

  /** Takes a role, and resolves when the directories are usable. `more` has further keys of `open`. */
  async open(role: ReplicaRole, more: ReplicaValues = {}): Promise<void> {
    await this.request('open', [...pairs(role), ...pairs(more)]);
  }

  async status(): Promise<ReplicaStatus> {
    const all = await this.request('status');
    const status = engineStatus(all);
    return {
      role: status.role ?? 'none',
      phase: status.phase ?? 'none',
      peer: status.peer ?? '',
      alone: status.alone ?? false,
      epoch: status.epoch ?? 0,
      last: status.last ?? 0,
      sent: status.sent ?? 0,
      received: status.received ?? 0,
      durable: status.durable ?? 0,
      applied: status.applied ?? 0,
      worker: status.worker ?? 0,
      holder: status.holder ?? 0,
      restarts: status.restarts ?? 0,
      all,
    };
  }

  /** Ends the connection. The engine continues to run. */
  close(): void {
    this.#closed = true;
    this.#socket.destroy();
  }

  #gone(): HoldfastError {
    return new HoldfastError('HF-MIRROR-002', { module: this.#name });
  }

  #onData(text: string): void {
    this.#input += text;
    for (let end = this.#input.indexOf('\n'); end >= 0; end = this.#input.indexOf('\n')) {
      const line = this.#input.slice(0, end);
      this.#input = this.#input.slice(end + 1);
      this.#onLine(line.split(' '));
    }
    if (this.#input.length > lineMax) this.#socket.destroy();
  }

  #onLine([kind, ...words]: string[]): void {
    if (kind === 'event') {
      const [name, ...values] = words;
      this.#options.onEvent?.(name ?? '', parseValues(values));
      return;
    }
    const pending = this.#pending.shift();
    if (pending === undefined) return;
    if (kind === 'ok') {
      pending.resolve(parseValues(words));
      return;
    }
    const [code, ...values] = words;
    const reason = parseValues(values)['text'] ?? '';
    const refused = { module: this.#name, verb: pending.verb, reason, code: code ?? '' };
    pending.reject(new HoldfastError(refusals[code ?? ''] ?? 'HF-MIRROR-003', refused));
  }

  #onClose(): void {
    const told = this.#closed;
    this.#closed = true;
    for (const pending of this.#pending.splice(0)) pending.reject(this.#gone());
    if (!told) this.#options.onClosed?.();
  }
}

export interface ReplicaStart {
  /** Path of the control socket, at most 107 bytes. */
  readonly control: string;
  /** The mirror's name. */
  readonly name: string;
  /** Memory for records that the peer does not have yet, in bytes. Must be a multiple of 4096. */
  readonly ringBytes?: number;
  /** A file to which messages are appended that cannot be sent on the socket. */
  readonly log?: string;
  /** A different executable from the one that was built, for example one with sanitizers. */
  readonly program?: string;
  /** Words that precede the executable on its command line, for example `unshare -m`. */
  readonly before?: readonly string[];
}

/** How long a new engine may take to listen, on a busy server. */
const startMs = 10_000;

async function answers(control: string): Promise<boolean> {
  const client = await ReplicaClient.connect(control).catch(() => null);
  client?.close();
  return client !== null;
}

/**
 * Starts an engine, and resolves when its socket answers. The engine continues when this process ends. Rejects with
 * HF-MIRROR-001 if another engine already answers there, if the executable is missing, or if the engine ended at
 * once.
 */
export async function startReplica(options: ReplicaStart): Promise<void> {
  const { control, name, ringBytes, log, program = replicaProgram, before = [] } = options;
  const failed = (reason: string) =>
    new HoldfastError('HF-MIRROR-001', { module: name, reason, log: log ?? '-' });
  if (await answers(control)) throw failed('another engine already answers there');
  const args = ['--control', control, '--name', name];
  if (ringBytes !== undefined) args.push('--ring', String(ringBytes));
  if (log !== undefined) args.push('--log', log);
  const [file = program, ...rest] = [...before, program, ...args];
  const child = start(file, rest, {
    detached: true,
    stdio: ['ignore', 'ignore', 'pipe'],
    cwd: '/',
  });
  let ended: string | null = null;
  let said = '';
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    if (said.length < 4096) said += text;
  });
  child.on('error', (error) => (ended = error.message));
  child.on('exit', (code, signal) => (ended = said.trim() || `exit ${code ?? signal ?? ''}`));
  const untilMs = performance.now() + startMs;
  for (;;) {
    if (await answers(control)) {
      child.stderr?.destroy();
      child.unref();
      return;
    }
    const reason = ended ?? (performance.now() > untilMs ? 'it does not answer' : null);
    if (reason !== null) throw failed(reason);
    await delay(10);
  }
}

/** Why an engine would refuse its directories: VOLUME if one does not belong to the copy, or an errno. */
export interface LookRefusal {
  readonly code: string;
  readonly text: string;
}

/** Exit code of a check that found a problem. */
const lookRefused = 3;

/**
 * Checks, without changing anything, whether these directories could be opened for the copy in the state folder
 * `state`, on which no engine is running. `force` checks for `primforce`, which accepts whatever is there. Resolves
 * to null if no problem is known, even if the executable cannot be run. May wait for a disk. `probe` also tries the
 * file systems of new directories with temporary files; no engine may open them meanwhile.
 */
export async function lookAtDirectories(
  state: string,
  dirs: readonly string[],
  force: boolean,
  probe = false,
  journalDir?: string,
): Promise<LookRefusal | null> {
  const args = [
    '--look',
    state,
    ...(force ? ['--force'] : []),
    ...(probe ? ['--probe'] : []),
    ...(journalDir === undefined ? [] : ['--journaldir', journalDir]),
    ...dirs,
  ];
  const { error, stdout } = await execute(replicaProgram, args, { cwd: '/' });
  return error?.code === lookRefused ? refusalIn(stdout) : null;
}

/** Tries whether a directory can hold a mirror. Rejects with `NoAnswer` if the trial breaks off. */
export async function probeDirectory(state: string, dir: string): Promise<LookRefusal | null> {
  const options = { cwd: '/', timeout: 0, notFound: lookRefused };
  return refusalIn(await answerOf(replicaProgram, ['--look', state, '--probe', dir], options));
}

function refusalIn(output: string): LookRefusal | null {
  const [, code, text] = /^(\S+) (.*)\n$/s.exec(output) ?? [];
  return code === undefined || text === undefined ? null : { code, text };
}

/**
 * Makes the directories of a copy read-only while no engine is running on it (native/replica/worker/guard.h). Resolves
 * to what went wrong, or to null. May wait for a disk.
 */
export async function guardDirectories(
  state: string,
  dirs: readonly string[],
): Promise<string | null> {
  const { error, stdout } = await execute(replicaProgram, ['--guard', state, ...dirs], {
    cwd: '/',
  });
  return error === null ? null : stdout.replace(/^\S+ /, '').trim() || error.message;
}

/** A process that can access a directory without the engine (native/replica/worker/holders.h). */
export interface Holder {
  /** 0 for a mount of this server itself. */
  readonly pid: number;
  readonly name: string;
  /**
   * writes: it has a file open for writing. inside: it works in the directory. mount: it has its own mount of it.
   */
  readonly how: 'writes' | 'inside' | 'mount';
  readonly dir: string;
  /** The path as the process sees it. */
  readonly path: string;
}

/** The search looks at every process of the server, and stops by itself before this time. */
const holdersMs = 10_000;

/**
 * Returns the processes that had these directories before they were mounted. Empty if that cannot be determined.
 */
export function findHolders(dirs: readonly string[]): Promise<readonly Holder[]> {
  return searchHolders(dirs).catch(() => []);
}

/** Does the same for callers that can refuse: it rejects with `NoAnswer` if the search fails. */
export async function searchHolders(dirs: readonly string[]): Promise<readonly Holder[]> {
  const args = ['--holders', ...dirs];
  const stdout = await answerOf(replicaProgram, args, { cwd: '/', timeout: holdersMs });
  return stdout
    .split('\n')
    .filter((line) => line.startsWith('holder '))
    .map((line) => {
      const { pid = '0', name = '?', how, dir = '', path = '' } = parseValues(line.split(' '));
      const known = how === 'inside' || how === 'mount' ? how : 'writes';
      return { pid: Number(pid), name, how: known, dir, path };
    });
}
