/** The typed interface to native/replica/worker/sandbox.h: a program on a disposable view of this server. */
import { randomUUID } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { createInterface } from 'node:readline';
import { start } from '../system/spawn.ts';
import { encodeValue, replicaProgram } from './replica.ts';
import { startInView, type View, type ViewSource } from './view.ts';

export interface SandboxOptions {
  readonly command: readonly string[];
  /** The replicated directories, and the folder of their journal. */
  readonly dirs: readonly string[];
  readonly state: string;
  readonly addresses: readonly string[];
  readonly memoryBytes: number;
  /** A folder for the changes in `dirs`, which is created and removed. */
  readonly scratch: string | null;
  /** Lets the command boot a systemd. The server's own ends the sandbox after this time. */
  readonly systemd?: { readonly limitMs: number };
  /** Shows `dirs` as they are at this moment, whatever the mirror changes later. */
  readonly view?: ViewSource;
  /** Disposable folders that are shown in the place of directories, and are really changed. */
  readonly substitutes?: readonly { readonly folder: string; readonly dir: string }[];
}

export interface Sandbox {
  /** If it ends early, so does the sandbox. */
  readonly view?: View;
  /** Killing this process ends all others. Null if there is no sandbox. */
  readonly pid: Promise<number | null>;
  /** Resolves when nothing is left of it: with null, or with why it could not be made. */
  readonly ended: Promise<string | null>;
  /** Makes the view, and runs the command with one line of input. Resolves with its first line of output, if any. */
  run(input: string): Promise<string | null>;
  /** Ends everything in it, as the death of this process would. */
  end(): void;
}

const notMade = 3;

/** Returns the command that runs a program in a control group of its own, with limits. */
function inScope(memoryBytes: number, limitMs: number): string[] {
  const properties = {
    Delegate: 'yes',
    MemoryMax: memoryBytes,
    MemorySwapMax: 0,
    CPUQuota: `${Math.max(100, 50 * availableParallelism())}%`,
    CPUWeight: 25,
    IOWeight: 25,
    TasksMax: '25%',
    RuntimeMaxSec: limitMs === Infinity ? 'infinity' : Math.ceil(limitMs / 1000),
    KillSignal: 'SIGKILL',
  };
  return [
    ...['systemd-run', '--scope', '--quiet', '--collect', '--nice=5'],
    ...[`--unit=holdfast-rehearsal-${randomUUID()}`, '--description=Holdfast rehearsal'],
    ...Object.entries(properties).map(([name, value]) => `--property=${name}=${value}`),
  ];
}

/** Returns the words that run a command in the sandbox with this pid. */
export const entering = (pid: number, hasSystemd: boolean): string[] => [
  replicaProgram,
  '--sandbox',
  `enter pid=${pid}${hasSystemd ? ' systemd=yes' : ''}`,
];

/** A sandbox that is killed with its view cannot remove its scratch folder itself. */
function removing(scratch: string | null, view: ViewSource): ViewSource {
  if (scratch === null) return view;
  const script = '"$@"; code=$?; rm -rf --one-file-system -- "$0"; exit $code';
  return { ...view, before: [...(view.before ?? []), 'sh', '-c', script, scratch] };
}

export function openSandbox(options: SandboxOptions): Sandbox {
  const words = Object.entries({
    dir: options.dirs,
    state: [options.state],
    substitute: options.substitutes?.map(({ folder }) => folder) ?? [],
    for: options.substitutes?.map(({ dir }) => dir) ?? [],
    address: options.addresses,
    // The limit of a scope includes the changed files, and must leave room for the processes.
    memory: [String(Math.floor(options.memoryBytes * (options.systemd ? 0.6 : 1)))],
    scratch: options.scratch === null ? [] : [options.scratch],
    systemd: options.systemd === undefined ? [] : ['/lib/systemd/systemd'],
  }).flatMap(([key, values]) => values.map((value) => `${key}=${encodeValue(value)}`));
  // systemd-run would expand variables.
  const request = `sandbox ${words.join(' ')}`.replaceAll('$', '%24');
  const scope = options.systemd ? inScope(options.memoryBytes, options.systemd.limitMs) : [];
  const [program = '', ...args] = [
    ...scope,
    replicaProgram,
    '--sandbox',
    request,
    ...options.command,
  ];
  const { LANG, HOLDFAST_ROOT } = process.env;
  const env = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', LANG, HOLDFAST_ROOT };
  const how = { cwd: '/', detached: true, env };
  const view =
    options.view && startInView(removing(options.scratch, options.view), [program, ...args], how);
  const child = view?.child ?? start(program, args, how);
  let said = '';
  child.stderr
    ?.setEncoding('utf8')
    .on('data', (text: string) => (said = (said + text).slice(-900)));
  child.stdin?.on('error', () => undefined); // 'close' follows
  let hasBegun = false;
  child.stdout?.once('data', () => (hasBegun = true));
  const ended = new Promise<string | null>((resolve) => {
    child.on('error', (error) => resolve(error.message));
    child.on('close', (code) => resolve(code === notMade || !hasBegun ? said.trim() : null));
  });
  const lines = child.stdout && createInterface(child.stdout)[Symbol.asyncIterator]();
  const nextLine = async (): Promise<string | null> => {
    const next = await Promise.race([lines?.next(), ended.then(() => undefined)]);
    return next === undefined || next.done === true ? null : next.value;
  };
  return {
    ...(view && { view }),
    pid: nextLine().then((line) => (line === null ? null : Number(line))),
    ended,
    run(input) {
      child.stdin?.write(`\n${input}\n`);
      return nextLine();
    },
    end() {
      child.stdin?.destroy();
      // Nobody reads that input while the view still waits for its moment.
      if (!hasBegun && child.stdout?.readableEnded === false) view?.kill();
    },
  };
}
