import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  existsSync,
  fchmodSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  writeFileSync,
} from 'node:fs';
import { connect } from 'node:net';
import { dirname, join } from 'node:path';
import { HoldfastError } from '../errors.ts';
import { packageRoot } from '../system/version.ts';
import { holderOf } from './build.ts';
import type { Lab } from './lab.ts';
import { alone } from './locks.ts';
import { address, deviceName, type Family, macAddress } from './plan.ts';
import type { EndState } from './state.ts';
import {
  collect,
  type Output,
  type ProcessId,
  pidOf,
  processId,
  type SpawnOptions,
  signal,
  spawnIn,
} from './tool.ts';

export interface ExecOptions {
  readonly input?: string;
  readonly timeoutMs?: number;
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  /** If false, an exit code other than 0 is returned instead of thrown. */
  readonly check?: boolean;
}

/** A process on a host. */
export interface HostProcess {
  readonly id: ProcessId;
  /** The pid as seen from outside the host. */
  readonly pid: number;
  /** The local process that represents it, with its streams and its exit. */
  readonly child: ChildProcess;
  /** Resolves with the exit code, or 128 + the number of the signal that ended the process. */
  readonly ended: Promise<number>;
  /** Sends a signal to the process itself. Returns false if it has ended. */
  kill(name: NodeJS.Signals): boolean;
}

export interface AgentOptions {
  /** The command to run. By default holdfastd with the agent, as built. */
  readonly argv?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly waitMs?: number;
  /**
   * Starts it in a session of its own, as systemd does. The kernel divides the processors among sessions first
   * (autogroups), so all agents of a lab otherwise get only as much time as one busy process of `Lab.slow`.
   */
  readonly ownSession?: boolean;
}

const execMs = 30_000;
const agentWaitMs = 60_000;

/** A server, or a namespace of clients. */
export class Host {
  readonly lab: Lab;
  readonly name: string;

  constructor(lab: Lab, name: string) {
    this.lab = lab;
    this.name = name;
  }

  get state(): EndState {
    return this.lab.endState(this.name);
  }

  /**
   * The process that holds the namespaces, which is pid 1 of the host. Throws HF-LAB-008 if the
   * host is powered off.
   */
  get process(): ProcessId {
    return holderOf(this.state);
  }

  get isOn(): boolean {
    return this.state.process !== null;
  }

  address(lan = 0, family: Family = 4): string {
    return address(this.state, lan, family);
  }

  mac(lan = 0): string {
    return macAddress(this.state, lan);
  }

  device(lan = 0): string {
    return deviceName(lan);
  }

  /**
   * Runs a command and waits for it to end. Throws HF-LAB-010 if it fails, unless `check` is false.
   */
  async exec(argv: readonly string[], options: ExecOptions = {}): Promise<Output> {
    const { child } = spawnIn(this.process, argv, options);
    const output = await collect(child, options.input ?? null, options.timeoutMs ?? execMs);
    if (output.code !== 0 && options.check !== false) {
      throw new HoldfastError('HF-LAB-010', {
        command: argv.join(' '),
        host: this.name,
        code: output.code,
        output: (output.stderr || output.stdout).trim().slice(-2000),
      });
    }
    return output;
  }

  /** Removes neighbours that the arguments of `ip neigh flush` select. */
  async forgetNeighbours(...which: readonly string[]): Promise<void> {
    // Traffic brings an entry back at once. `ip` then gives up after ten rounds, each of which has removed it.
    const script =
      'said=$(ip neigh flush "$@" 2>&1) || echo "$said" | grep -q "not complete" || { echo "$said"; false; }';
    await this.exec(['sh', '-c', script, 'sh', ...which]);
  }

  /**
   * Starts a command. Resolves once it is running. The command ends with this process unless it is
   * detached.
   */
  async spawn(argv: readonly string[], options: SpawnOptions = {}): Promise<HostProcess> {
    const { child, pid } = spawnIn(this.process, argv, options);
    const ended = once(child, 'close').then(([code]) => (code as number | null) ?? 137);
    // A command that has already ended is not in /proc any more, but its pid still identifies it.
    const number = await pid;
    const id = processId(number) ?? `${number}:0`;
    return { id, pid: number, child, ended, kill: (name) => signal(id, name) };
  }

  /** Converts a path on this host to one that is valid outside, through the host's mounts. */
  path(inside: string): string {
    return join(`/proc/${pidOf(this.process)}/root`, inside);
  }

  writeFile(path: string, content: string | Uint8Array, mode = 0o644): void {
    mkdirSync(dirname(this.path(path)), { recursive: true });
    // A program on the host may remove the file as soon as it exists.
    const fd = openSync(this.path(path), 'w', mode);
    try {
      // open applies the mode only to new files, and only after the umask.
      fchmodSync(fd, mode);
      writeFileSync(fd, content);
    } finally {
      closeSync(fd);
    }
  }

  readFile(path: string): string {
    return readFileSync(this.path(path), 'utf8');
  }

  exists(path: string): boolean {
    return existsSync(this.path(path));
  }

  /** Returns all processes of this host except its pid 1, with their command lines. */
  processes(): readonly { readonly id: ProcessId; readonly command: string }[] {
    const own = pidOf(this.process);
    const space = readlinkSync(`/proc/${own}/ns/pid`);
    return readdirSync('/proc').flatMap((entry) => {
      const pid = Number(entry);
      if (!Number.isInteger(pid) || pid === own) return [];
      try {
        if (readlinkSync(`/proc/${pid}/ns/pid`) !== space) return [];
        const words = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
        const id = processId(pid);
        return id === null ? [] : [{ id, command: words.join(' ').trim() }];
      } catch {
        return []; // The process has ended in the meantime.
      }
    });
  }

  /** Sends a signal to the processes whose command line matches. Returns their number. */
  kill(match: RegExp, name: NodeJS.Signals = 'SIGKILL'): number {
    const found = this.processes().filter(({ command }) => match.test(command));
    // While Node.js starts a program, the child has the command line of its parent. It does not count.
    const starting = found.filter(({ id, command }) => {
      if (!/^\S*node /.test(command)) return false;
      const parent = parentOf(pidOf(id));
      if (parent === null) return true;
      return found.some((other) => other.command === command && pidOf(other.id) === parent);
    });
    return found.filter((one) => signal(one.id, name) && !starting.includes(one)).length;
  }

  /** Stops every process, repeatedly, to catch those that were started in the meantime. */
  stopAll(): ProcessId[] {
    const stopped = new Set<ProcessId>();
    for (let round = 0; round < 5; round++) {
      const fresh = this.processes().filter(({ id }) => !stopped.has(id));
      if (fresh.length === 0) break;
      for (const { id } of fresh) {
        signal(id, 'SIGSTOP');
        stopped.add(id);
      }
    }
    return [...stopped];
  }

  /** The log file of this host's agent. */
  get agentLog(): string {
    return join(this.lab.dir, `${this.name}.agent.log`);
  }

  /** The end of the log of this host's agent. */
  agentSaid(): string {
    if (!existsSync(this.agentLog)) return '';
    return readFileSync(this.agentLog, 'utf8').trim().slice(-2000);
  }

  /** The agent's socket, reachable from outside the host. */
  get agentSocket(): string {
    return this.path('/run/holdfast/agent.sock');
  }

  /** Starts holdfastd with the agent and waits until the agent's socket accepts a connection. */
  async startAgent(options: AgentOptions = {}): Promise<HostProcess> {
    const argv = options.argv ?? [
      join(packageRoot, 'build/Release/holdfastd'),
      '--',
      process.execPath,
      join(packageRoot, 'dist/programs/agent.js'),
    ];
    const waitMs = options.waitMs ?? agentWaitMs;
    const agent = await this.spawn(options.ownSession === true ? ['setsid', ...argv] : argv, {
      out: this.agentLog,
      stdio: 'ignore',
      detach: this.lab.persist,
      ...(options.env === undefined ? {} : { env: options.env }),
    });
    if (!this.lab.persist) agent.child.unref();
    const end = performance.now() + waitMs;
    const failed = (why: string) => {
      // The log is deleted with the lab, so the error has to contain its end.
      const reason = [why, this.agentSaid()].filter((text) => text !== '').join('\n');
      return new HoldfastError('HF-LAB-007', {
        host: this.name,
        waitMs,
        reason,
        log: this.agentLog,
      });
    };
    while (!(await accepts(this.agentSocket))) {
      if (processId(agent.pid) !== agent.id) throw failed('holdfastd ended');
      if (performance.now() > end) throw failed('its socket does not answer');
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
    return agent;
  }

  /**
   * Starts the agent of a server that belongs to a cluster, as booting would, unless it is running
   * already. If two processes call this at the same time, the second one waits for the agent that
   * the first one starts.
   */
  async ensureAgent(): Promise<void> {
    await alone(join(this.lab.dir, `${this.name}.agent.lock`), this.lab.name, async () => {
      const hasAgent = this.processes().some(({ command }) => command.includes('holdfastd'));
      if (this.exists('/etc/holdfast/cluster.xml') && !hasAgent) await this.startAgent();
    });
  }

  /**
   * Keeps a folder on the host's disk, so that it survives a power cut. Must be called again after
   * each boot.
   */
  async keep(folder: string): Promise<void> {
    await this.exec(['mkdir', '-p', this.kept(folder), folder]);
    await this.exec(['mount', '--bind', this.kept(folder), folder]);
  }

  /** Returns the path of a kept folder outside the host, which is valid without power, too. */
  kept(folder: string): string {
    return join(this.lab.dir, 'disks', this.name, 'kept', folder);
  }

  power(): Promise<void> {
    return this.lab.power(this.name);
  }

  boot(): Promise<void> {
    return this.lab.boot(this.name);
  }
}

/** Returns whether a Unix socket accepts connections. */
function accepts(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path);
    const end = (answer: boolean) => {
      socket.destroy();
      resolve(answer);
    };
    socket.once('connect', () => end(true));
    socket.once('error', () => end(false));
  });
}

/** Returns null if the process has ended. */
function parentOf(pid: number): number | null {
  try {
    return Number(/^PPid:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
  } catch {
    return null;
  }
}
