/**
 * Remembers the runs of a module's scripts, with the user log in which the output of each is. They are lines in
 * `runs.jsonl` in the state of the module: one when a run begins and one when it ends. The list survives a restart of the
 * agent and of the server. It is not worth waiting for a disk, so the last lines may be missing after a power failure.
 */
import { readFileSync } from 'node:fs';
import { appendFile, mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import * as z from 'zod';
import type { ModuleDirs } from './name.ts';
import { startTicks } from './process.ts';
import { isUserlog, readOutput } from './userlog.ts';

/** One run of a script of a module. */
export interface ScriptRun {
  /** Increases with each run of the module's scripts on this server. */
  readonly id: number;
  readonly script: string;
  /** True for the second run of a stop script, which ends what the first one has left; otherwise missing. */
  readonly force?: true | undefined;
  readonly startedWallMs: number;
  /** Null while it is running. It is also null, with a `note`, if nobody saw the end. */
  readonly ms: number | null;
  /** The exit code, or null while it is running or if a signal ended it. */
  readonly code: number | null;
  /** Why it ended early, such as "time limit of 60 s"; otherwise an empty string. */
  readonly note: string;
  /** Only in the answer for a single run: what it printed, at most the last 64 KiB. */
  readonly output?: string;
}

/** How a run has ended. */
export type RunEnd = Pick<ScriptRun, 'ms' | 'code' | 'note'>;

interface StoredRun extends ScriptRun {
  /** The name of the user log, or null if there is none. */
  readonly log: string | null;
  readonly pid: number | null;
  /** Tells the process apart from a later one with the same number. */
  readonly ticks: string | null;
}

/** How many runs are listed. The user logs of older ones have usually been removed. */
export const runsMax = 50;
/** The file is rewritten when it has grown to this many lines. */
const linesMax = 4 * runsMax;
const outputBytes = 64 * 1024;
/** How long a module waits for the disk when a script has ended. */
const patienceMs = 100;

const beginSchema = z.object({
  id: z.int().min(1),
  script: z.string(),
  force: z.literal(true).optional(),
  startedWallMs: z.number(),
  log: z.string().nullable(),
  pid: z.number().nullable(),
  ticks: z.string().nullable(),
});
const endSchema = z.object({
  id: z.int().min(1),
  ms: z.number(),
  code: z.number().nullable(),
  note: z.string(),
});
const lineSchema = z.union([beginSchema, endSchema]);

type Folders = Pick<ModuleDirs, 'state' | 'log'>;

const fileIn = ({ state }: Folders): string => join(state, 'runs.jsonl');

/** For each list, the end of a run that is on its way to the disk. */
const unwritten = new Map<string, string>();

function readLines(dirs: Folders): readonly string[] {
  const file = fileIn(dirs);
  try {
    return `${readFileSync(file, 'utf8')}${unwritten.get(file) ?? ''}`.split('\n');
  } catch {
    return [];
  }
}

function parse(line: string): z.infer<typeof lineSchema> | null {
  try {
    return lineSchema.parse(JSON.parse(line));
  } catch {
    // A line that a power failure has cut off.
    return null;
  }
}

function runsOf(lines: readonly string[]): StoredRun[] {
  const runs = new Map<number, StoredRun>();
  for (const line of lines) {
    const found = line === '' ? null : parse(line);
    if (found === null) continue;
    if ('script' in found) runs.set(found.id, { ...found, ms: null, code: null, note: '' });
    else {
      const run = runs.get(found.id);
      if (run !== undefined) runs.set(found.id, { ...run, ...found });
    }
  }
  return [...runs.values()].slice(-runsMax);
}

/** The last access to each list. A disk that does not respond holds up only these. */
const turns = new Map<string, Promise<unknown>>();

/** Does the work after the earlier work on the same list. Resolves with null if it fails. */
function inTurn<T>(dirs: Folders, work: () => Promise<T>): Promise<T | null> {
  const file = fileIn(dirs);
  const done = (turns.get(file) ?? Promise.resolve()).then(work).catch(() => null);
  turns.set(file, done);
  return done;
}

/**
 * Notes that a run has begun. Resolves with its id, or with null if the list cannot be written. A takeover does not wait for
 * this: the script runs in the meantime.
 */
export function beginRun(
  dirs: Folders,
  run: {
    readonly script: string;
    readonly force: boolean;
    readonly log: string | null;
    readonly pid: number | null;
  },
): Promise<number | null> {
  const { script, force, log, pid } = run;
  const ticks = pid === null ? null : startTicks(pid);
  const startedWallMs = Date.now();
  return inTurn(dirs, async () => {
    await mkdir(dirs.state, { recursive: true, mode: 0o750 });
    const lines = (await readFile(fileIn(dirs), 'utf8').catch(() => '')).split('\n');
    const ids = lines.slice(-runsMax).map((line) => Number(/^\{"id":(\d+),/.exec(line)?.[1] ?? 0));
    const id = Math.max(0, ...ids) + 1;
    if (lines.length > linesMax) await rewrite(dirs, runsOf(lines));
    const name = log === null ? null : basename(log);
    const forced = force ? { force } : {};
    const line = { id, script, ...forced, startedWallMs, log: name, pid, ticks };
    await appendFile(fileIn(dirs), textOf(line), { mode: 0o640 });
    return id;
  });
}

/**
 * Notes that a run has ended. If this fails, the run is listed as one whose end nobody saw. A busy disk can take seconds,
 * during which the agent must go on, and the module, too.
 */
export async function endRun(
  dirs: Folders,
  begun: Promise<number | null>,
  end: RunEnd,
): Promise<void> {
  const written = inTurn(dirs, async () => {
    const id = await begun;
    if (id === null) return;
    const line = textOf({ id, ...end });
    unwritten.set(fileIn(dirs), line);
    await appendFile(fileIn(dirs), line, { mode: 0o640 }).finally(() =>
      unwritten.delete(fileIn(dirs)),
    );
  });
  await Promise.race([written, delay(patienceMs, null, { ref: false })]);
}

/** The line break comes first, so that a line that was cut off does not damage this one. */
const textOf = (line: object): string => `\n${JSON.stringify(line)}`;

async function rewrite(dirs: Folders, runs: readonly StoredRun[]): Promise<void> {
  const lines = runs.flatMap(({ ms, code, note, ...begin }) => [
    JSON.stringify(begin),
    ...(ms === null ? [] : [JSON.stringify({ id: begin.id, ms, code, note })]),
  ]);
  const temporary = `${fileIn(dirs)}.tmp`;
  await writeFile(temporary, lines.join('\n'), { mode: 0o640 });
  await rename(temporary, fileIn(dirs));
}

function shown({ log: _log, pid, ticks, ...run }: StoredRun): ScriptRun {
  if (run.ms !== null) return run;
  const isRunning = pid !== null && ticks !== null && startTicks(pid) === ticks;
  return isRunning ? run : { ...run, note: 'the agent or the server ended before the script did' };
}

/** Returns the last runs of a module's scripts, newest first. */
export function listRuns(dirs: Folders): readonly ScriptRun[] {
  return runsOf(readLines(dirs)).map(shown).toReversed();
}

/** Returns a run with its output, or null if it is not in the list. */
export async function readRun(dirs: Folders, id: number): Promise<ScriptRun | null> {
  const run = runsOf(readLines(dirs)).find((one) => one.id === id);
  if (run === undefined) return null;
  const hasLog = run.log !== null && isUserlog(run.log);
  const output = hasLog ? await readOutput(join(dirs.log, run.log ?? ''), outputBytes) : '';
  return { ...shown(run), output };
}
