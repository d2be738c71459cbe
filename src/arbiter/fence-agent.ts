/**
 * Controls the power switches of servers with programs from the package fence-agents, or with custom programs
 * that have the same interface. They read their options from standard input, one `key=value` on each line, with
 * `action=off|on|status`. After `status`, they exit with 0 if the server is on, with 2 if it is off, and with
 * another code if its state is unknown.
 * https://github.com/ClusterLabs/fence-agents/blob/main/doc/FenceAgentAPI.md
 */
import { accessSync, closeSync, constants, fstatSync, openSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { decodeText } from '../config/text.ts';
import { start } from '../system/spawn.ts';
import { messageOf } from '../errors.ts';

/** One power supply of a server, as described by a block of the server's file. */
export interface PowerSwitch {
  /** Name of the program, or its absolute path. */
  readonly program: string;
  /** The options that the program receives, without the action. */
  readonly options: readonly string[];
  /** The line of `agent=`, which distinguishes two blocks with the same program. */
  readonly line: number;
}

const searchPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
const fileMax = 64 * 1024;
/** Maximum length of an agent's output that is kept. */
const saidMax = 500;
const isOn = 0;
const isOff = 2;
const statusPauseMs = 500;
const isAgent = /^agent=/i;
const isAction = /^action=/i;
const isAddress = /^(ip|ipaddr)=/;
const isSecret = /passw|secret|key/i;
/** Options that distinguish the power supply of one server from that of another. */
const isPlace = /^(ip|ipaddr|plug|port)=/;

/**
 * Reads the file of one server, which has a line `agent=fence_…` and the agent's own options for each of its power
 * supplies. It contains passwords, so only its owner may have access. Throws an Error that says what is wrong.
 */
export function readSwitches(path: string): PowerSwitch[] {
  let text: string;
  let fd = -1;
  try {
    fd = openSync(path, 'r');
    const { mode, uid, size } = fstatSync(fd);
    if ((mode & 0o077) !== 0 || uid !== process.getuid?.()) {
      throw new Error('it holds a password: `chown root` and `chmod 600` it');
    }
    if (size > fileMax) throw new Error('it is too large');
    const bytes = readFileSync(fd);
    text = decodeText(bytes) ?? bytes.toString('utf8');
  } catch (error) {
    throw new Error(`${path}: ${messageOf(error)}`);
  } finally {
    if (fd >= 0) closeSync(fd);
  }
  try {
    return parseSwitches(text);
  } catch (error) {
    throw new Error(`${path}: ${messageOf(error)}`);
  }
}

/**
 * Returns the power switches of the server `node`, from its file in the folder, for use by the server `user`.
 * Throws an Error that says why `user` cannot use them.
 */
export function switchesOf(folder: string, node: string, user: string): readonly PowerSwitch[] {
  const file = join(folder, `${node}.conf`);
  const switches = readSwitches(file);
  const why = whyOwnPower(switches, ownSwitches(folder, user));
  if (why !== null) throw new Error(`${file}: ${why}`);
  return switches;
}

/**
 * Returns the switches of this server itself. Only the other server uses them; here, they only show what must not
 * be switched off.
 */
function ownSwitches(folder: string, user: string): readonly PowerSwitch[] {
  try {
    return readSwitches(join(folder, `${user}.conf`));
  } catch {
    return [];
  }
}

/** Returns true if the program is installed here and may be run. */
export function isInstalled({ program }: PowerSwitch): boolean {
  return searchPath.split(':').some((folder) => {
    try {
      accessSync(resolve(folder, program), constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}

/** Messages give line numbers and never quote a line, because it may contain a password. */
function parseSwitches(text: string): PowerSwitch[] {
  // trim() also removes the byte order mark that some editors write.
  const lines = text.split(/\r\n|\n|\r/).map((line, at) => ({ text: line.trim(), at: at + 1 }));
  const used = lines
    .filter((line) => line.text !== '' && !line.text.startsWith('#'))
    .map((line) => ({ text: plainOption(line.text), at: line.at }));
  const bad = used.find((line) => !/^[A-Za-z0-9_-]+=/.test(line.text) || isAction.test(line.text));
  if (bad !== undefined)
    throw new Error(`line ${bad.at} does not have the form key=value, or sets the action`);
  const agents = used.filter((line) => isAgent.test(line.text));
  const [first, second] = agents;
  if (first === undefined) throw new Error('a line agent=fence_… is missing');
  // With only one power supply, the order of the lines does not matter.
  if (second !== undefined && used[0] !== first) {
    throw new Error(
      `line ${used[0]?.at} precedes the first agent= line, with which each block must begin`,
    );
  }
  const switches = agents.map((agent, n): PowerSwitch => {
    const program = agent.text.slice('agent='.length).trim();
    if (!/^(\/[\w./+-]+|[\w.+-]+)$/.test(program)) {
      const why = program === '' ? '' : ': a bare name, or an absolute path, without spaces';
      throw new Error(`line ${agent.at}: agent=fence_… is missing${why}`);
    }
    const until = agents[n + 1]?.at ?? Infinity;
    const isOwn = (at: number): boolean => second === undefined || (at > agent.at && at < until);
    const own = used.filter((line) => line !== agent && isOwn(line.at));
    return { program, options: own.map((line) => line.text), line: agent.at };
  });
  for (const [n, one] of switches.entries()) {
    const twin = switches.slice(0, n).find((other) => isSame(one, other));
    if (twin === undefined) continue;
    throw new Error(
      `the block at line ${one.line} repeats the one at line ${twin.line}, but each block must be a separate power supply`,
    );
  }
  return switches;
}

/**
 * Converts a line as people write it (`key = "value"  # comment`) to `key=value`. The agents would treat quotation
 * marks and comments as part of the value. In a name or a password, a # may belong to the value, so it stays.
 */
function plainOption(line: string): string {
  const [, key = '', value = ''] = /^([\w-]+)(?:\s+=\s*|=)(.*)$/.exec(line) ?? [];
  if (key === '') return line;
  const quoted = /^\s*(["'])(.*)\1(?:\s+#.*)?$/.exec(value)?.[2];
  const isPlain = /^[\d.:a-f]+\s+#/i.test(value) && !isSecret.test(key);
  const hasRemark = isPlain || isAgent.test(`${key}=`);
  return `${key}=${quoted ?? (hasRemark ? value.replace(/\s+#.*$/, '') : value)}`;
}

function isSame(one: PowerSwitch, other: PowerSwitch): boolean {
  const text = ({ program, options }: PowerSwitch): string =>
    JSON.stringify([program, ...options.toSorted()]);
  return text(one) === text(other);
}

/**
 * Returns an error if this server would cut its own power, or null. A block that is in the files of both servers
 * was copied and not changed. Only blocks with an address or an outlet are checked, because a custom program may
 * know by itself which server is the other one.
 */
export function whyOwnPower(
  theirs: readonly PowerSwitch[],
  ours: readonly PowerSwitch[],
): string | null {
  const names = (one: PowerSwitch): boolean => one.options.some((line) => isPlace.test(line));
  const shared = theirs.find((one) => names(one) && ours.some((other) => isSame(one, other)));
  if (shared === undefined) return null;
  return `the block at line ${shared.line} is also in the file of this server, so one of the two is wrong`;
}

/**
 * Switches off all power supplies of a server, and then asks whether they are off. Returns null if all of them are,
 * and otherwise why that is not certain. Every supply is tried, whatever happens to the others. limitMs applies to
 * each run of a program.
 */
export async function powerOff(
  targets: readonly PowerSwitch[],
  limitMs: number,
): Promise<string | null> {
  const untilMs = performance.now() + limitMs;
  const offs = await runAll(targets, 'off', limitMs);
  // Ask only after all of them were switched off: an agent may report "off" for an outlet that another one has
  // switched on since.
  let statuses = await runAll(targets, 'status', limitMs);
  // Agents stop waiting after their own `power_timeout`, although a slow switch may still be at work.
  const isSlow = ({ code }: Outcome, n: number): boolean =>
    code === isOn && /timed out/i.test(offs[n]?.said ?? '');
  while (statuses.some(isSlow) && performance.now() + statusPauseMs < untilMs) {
    await pause(statusPauseMs);
    statuses = await runAll(targets, 'status', limitMs);
  }
  const faults = targets.flatMap((target, n) => {
    const [off, status] = [offs[n], statuses[n]];
    if (off === undefined || status === undefined) return [`${target.program} was not run`];
    // Programs that cannot even start also exit with 2, for example after a syntax error in a shell script or in
    // Python's argparse.
    if (status.code === isOff && off.code !== isOff) return [];
    const [after, before] = [outcomeOf(status), outcomeOf(off)];
    const which =
      targets.length === 1 ? target.program : `${target.program} at line ${target.line}`;
    return [`${which}: off: ${before}; status: ${after === 'done' ? 'it is on' : after}`];
  });
  if (targets.length === 0) return 'it has no power switch';
  return faults.length === 0 ? null : withoutSecrets(faults.join('; '), targets);
}

/** Asks all power supplies of a server for their state, and switches nothing. `fault` says why one did not tell it. */
export async function powerStatus(
  targets: readonly PowerSwitch[],
  limitMs: number,
  signal?: AbortSignal,
): Promise<{ readonly fault: string | null; readonly isOff: boolean }> {
  const outcomes = await runAll(targets, 'status', limitMs, signal);
  const faults = outcomes.flatMap((outcome, n) =>
    outcome.code === isOn || outcome.code === isOff
      ? []
      : [`${targets[n]?.program} at line ${targets[n]?.line}: status: ${outcomeOf(outcome)}`],
  );
  // The same fault must have the same text each time.
  const text = faults.join('; ').replace(/\d{4}-\d\d-\d\d [\d:,]+ /g, '');
  return {
    fault: faults.length === 0 ? null : withoutSecrets(text, targets),
    isOff: outcomes.every(({ code }) => code === isOff),
  };
}

/** Agents quote their command lines, and every user of the console reads the result of an inspection. */
function withoutSecrets(text: string, targets: readonly PowerSwitch[]): string {
  let told = text;
  for (const option of targets.flatMap(({ options }) => options)) {
    const [, key = '', value = ''] = /^([^=]*)=(.*)$/.exec(option) ?? [];
    if (isSecret.test(key) && value !== '') told = told.replaceAll(value, '…');
  }
  return told;
}

/** Returns null if all agents report that their power supplies are on. */
export async function powerOn(
  targets: readonly PowerSwitch[],
  limitMs: number,
): Promise<string | null> {
  const outcomes = (await runAll(targets, 'on', limitMs)).map(outcomeOf);
  const faults = outcomes.flatMap((outcome, n) =>
    outcome === 'done' ? [] : [`${targets[n]?.program}: on: ${outcome}`],
  );
  return faults.length === 0 ? null : faults.join('; ');
}

/**
 * Runs one action for all power supplies, and returns the outcomes in the same order. Switches with different
 * addresses work at the same time. The outlets of one switch are handled one after another, because many switches
 * allow only one session.
 */
async function runAll(
  targets: readonly PowerSwitch[],
  action: string,
  limitMs: number,
  signal?: AbortSignal,
): Promise<Outcome[]> {
  const queues = new Map<string, Promise<Outcome>>();
  const runs = targets.map((target) => {
    const place = target.options.find((line) => isAddress.test(line)) ?? '';
    const key = place.slice(place.indexOf('=') + 1);
    const before = queues.get(key) ?? Promise.resolve();
    const own = before.then(() => run(target, action, limitMs, signal));
    queues.set(key, own);
    return own;
  });
  return Promise.all(runs);
}

interface Outcome {
  /** null if a signal ended it, or if it did not start. */
  readonly code: number | null;
  readonly said: string;
}

function outcomeOf({ code, said }: Outcome): string {
  if (code === 0) return 'done';
  const how = code === null ? 'no end within its time' : `exit ${code}`;
  return said === '' ? how : `${how}, ${said}`;
}

function run(
  target: PowerSwitch,
  action: string,
  limitMs: number,
  signal?: AbortSignal,
): Promise<Outcome> {
  if (signal?.aborted === true) return Promise.resolve({ code: null, said: 'it was cancelled' });
  return new Promise((resolve) => {
    // The program gets its own process group, so that everything it has started ends with it.
    const child = start(target.program, [], {
      detached: true,
      // Python's warnings about Debian's agents would bury their error messages.
      env: { PATH: searchPath, LANG: 'C', PYTHONWARNINGS: 'ignore' },
      stdio: ['pipe', 'pipe', 'pipe'],
    });
    let said = '';
    const timer = setTimeout(() => end('no end within its time'), limitMs);
    const kill = (): void => {
      try {
        if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
      } catch {
        // It has already ended.
      }
    };
    const end = (text: string): void => {
      kill();
      settle(null, text);
    };
    const cancel = (): void => end('it was cancelled');
    signal?.addEventListener('abort', cancel);
    const settle = (code: number | null, text: string): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', cancel);
      child.stdout?.destroy();
      child.stderr?.destroy();
      resolve({ code, said: (text === '' ? said.trim() : text).replaceAll(/\s+/g, ' ') });
    };
    for (const stream of [child.stdout, child.stderr]) {
      stream?.setEncoding('utf8').on('data', (part: string) => {
        said = (said + part).slice(-saidMax);
      });
    }
    child.once('error', (error) => settle(null, error.message));
    child.once('exit', (code, by) => settle(code, by === null ? '' : `ended by ${by}`));
    // An agent that reads nothing closes the pipe. Its exit code tells the result.
    child.stdin?.on('error', () => undefined);
    child.stdin?.end([...target.options, `action=${action}`, ''].join('\n'));
  });
}
