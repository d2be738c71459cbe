/** The typed interface to native/replica/view: a program that sees one moment of a mirror. */
import type { ChildProcess, IOType, SpawnOptions } from 'node:child_process';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { type ErrorCode, HoldfastError } from '../errors.ts';
import { start } from '../system/spawn.ts';
import { decodeValue, encodeValue, replicaProgram } from './replica.ts';
import { showing, type VolumePlace } from './volume.ts';

/** The version of the control socket that added views. */
export const viewsSinceVersion = 8;

export interface ViewSource {
  readonly module: string;
  /** The control socket of the standby's engine. */
  readonly control: string;
  /** Without these, the view shows only their images. */
  readonly volumes?: readonly VolumePlace[];
  /** Also shows the standby's own files in paths that are not replicated. */
  readonly withLocalFiles?: boolean;
  /** Replaces the engine's bound on the memory of the view. */
  readonly memoryBytes?: number;
  /** Words that precede the wrapper on its command line, for example `nice`. */
  readonly before?: readonly string[];
}

export interface ViewSpawnOptions extends Pick<SpawnOptions, 'env' | 'cwd' | 'detached'> {
  /** The program's three standard streams. By default, they are pipes. */
  readonly stdio?: readonly [IOType | number, IOType | number, IOType | number];
}

export interface ViewMoment {
  readonly wallMs: number;
  /** False if the standby had lost the primary, so that its data may be older than `wallMs`. */
  readonly isConnected: boolean;
  /** The process of the program. */
  readonly pid: number;
  readonly dirs: readonly string[];
}

export interface ViewEnd {
  /** That of the program, or 128 plus the number of the signal that ended it. */
  readonly exitCode: number;
  /** What the view has needed on the disk and in the engine. */
  readonly savedBytes: number;
  readonly memoryBytes: number;
}

export interface View {
  /** The wrapper, which has the program's streams and passes signals on to it. */
  readonly child: ChildProcess;
  /** Resolves when the program runs. Otherwise, it rejects as `ended` does. */
  readonly began: Promise<ViewMoment>;
  /** Settles when the program is gone. Resolves only if the view was whole until then. */
  readonly ended: Promise<ViewEnd>;
  /** Kills the program, as the death of this process would. `ended` then rejects. */
  kill(): void;
}

/** The errors for the wrapper's reasons. Any other is HF-BACKUP-104. */
const earlyEnds: Readonly<Record<string, ErrorCode>> = {
  takeover: 'HF-BACKUP-106',
  stop: 'HF-BACKUP-106',
  engine: 'HF-BACKUP-106',
  resync: 'HF-BACKUP-107',
  space: 'HF-BACKUP-108',
  memory: 'HF-BACKUP-109',
  lag: 'HF-BACKUP-109',
};
const refusals: Readonly<Record<string, ErrorCode>> = {
  ...earlyEnds,
  engine: 'HF-BACKUP-101',
  role: 'HF-BACKUP-101',
  state: 'HF-BACKUP-101',
  version: 'HF-BACKUP-102',
  busy: 'HF-BACKUP-103',
  program: 'HF-BACKUP-105',
  mount: 'HF-BACKUP-113',
  restoring: 'HF-BACKUP-401',
};

const reportFd = 3;
const sigkill = 9;

/** Returns all values of a key in a line of the wrapper's report. */
const valuesIn = (line: string, key: string): string[] =>
  line
    .split(' ')
    .filter((word) => word.startsWith(`${key}=`))
    .map((word) => decodeValue(word.slice(key.length + 1)));

const valueIn = (line: string, key: string): string => valuesIn(line, key)[0] ?? '';

function momentOf(line: string, volumes: readonly VolumePlace[]): ViewMoment {
  return {
    wallMs: Number(valueIn(line, 'time_ms')),
    isConnected: valueIn(line, 'peer') === 'connected',
    pid: Number(valueIn(line, 'pid')),
    dirs: valuesIn(line, 'dir').map(
      (dir) => volumes.find(({ store }) => store === dir)?.dir ?? dir,
    ),
  };
}

/** Judges the last line of the report, and the wrapper's exit code or why it has none. */
function endOf(module: string, line: string, exit: number | string): ViewEnd {
  const cause = valueIn(line, 'reason');
  if (cause === 'released' && typeof exit === 'number') {
    return {
      exitCode: exit,
      savedBytes: Number(valueIn(line, 'saved_bytes')),
      memoryBytes: Number(valueIn(line, 'memory_bytes')),
    };
  }
  const code = (line.startsWith('refused ') ? refusals : earlyEnds)[cause] ?? 'HF-BACKUP-104';
  const reason = valueIn(line, 'text') || `its process ended without a verdict (${exit})`;
  throw new HoldfastError(code, { module, reason });
}

/**
 * Runs a command on a standby, with a read-only view of this moment at the paths of the replicated
 * directories. If the view ends early, the command and its descendants are killed before any of
 * their reads fails.
 */
export function startInView(
  { module, control, withLocalFiles = false, memoryBytes, before = [], volumes = [] }: ViewSource,
  command: readonly string[],
  { stdio = ['pipe', 'pipe', 'pipe'], ...options }: ViewSpawnOptions = {},
): View {
  const request = [
    `view control=${encodeValue(control)} report=${reportFd} signal=${sigkill}`,
    ...(withLocalFiles ? ['local=1'] : []),
    ...(memoryBytes === undefined ? [] : [`memory=${memoryBytes}`]),
  ].join(' ');
  const [file = '', ...args] = [
    ...before,
    replicaProgram,
    '--view',
    request,
    ...showing(volumes),
    ...command,
  ];
  const child = start(file, args, { ...options, stdio: [...stdio, 'pipe'] });
  // A process that could not be started has no streams.
  const report = child.pid === undefined ? null : child.stdio[reportFd];
  let verdict = '';
  const ended = new Promise<number | string>((resolve) => {
    child.on('error', (error) => resolve(error.message));
    child.on('close', (code, signal) => resolve(code ?? String(signal)));
  }).then((exit) => endOf(module, verdict, exit));
  const began = new Promise<ViewMoment>((resolve, reject) => {
    ended.catch(reject);
    if (!(report instanceof Readable)) return;
    createInterface(report)
      .on('error', () => undefined) // 'close' follows
      .on('line', (line) => {
        if (line.startsWith('began ')) resolve(momentOf(line, volumes));
        else verdict = line;
      });
  });
  // A caller may wait for only one of the two.
  began.catch(() => undefined);
  return { child, began, ended, kill: () => void report?.destroy() };
}
