/** Asks systemd for the state of units, and gives it orders. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { UnitEnd, UnitState } from '../core/checks/systemd-unit.ts';
import { fieldsIn } from '../core/checks/unit-properties.ts';
import type { NoAnswer } from '../system/answer.ts';
import { execute } from '../system/spawn.ts';
import { readUnits, type Unit } from '../system/units.ts';

export { fieldsIn };

/** How to reach systemd. Tests run one of their own. */
export interface Systemd {
  /** The command `systemctl`, with arguments before those of each call. */
  readonly command: readonly [string, ...string[]];
  /** The same for `journalctl`, if there is a journal. */
  readonly journal?: readonly [string, ...string[]];
  /** The root directory of its files. */
  readonly root: string;
}

export const hostSystemd: Systemd = { command: ['systemctl'], journal: ['journalctl'], root: '/' };

/** Where cgroup2 is mounted: alone, or beside the older version. */
const groupFolders = ['sys/fs/cgroup', 'sys/fs/cgroup/unified'];
const properties = [
  'Type',
  'ConsistsOf',
  'LoadState',
  'ActiveState',
  'SubState',
  'Result',
  'Job',
  'NRestarts',
  'ActiveEnterTimestampMonotonic',
  'ControlGroup',
];
/** Both clocks count the time since the server started, but that of this process begins with it. */
const processBegunMs = Number(process.hrtime.bigint()) / 1e6 - performance.now();
const answerMs = 10_000;
const journalMs = 2000;
/** The ids of systemd's messages that a unit has ended, with success and without. */
const endMessages = ['7ad2d189f7e94e70a38c781354912448', 'd9b373ed55a64feb8242e02dbe79a49c'];
/** So many units are asked for in one call. */
const atOnce = 100;

interface Question {
  readonly unit: string;
  readonly resolve: (state: UnitState) => void;
  readonly reject: (error: Error) => void;
}

/** The questions that wait for each systemd. One call runs at a time and answers all that arrived before it. */
const waiting = new Map<string, Question[]>();

/** Asks systemd for the state of a unit. Rejects if it does not answer, which says nothing about the unit. */
export function showUnit(unit: string, systemd: Systemd, signal: AbortSignal): Promise<UnitState> {
  return new Promise((resolve, reject) => {
    signal.addEventListener('abort', () => reject(new Error('aborted')), { once: true });
    const key = systemd.command.join(' ');
    const known = waiting.get(key);
    const question = { unit, resolve, reject };
    if (known !== undefined) known.push(question);
    else {
      waiting.set(key, [question]);
      void answerAll(key, systemd);
    }
  });
}

async function answerAll(key: string, systemd: Systemd): Promise<void> {
  for (;;) {
    const some = waiting.get(key)?.splice(0, atOnce) ?? [];
    if (some.length === 0) break;
    if (await answer(some, systemd)) continue;
    // One name that systemd refuses must not concern the other units.
    for (const one of some) await answer([one], systemd);
  }
  waiting.delete(key);
}

/** Returns false if the questions must be asked one by one. */
async function answer(questions: readonly Question[], systemd: Systemd): Promise<boolean> {
  const units = questions.map(({ unit }) => unit);
  const query = { properties, command: systemd.command, timeoutMs: answerMs };
  const found = await readUnits(units, query).catch((error: NoAnswer) => error);
  if (found instanceof Error) {
    if (questions.length > 1 && !found.isCutShort) return false;
    const why = found.isCutShort ? `no answer within ${answerMs} ms` : found.reason;
    for (const { reject } of questions) reject(new Error(why));
    return true;
  }
  for (const [at, unit] of found.entries()) questions[at]?.resolve(stateOf(unit));
  return true;
}

function stateOf({ field: text, words }: Unit): UnitState {
  const startedUs = Number(text('ActiveEnterTimestampMonotonic')) || 0;
  const isOneshot = text('Type') === 'oneshot';
  const isStandIn = isOneshot || text('Id').endsWith('.target');
  return {
    id: text('Id'),
    isOneshot,
    workers: isStandIn ? words('ConsistsOf') : [],
    load: text('LoadState'),
    active: text('ActiveState'),
    sub: text('SubState'),
    result: text('Result'),
    job: text('Job'),
    restarts: Number(text('NRestarts')) || 0,
    startedMs: startedUs === 0 ? null : startedUs / 1000 - processBegunMs,
    group: text('ControlGroup'),
  };
}

/** Runs a command of systemctl. Returns false if it fails or takes too long; systemd then still has the order. */
export async function orderUnits(
  words: readonly string[],
  units: readonly string[],
  { command: [file, ...before] }: Systemd,
  timeout = answerMs,
): Promise<boolean> {
  const { error } = await execute(file, [...before, ...words, '--', ...units], { timeout });
  return error === null;
}

/** Returns how a unit has ended since its last start, or null if the journal does not tell. */
export async function lastEnd(id: string, { journal }: Systemd): Promise<UnitEnd | null> {
  if (journal === undefined) return null;
  const [file, ...before] = journal;
  const form = ['--boot', '--lines=20', '--output=export', '--output-fields=JOB_TYPE,MESSAGE_ID'];
  const { stdout } = await execute(file, [...before, ...form, '_PID=1', `UNIT=${id}`], {
    timeout: journalMs,
  });
  let job = '';
  let end: UnitEnd | null = null;
  for (const entry of stdout.split('\n\n')) {
    const text = fieldsIn(entry);
    const atMs = Number(text('__MONOTONIC_TIMESTAMP')) / 1000 - processBegunMs;
    const type = text('JOB_TYPE');
    if (type !== '') job = type;
    if (type === 'stop' || endMessages.includes(text('MESSAGE_ID')))
      end = { isOrdered: job === 'stop', atMs };
    else if (type === 'start') end = null;
  }
  return end;
}

/** Returns whether systemd is about to reboot the server or to switch it off. */
export async function isShuttingDown(systemd: Systemd): Promise<boolean> {
  if (whyNoSystemd(systemd) !== null) return false;
  const [file, ...before] = systemd.command;
  const { stdout } = await execute(file, [...before, 'is-system-running'], { timeout: answerMs });
  return stdout.trim() === 'stopping';
}

/** Returns why systemd cannot be asked at all, or null. */
export function whyNoSystemd({ root }: Systemd): string | null {
  const isRunning = existsSync(join(root, 'run/systemd/system'));
  return isRunning ? null : 'systemd is not running on this server';
}

/** Returns the path of a file of a control group, or null if the group does not have it. */
export function groupFile({ root }: Systemd, group: string, name: string): string | null {
  const paths = groupFolders.map((folder) => join(root, folder, group, name));
  return paths.find((path) => existsSync(path)) ?? null;
}
