/**
 * Two engines that replicate a directory over 127.0.0.1, and optional further ones for distant
 * copies, each in its own mount namespace. Certificates and namespaces are created only once,
 * because tests use hundreds of pairs.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { makeCa, makeRequest, signRequest } from '../../../src/cluster/certificates/pki.ts';
import { builtFile } from '../../../src/native/load.ts';
import {
  type ReplicaAnswer,
  ReplicaClient,
  type ReplicaStatus,
  replicaProgram,
  startReplica,
} from '../../../src/native/replica.ts';
import { lacks } from '../privileges.ts';
import { freePort } from '../ports.ts';

/** The program that contains the native parts of the tests. */
export const tool = builtFile('replica_tool');

/** The engine. HOLDFAST_REPLICA_PROGRAM can name another build, for example one with sanitizers. */
const program = process.env['HOLDFAST_REPLICA_PROGRAM'] ?? replicaProgram;
/** The engine with support for planted bugs, whose names are in native/replica/wire/faults.h. */
export const faultyProgram = builtFile('holdfast-replica-faulty');

/** The reason why these tests cannot run here, or false if they can. */
export const cannotRun: string | false = lacks('namespaces', 'FUSE');

export interface Ended {
  readonly code: number | null;
  readonly out: string;
}

/** Runs a program to its end. Returns its combined output. */
export function run(file: string, args: readonly string[]): Promise<Ended> {
  const child = spawn(file, args, { stdio: ['ignore', 'pipe', 'pipe'], cwd: '/' });
  let out = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => (out += text));
  child.stderr.setEncoding('utf8').on('data', (text: string) => (out += text));
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code) => resolve({ code, out }));
  });
}

/** Repeats a check until it succeeds. Rejects after `ms`. */
export async function until(what: string, met: () => Promise<boolean>, ms = 20_000): Promise<void> {
  const end = performance.now() + ms;
  while (!(await met())) {
    if (performance.now() > end) throw new Error(`it did not come to: ${what}`);
    await delay(5);
  }
}

/** A mount namespace that exists until `end`. */
export class Namespace {
  readonly #child: ChildProcess;

  private constructor(child: ChildProcess) {
    this.#child = child;
  }

  static async make(): Promise<Namespace> {
    // cat ends with its input, even if this process is killed.
    const args = ['-m', '--propagation', 'private', 'sh', '-c', 'echo; exec cat'];
    const child = spawn('unshare', args, { stdio: ['pipe', 'pipe', 'inherit'] });
    await new Promise((done) => child.stdout.once('data', done));
    return new Namespace(child);
  }

  /** The beginning of a command line that runs a command in the namespace. */
  get enter(): readonly string[] {
    return ['nsenter', '-t', String(this.#child.pid), '-m', '--'];
  }

  /** Converts a path in the namespace to one for this process. */
  seen(path: string): string {
    return `/proc/${this.#child.pid}/root${path}`;
  }

  end(): void {
    this.#child.stdin?.end();
  }
}

export type Options = Readonly<Record<string, string | number | readonly string[]>>;

export interface ReplicaEvent {
  readonly name: string;
  readonly values: ReplicaAnswer;
}

export class Side {
  readonly name: string;
  /** The number of the server in the cluster. */
  readonly node: number;
  /** The directory itself. What the engine mounts over it is visible only in its namespace. */
  readonly dir: string;
  readonly state: string;
  readonly space: Namespace;
  /** The events that the engine has reported since the beginning of the test. */
  readonly events: ReplicaEvent[] = [];
  readonly #folder: string;
  readonly #control: string;
  readonly #fault: string | null;
  #client: ReplicaClient | null = null;
  #pids: { readonly worker: number; readonly holder: number } | null = null;
  #paused = false;

  /**
   * `base` is the folder for the directory, and `states` the one for the state folder, if they are
   * not in `folder`.
   */
  constructor(
    name: string,
    node: number,
    folder: string,
    space: Namespace,
    fault: string | null,
    base: string = folder,
    states: string = base,
  ) {
    this.name = name;
    this.node = node;
    this.space = space;
    this.dir = join(base, name);
    this.state = join(states, `${name}.state`);
    this.#folder = folder;
    this.#control = join(folder, `${name}.sock`);
    this.#fault = fault;
  }

  get control(): string {
    return this.#control;
  }

  get log(): string {
    return join(this.#folder, `${this.name}.log`);
  }

  /** The path under which this process sees the directory with the engine's mount. */
  get seen(): string {
    return this.space.seen(this.dir);
  }

  /** `through` is the beginning of a command line that runs the engine, such as `env NAME=VALUE`. */
  async launch(through: readonly string[] = [], fault = this.#fault): Promise<void> {
    const before = [...this.space.enter, ...through];
    await mkdir(this.seen, { recursive: true });
    await startReplica({
      control: this.#control,
      name: this.name,
      log: this.log,
      ...(fault === null
        ? { before, program }
        : {
            before: [...before, 'env', `HOLDFAST_FAULTS=${fault}`],
            program: faultyProgram,
          }),
    });
  }

  async client(): Promise<ReplicaClient> {
    this.#client ??= await ReplicaClient.connect(this.#control, {
      name: this.name,
      onEvent: (name, values) => void this.events.push({ name, values }),
      onClosed: () => (this.#client = null),
    });
    return this.#client;
  }

  /** Sends a request, over a new connection if the old one ended with its worker. */
  async request(verb: string, values: Options = {}): Promise<void> {
    await (await this.client()).request(verb, values);
  }

  async status(): Promise<ReplicaStatus> {
    const status = await (await this.client()).status();
    this.#pids = { worker: status.worker, holder: status.holder };
    return status;
  }

  async open(common: Options, values: Options, verb = 'open'): Promise<void> {
    await this.request(verb, {
      ...common,
      node: this.node,
      state: this.state,
      dir: this.dir,
      ...values,
    });
    await this.status();
  }

  /** Kills one process with SIGKILL and waits until the other one has started it again. */
  async kill(which: 'worker' | 'holder'): Promise<void> {
    const before = await this.status();
    process.kill(before[which], 'SIGKILL');
    await until(`${this.name} has another ${which}`, async () => {
      const now = await this.status().catch(() => null);
      return now !== null && now[which] !== before[which] && now.phase !== 'resuming';
    });
  }

  /**
   * Kills both processes at once, like a power cut, except that the kernel keeps its data.
   * `between` is called while both are suspended.
   */
  async killAll(between: () => Promise<void> = async () => undefined): Promise<void> {
    // A suspended engine does not answer.
    this.goOn();
    for (;;) {
      // The worker may have been replaced since the last request.
      await this.status().catch(() => null);
      const pids = this.#pids;
      if (pids === null) throw new Error(`${this.name} was never asked for its processes`);
      const both = [pids.holder, pids.worker];
      signalAll(both, 'SIGSTOP');
      await until(`${this.name} stands still`, async () => both.every((pid) => !runs(pid)));
      await between();
      signalAll(both, 'SIGKILL');
      await until(`${this.name} is dead`, async () => both.every((pid) => !alive(pid)));
      this.#client?.close();
      this.#client = null;
      const left = await ReplicaClient.connect(this.#control).catch(() => null);
      left?.close();
      if (left === null) return;
    }
  }

  /**
   * Suspends both processes until `goOn`. They read and answer nothing, but their connections stay
   * open.
   */
  async pause(): Promise<void> {
    const { worker, holder } = await this.status();
    signalAll([holder, worker], 'SIGSTOP');
    this.#paused = true;
    await until(`${this.name} stands still`, async () => this.standsStill);
  }

  get standsStill(): boolean {
    const pids = this.#pids;
    return pids !== null && !runs(pids.worker) && !runs(pids.holder);
  }

  goOn(): void {
    const pids = this.#pids;
    if (!this.#paused || pids === null) return;
    this.#paused = false;
    signalAll([pids.holder, pids.worker], 'SIGCONT');
  }

  async quit(): Promise<void> {
    const pids = this.#pids;
    await this.request('quit').catch(() => undefined);
    this.#client?.close();
    this.#client = null;
    if (pids === null) return;
    await until(`${this.name} is gone`, async () => !alive(pids.worker) && !alive(pids.holder));
  }

  /** Removes the mounts that a killed engine has left. */
  async unmount(): Promise<void> {
    const [file = '', ...args] = this.space.enter;
    const again = `while umount -l ${this.dir} 2>/dev/null; do :; done`;
    await run(file, [...args, 'sh', '-c', again]);
  }
}

function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) {
    try {
      process.kill(pid, signal);
    } catch {
      // The process has already been killed.
    }
  }
}

/** Returns false if the process is dead or all of its threads are stopped. */
function runs(pid: number): boolean {
  try {
    return readdirSync(`/proc/${pid}/task`).some((thread) => {
      const stat = readFileSync(`/proc/${pid}/task/${thread}/stat`, 'latin1');
      return !/\) [TtZX] /.test(stat);
    });
  } catch {
    return alive(pid);
  }
}

/** Returns whether the process is running. A zombie is not. */
export function alive(pid: number): boolean {
  try {
    // The state is field 3, after the name in brackets.
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
    return !/\) [ZX] /.test(stat);
  } catch {
    return false;
  }
}

/** What all pairs of a test share. */
export class Ground {
  readonly folder: string;
  /** The namespaces of the two servers of a pair. Those of distant copies come from `space`. */
  readonly spaces: readonly [Namespace, Namespace];
  readonly #more: Namespace[] = [];
  #count = 0;

  private constructor(folder: string, spaces: readonly [Namespace, Namespace]) {
    this.folder = folder;
    this.spaces = spaces;
  }

  /** Returns the namespace of a distant copy; `index` starts at 0. */
  async space(index: number): Promise<Namespace> {
    for (;;) {
      const found = this.#more[index];
      if (found !== undefined) return found;
      this.#more.push(await Namespace.make());
    }
  }

  static async make(): Promise<Ground> {
    const folder = await mkdtemp(join(tmpdir(), 'holdfast-pair-'));
    const ca = await makeCa('test');
    const { key, request } = await makeRequest('server');
    const cert = await signRequest(ca, request, 'server', ['127.0.0.1']);
    await writeFile(join(folder, 'ca.pem'), ca.cert);
    await writeFile(join(folder, 'cert.pem'), cert);
    await writeFile(join(folder, 'key.pem'), key, { mode: 0o600 });
    return new Ground(folder, [await Namespace.make(), await Namespace.make()]);
  }

  /** Creates a new folder for a pair. */
  async place(): Promise<string> {
    this.#count += 1;
    const folder = join(this.folder, String(this.#count));
    await mkdir(folder);
    return folder;
  }

  /** Creates a pair. `fault` is the name of a bug that is planted on both sides. */
  async pair(fault: string | null = null): Promise<Pair> {
    return new Pair(this, await this.place(), await freePort(), fault);
  }

  /** Creates a pair whose directories and state folders are in other places. */
  async pairOn(
    folder: string,
    bases: readonly [string, string],
    fault: string | null = null,
    states: readonly [string, string] = bases,
  ): Promise<Pair> {
    return new Pair(this, folder, await freePort(), fault, bases, states);
  }

  async end(): Promise<void> {
    for (const space of [...this.spaces, ...this.#more]) space.end();
    await rm(this.folder, { recursive: true, force: true });
  }
}

export { freePort };

export class Pair {
  readonly folder: string;
  readonly a: Side;
  readonly b: Side;
  readonly #common: Options;
  readonly #port: number;
  readonly #fault: string | null;
  readonly #others: Side[] = [];

  /**
   * `bases` and `states` are the folders for each side's directory and state folder, if they are
   * not in `folder`.
   */
  constructor(
    ground: Ground,
    folder: string,
    port: number,
    fault: string | null,
    bases: readonly [string, string] = [folder, folder],
    states: readonly [string, string] = bases,
  ) {
    this.folder = folder;
    this.#port = port;
    this.#fault = fault;
    this.a = new Side('a', 1, folder, ground.spaces[0], fault, bases[0], states[0]);
    this.b = new Side('b', 2, folder, ground.spaces[1], fault, bases[1], states[1]);
    this.#common = {
      set: randomBytes(16).toString('hex'),
      epoch: 1,
      cert: join(ground.folder, 'cert.pem'),
      key: join(ground.folder, 'key.pem'),
      ca: join(ground.folder, 'ca.pem'),
      ring: 8 << 20,
      journal: 16 << 20,
    };
  }

  get sides(): readonly Side[] {
    return [this.a, this.b, ...this.#others];
  }

  /** Adds a server to the mirror, which is removed together with the pair. */
  add(name: string, space: Namespace, base: string): Side {
    const side = new Side(name, this.sides.length + 1, this.folder, space, this.#fault, base);
    this.#others.push(side);
    return side;
  }

  /** Starts both engines, with a as the primary and b as the secondary. */
  async start(values: Options = {}): Promise<void> {
    await Promise.all([this.a.launch(), this.b.launch()]);
    await this.openSecond(values);
    await this.openPrim(values);
  }

  /** The address at which the secondary listens. */
  get address(): string {
    return `127.0.0.1:${this.#port}`;
  }

  openPrim(values: Options = {}, side: Side = this.a, verb = 'open'): Promise<void> {
    return side.open(this.#common, { role: 'prim', peer: this.address, ...values }, verb);
  }

  openSecond(values: Options = {}, side: Side = this.b): Promise<void> {
    return side.open(this.#common, { role: 'second', listen: this.address, ...values });
  }

  /**
   * Ends all engines and removes their files, whatever their state. Rejects if a sanitizer has
   * reported an error.
   */
  async end(): Promise<void> {
    let said = '';
    for (const side of this.sides) {
      await side.killAll().catch(() => undefined);
      await side.unmount();
      said += await readFile(side.log, 'utf8').catch(() => '');
    }
    await rm(this.folder, { recursive: true, force: true });
    if (/Sanitizer|runtime error:/.test(said)) throw new Error(said);
  }
}
