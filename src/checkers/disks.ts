/** The monitors of disks, of file systems, and of user space as a whole. Processes of their own do the work. */
import { join } from 'node:path';
import { getSystemErrorName } from 'node:util';
import type { ServerCheckConfig } from '../config/server-checks.ts';
import { type Space, spaceAlert, mountAt } from '../core/checks/filesystem.ts';
import { readMounts } from '../system/mounts.ts';
import type { Checker, CheckerDeps } from './checker.ts';
import { DiskAccess } from './disk-access.ts';
import { type Access, type Answer, systemHelpers } from './helpers.ts';
import { type Probe, startPolling } from './poll.ts';
import { openWatchdog } from './watchdogs.ts';

type Deps = Pick<
  CheckerDeps,
  'timers' | 'report' | 'warn' | 'paths' | 'replicatedDirs' | 'mountPoints'
>;
type Config<Kind> = Extract<ServerCheckConfig, { kind: Kind }>;

const filesystemTimeoutMs = 60_000;
/** How long an alert about a late answer lasts. */
const lateAlertMs = 3_600_000;

/** Starts the monitor of a disk: a block is written and read back in one of its directories. */
export function startDisk(config: Config<'disk'>, resource: string, deps: Deps): Checker {
  const access = new DiskAccess(config.dir, deps);
  const judge = ({ failure }: Answer): string | null => {
    if (failure === null) return null;
    const { call, errno } = failure;
    const { dir } = access;
    if (errno === '') return `${dir} returned other data than was written`;
    return `${call} in ${dir}: ${errno}`;
  };
  const isConclusive = ({ numbers }: Answer): boolean => numbers[7] === 1;
  const parts = { resource, deps, access, what: config.dir, judge, isConclusive };
  return startHelped(config, { ...parts, known: () => access.look() });
}

/** Starts the monitor of user space: a process with ordinary priority starts a program, which does a little work. */
export function startUserspace(config: Config<'userspace'>, resource: string, deps: Deps): Checker {
  const { run } = deps.paths;
  const access = systemHelpers.open(['userspace', join(run, 'userspace')]);
  const { watchdog: device, timeoutMs } = config;
  const watchdog = device === null ? null : openWatchdog(device, timeoutMs, run);
  const unarmed = (): string | null => {
    const error = watchdog?.ensure() ?? null;
    return error === null ? null : `the watchdog ${device} cannot be armed: ${error}`;
  };
  const judge = ({ failure }: Answer): string | null =>
    failure === null ? null : `a program cannot be started, or cannot work: ${failure.errno}`;
  const parts = { resource, deps, access, what: 'user space', judge, alert: unarmed };
  const checker = startHelped(config, parts);
  return {
    ...checker,
    stop() {
      // The agent may end right after this call.
      watchdog?.close();
      return checker.stop();
    },
  };
}

interface Helped {
  readonly resource: string;
  readonly deps: Deps;
  readonly access: Access;
  readonly what: string;
  readonly judge: (answer: Answer) => string | null;
  /** Returns false for a failure that may have another cause. It only leads to an alert. */
  readonly isConclusive?: (answer: Answer) => boolean;
  /** Returns the result if it is known without asking the helper. */
  readonly known?: DiskAccess['look'];
  /** Returns the text of a further alert, or null. */
  readonly alert?: () => string | null;
}

function startHelped(config: Config<'disk' | 'userspace'>, helped: Helped): Checker {
  const { resource, deps, access, what, judge } = helped;
  let late: { readonly text: string; readonly atMs: number } | null = null;
  const noteIfLate = ({ tookMs }: Answer): void => {
    if (tookMs <= config.timeoutMs) return;
    const text = `${what} has answered only after ${Math.round(tookMs / 1000)} s`;
    late = { text, atMs: deps.timers.nowMs() };
  };
  const probe: Probe = async (signal) => {
    const known = helped.known?.() ?? null;
    if (known !== null) {
      deps.warn(resource, known.fault);
      return known.fault;
    }
    let answer: Answer | null;
    const other = helped.alert?.() ?? null;
    try {
      answer = await access.ask('w', signal, noteIfLate);
    } catch (error) {
      deps.warn(resource, `cannot be checked: ${String(error)}`);
      return undefined;
    }
    if (answer === null) return undefined;
    const why = judge(answer);
    if (why !== null && helped.isConclusive?.(answer) === false) {
      deps.warn(resource, `cannot be checked: ${why}`);
      return undefined;
    }
    const isRecent = late !== null && deps.timers.nowMs() - late.atMs < lateAlertMs;
    deps.warn(resource, why ?? other ?? (isRecent ? (late?.text ?? null) : null));
    return why;
  };
  return polled(config, { resource, deps, access, probe, onTimeout: config.onTimeout });
}

/** Starts the monitor of a file system: how full it is, and whether it can still be written to. */
export function startFilesystem(
  config: Config<'filesystem'>,
  resource: string,
  deps: Deps,
): Checker {
  const { dir } = config;
  const access = new DiskAccess(dir, deps);
  let isWarning = false;
  let wasWritable = false;
  const isClosed = ({ readOnly }: Space): boolean => {
    if (!readOnly) wasWritable = true;
    else if (wasWritable) return true;
    return mountAt(readMounts(), access.dir)?.wasMadeReadOnly ?? false;
  };
  const probe: Probe = async (signal) => {
    const known = access.look();
    if (known !== null && known.fault !== null) {
      deps.warn(resource, known.fault);
      return known.fault;
    }
    const answer = await access.ask('s', signal).catch(() => null);
    // Without an answer, the fault is that of the disk.
    if (answer === null) return undefined;
    const [error = 0] = answer.numbers;
    if (error !== 0) {
      deps.warn(resource, `cannot be checked: ${dir}: ${getSystemErrorName(-error)}`);
      return undefined;
    }
    const space = spaceOf(answer);
    // A replicated directory with its own disk is read-only on the secondary.
    const why = known === null && isClosed(space) ? `${dir} has become read-only` : null;
    const text = spaceAlert(space, config.warnPercent, isWarning);
    isWarning = text !== null;
    deps.warn(resource, why ?? text);
    return why;
  };
  const timing = { ...config, timeoutMs: filesystemTimeoutMs };
  return polled(timing, { resource, deps, access, probe, onTimeout: 'warn' });
}

/** Reads the numbers that native/probe/disk.cc reports. */
function spaceOf({ numbers }: Answer): Space {
  const [, blocks = 0, freeBlocks = 0, availableBlocks = 0, inodes = 0, freeInodes = 0] = numbers;
  const readOnly = numbers[6] === 1;
  return { blocks, freeBlocks, availableBlocks, inodes, freeInodes, readOnly };
}

function polled(
  config: { readonly intervalMs: number; readonly timeoutMs: number; readonly failures: number },
  parts: {
    readonly resource: string;
    readonly deps: Deps;
    readonly access: Access;
    readonly probe: Probe;
    readonly onTimeout: 'fail' | 'warn';
  },
): Checker {
  const { resource, deps, access, probe, onTimeout } = parts;
  const { intervalMs, timeoutMs, failures } = config;
  const poll = startPolling({
    intervalMs,
    timeoutMs,
    failures,
    onTimeout,
    timers: deps.timers,
    probe,
    onState: (state, reason) => {
      deps.report({ resource, state, reason });
      // Often nothing else follows, because restarting the application does not help.
      if (state === 'down') deps.warn(resource, reason);
    },
    onWarn: (reason) => {
      // The next answer says by itself whether the alert goes on.
      if (reason !== null) deps.warn(resource, reason);
    },
  });
  return {
    resource,
    set: () => false,
    async stop() {
      await poll.stop();
      access.close();
    },
  };
}
