import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { HoldfastError } from '../errors.ts';
import { readMounts } from '../system/mounts.ts';
import type { Fault } from './faults.ts';
import { alone, attempt, isDeserted, lockFile } from './locks.ts';
import type { End } from './plan.ts';
import { isAlive, type ProcessId, signal, until } from './tool.ts';

/** An end of the lab and the process that holds its namespaces, or null if it is powered off. */
export interface EndState extends End {
  process: ProcessId | null;
}

/** What other processes need to use or remove this lab. Stored in DIR/state.json. */
export interface LabState {
  readonly id: string;
  readonly name: string;
  readonly dir: string;
  /** If true, the lab outlives the process that built it (`holdfast lab up`). */
  readonly persist: boolean;
  readonly owner: ProcessId;
  readonly lans: number;
  /** The number of the servers' subnets. Only a routed lab has it. */
  readonly subnets?: number;
  readonly offloads: boolean;
  readonly xdpPass: boolean;
  readonly clientAddresses: number;
  switchProcess: ProcessId | null;
  ends: EndState[];
  faults: Fault[];
  /** The running relays, by the port in whose cable they are. */
  relays: Record<string, ProcessId>;
}

/** Returns the folder that contains the folders of all labs on this machine. */
export function labsFolder(): string {
  return join(tmpdir(), 'holdfast-lab');
}

const stateFile = (dir: string) => join(dir, 'state.json');

/** Only the process that holds the lock of the lab may call this. */
export function saveState(state: LabState): void {
  const next = `${stateFile(state.dir)}.${process.pid}`;
  writeFileSync(next, JSON.stringify(state));
  renameSync(next, stateFile(state.dir));
}

/**
 * Returns null if the state is gone or not written yet. Throws HF-LAB-002 if only root may read it.
 */
export function loadState(dir: string): LabState | null {
  try {
    return JSON.parse(readFileSync(stateFile(dir), 'utf8')) as LabState;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EACCES') throw new HoldfastError('HF-LAB-002');
    return null;
  }
}

/**
 * Creates the folder, or checks that it belongs to this user: anybody who could write to it could
 * make root signal any process. Throws HF-LAB-014.
 */
export function ensureLabsFolder(): void {
  const folder = labsFolder();
  mkdirSync(folder, { recursive: true, mode: 0o755 });
  if (!isOurs(folder)) throw new HoldfastError('HF-LAB-014', { folder });
}

function isOurs(folder: string): boolean {
  const found = lstatSync(folder, { throwIfNoEntry: false });
  return (
    found !== undefined && found.isDirectory() && found.uid === 0 && (found.mode & 0o022) === 0
  );
}

/** Returns the paths of everything in the folder of all labs. */
function entries(): readonly string[] {
  const folder = labsFolder();
  return isOurs(folder) ? readdirSync(folder).map((name) => join(folder, name)) : [];
}

/** Returns every lab that has a folder on this machine, whether it is up or left over. */
export function allStates(): readonly LabState[] {
  return entries()
    .filter((dir) => !dir.endsWith(gone))
    .flatMap((dir) => loadState(dir) ?? []);
}

/** The suffix of a lab's folder while it is being removed. */
const gone = '.gone';

/**
 * Removes the folder of a lab without living processes. It is renamed first: otherwise, a process
 * that is just trying to take the lab's lock would create that file again. This also frees the name of the lab. A
 * folder that cannot be removed is skipped with a warning.
 */
function removeFolder(dir: string): void {
  try {
    renameSync(dir, dir + gone);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') skip(dir, String(error));
    return;
  }
  removeGone(dir + gone);
}

/** Removes a folder and its contents, even if another process is removing it at the same time. */
function removeGone(path: string): void {
  // rmSync would descend into a mount, and delete files that do not belong to the lab.
  const mount = mountIn(path);
  if (mount !== undefined) return skip(path, `a file system is mounted at ${mount}`);
  const tries = 5;
  for (let left = tries - 1; ; left--) {
    try {
      rmSync(path, { recursive: true, force: true, maxRetries: 3 });
      return;
    } catch (error) {
      if (left === 0) return skip(path, String(error));
    }
  }
}

/** Returns a mount point at or below a path. It does not touch the mount, whose server may be dead. */
function mountIn(path: string): string | undefined {
  const real = join(realpathSync(dirname(path)), basename(path));
  const points = readMounts().map(({ point }) => point);
  return points.find((point) => `${point}/`.startsWith(`${real}/`));
}

function skip(folder: string, reason: string): void {
  const { code, message, hint } = new HoldfastError('HF-LAB-017', { folder, reason });
  process.stderr.write(`warning[${code}] ${message}\nhint: ${hint}\n`);
}

/**
 * The folders of the labs that end with this process. They are removed when it exits, like the
 * namespaces.
 */
const ownFolders = new Set<string>();
let isHooked = false;

export function removeAtExit(dir: string): void {
  if (!isHooked) {
    isHooked = true;
    process.once('exit', () => {
      for (const own of ownFolders) removeFolder(own);
    });
  }
  ownFolders.add(dir);
}

/**
 * Returns whether a lab is up: its switch must be running and, unless the lab is persistent, its
 * owner, too.
 */
export function isUp(state: LabState): boolean {
  const switchUp = state.switchProcess !== null && isAlive(state.switchProcess);
  return switchUp && (state.persist || isAlive(state.owner));
}

/**
 * Creates the folder of a new lab and takes its lock. Resolves with the function that releases the
 * lock. Throws HF-LAB-003 if the name is taken.
 */
export function found(state: LabState): Promise<() => void> {
  // If two labs with the same name are built at the same time, the second one must see the first.
  return alone(join(labsFolder(), 'names.lock'), state.name, () => {
    if (allStates().some(({ name }) => name === state.name)) {
      throw new HoldfastError('HF-LAB-003', { name: state.name });
    }
    mkdirSync(state.dir, { mode: 0o700 });
    const release = attempt(lockFile(state.dir));
    if (typeof release === 'string') throw new Error(`the new folder ${state.dir} is ${release}`);
    saveState(state);
    return release;
  });
}

/**
 * Runs `work` on the newest state of a lab while no other command can change it. The state is null
 * if the lab is gone.
 */
export function whileUnchanged<T>(
  { dir, name }: LabState,
  work: (state: LabState | null) => Promise<T> | T,
): Promise<T> {
  return alone(lockFile(dir), name, (isThere) => work(isThere ? loadState(dir) : null));
}

/** Returns the labs of `lab up` commands that have ended. These labs stay up until `lab down`. */
export function keptLabs(): readonly LabState[] {
  return allStates().filter((state) => isUp(state) && !isAlive(state.owner));
}

/** How long the kernel may take to end all processes of a lab. */
const endMs = 10_000;

/**
 * Ends every process of a lab and removes its folder. Namespaces, devices and mounts disappear with
 * the processes that hold them. Can be called repeatedly, and only signals processes with the
 * recorded start time. The caller must hold the lock of the lab. Throws HF-LAB-016 if some of its
 * processes do not end.
 */
export async function removeLab(state: LabState): Promise<void> {
  const holders = [...state.ends.map((end) => end.process), state.switchProcess];
  const living = holders.filter((holder) => holder !== null).filter(isAlive);
  for (const holder of living) signal(holder, 'SIGKILL');
  await until(() => !living.some(isAlive), endMs);
  if (!(await until(() => isDeserted(state.dir) !== false, endMs))) {
    throw new HoldfastError('HF-LAB-016', { name: state.name });
  }
  removeFolder(state.dir);
  ownFolders.delete(state.dir);
}

/**
 * Returns whether it is certain that nobody uses the lab any more. The caller must hold its lock.
 */
function isLeftOver(state: LabState): boolean {
  const isBeingBuilt = state.switchProcess === null && isAlive(state.owner);
  return isDeserted(state.dir) ?? (!isUp(state) && !isBeingBuilt);
}

/**
 * Removes the remains of crashed labs and returns their names, even if a folder had to stay. A lab that another command is
 * building, changing or ending is left alone, whatever its state.
 * @param onRemoved is told of each lab of which nothing remains
 */
export async function sweep(onRemoved?: (name: string) => void): Promise<readonly string[]> {
  const removed: string[] = [];
  // The removal of these folders was interrupted, or had to be skipped.
  for (const path of entries()) if (path.endsWith(gone)) removeGone(path);
  for (const { dir } of allStates().filter((state) => !isUp(state))) {
    const release = attempt(lockFile(dir));
    if (typeof release === 'string') continue;
    try {
      const state = loadState(dir);
      if (state === null || !isLeftOver(state)) continue;
      await removeLab(state);
      removed.push(state.name);
      if (!existsSync(dir) && !existsSync(dir + gone)) onRemoved?.(state.name);
    } finally {
      release();
    }
  }
  return removed;
}
