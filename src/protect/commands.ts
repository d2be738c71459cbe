/** Runs the programs with which `protect` looks at a server and changes it. */
import { fieldsIn } from '../checkers/systemctl.ts';
import { HoldfastError } from '../errors.ts';
import { execute } from '../system/spawn.ts';

const env = { PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', HOME: '/root' };
const options = { env, cwd: '/', timeout: 20_000, maxBuffer: 16 << 20 };
const changeMs = 600_000;

export const unique = <T>(all: readonly T[]): T[] => [...new Set(all)];
const linesIn = (text: string): string[] => text.split('\n').filter((line) => line !== '');

/** Returns a text as one word of a shell command. */
export const quoted = (word: string): string =>
  /^[\w/.@-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;

/** Returns the lines that a program prints, whether or not it succeeds. */
export async function linesOf(program: string, ...args: readonly string[]): Promise<string[]> {
  return linesIn((await execute(program, args, options)).stdout);
}

/** Throws HF-PROTECT-022 if the program fails. */
export async function run(program: string, ...args: readonly string[]): Promise<void> {
  const { error, stderr } = await execute(program, args, { ...options, timeout: changeMs });
  if (error === null) return;
  const command = [program, ...args].join(' ').slice(0, 200);
  const reason = linesIn(stderr).slice(0, 3).join(' ') || error.message;
  throw new HoldfastError('HF-PROTECT-022', { command, reason });
}

export async function systemctl(verb: string, units: readonly string[]): Promise<void> {
  if (units.length > 0) await run('systemctl', verb, '--', ...units);
}

/** Runs a command of a preset. */
export async function shell(
  command: string,
  units: readonly string[],
  dirs: readonly string[] = [],
) {
  const vars = { ...env, SERVICES: units.join(' '), DIRS: dirs.join('\n') };
  const { error, stdout } = await execute('sh', ['-c', command], { ...options, env: vars });
  return { ok: error === null, lines: linesIn(stdout) };
}

export interface Unit {
  readonly id: string;
  readonly isActive: boolean;
  readonly field: (property: string) => string;
  /** The words of properties, each of which may have several lines. */
  readonly words: (...properties: readonly string[]) => string[];
}

export async function readUnit(name: string): Promise<Unit> {
  const lines = await linesOf('systemctl', 'show', '--', name);
  const field = fieldsIn(lines.join('\n'));
  const words = (...properties: readonly string[]): string[] =>
    lines
      .filter((line) => properties.some((property) => line.startsWith(`${property}=`)))
      .flatMap((line) => line.slice(line.indexOf('=') + 1).match(/[^\s"]+/g) ?? [])
      .map((word) => word.replaceAll('\\\\', '\\'));
  const isActive = ['active', 'activating', 'reloading'].includes(field('ActiveState'));
  return { id: field('Id') || name, isActive, field, words };
}

export const readUnits = (names: readonly string[]): Promise<Unit[]> =>
  Promise.all(unique(names).map(readUnit));
