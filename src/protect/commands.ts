/** Runs the programs with which `protect` looks at a server and changes it. */
import { HoldfastError } from '../errors.ts';
import { type AccountKind, lookUpAccounts } from '../system/accounts.ts';
import { answerOf, isCutShort, NoAnswer } from '../system/answer.ts';
import { quoted } from '../system/shell-word.ts';
import { execute } from '../system/spawn.ts';
import { readUnit, readUnits as readEach, type Unit } from '../system/units.ts';

export { quoted, readUnit, type Unit };

const env = { PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', HOME: '/root' };
const options = { env, cwd: '/', timeout: 20_000, maxBuffer: 16 << 20 };
const changeMs = 600_000;

export const unique = <T>(all: readonly T[]): T[] => [...new Set(all)];
const linesIn = (text: string): string[] => text.split('\n').filter((line) => line !== '');

/** With these exit statuses, programs say that they do not know one of the names. */
const notFound: Readonly<Record<string, number>> = { getent: 2, 'dpkg-query': 1 };

/** Returns the lines that a program prints. Rejects with `NoAnswer` if it fails. */
export async function linesOf(program: string, ...args: readonly string[]): Promise<string[]> {
  return linesIn(await answerOf(program, args, { ...options, notFound: notFound[program] }));
}

export const accountsOf = (kind: AccountKind, keys: readonly string[]) =>
  lookUpAccounts(kind, keys, options);

/**
 * Runs a program such as `du`, which goes through any number of things that change meanwhile. At
 * its limit, it is ended and `isWhole` is false. Rejects with `NoAnswer` after any other failure.
 */
export async function scan(program: string, args: readonly string[], timeout = options.timeout) {
  const { error, stdout, stderr } = await execute(program, args, { ...options, timeout });
  const lines = linesIn(stdout.slice(0, stdout.lastIndexOf('\n') + 1));
  if (error !== null && isCutShort(error)) return { lines, isWhole: false };
  const fault = linesIn(stderr).find((line) => !line.endsWith(': No such file or directory'));
  const haveVanished = error?.code === 1 && stderr !== '' && fault === undefined;
  if (lines.length > 0 && (error === null || haveVanished)) return { lines, isWhole: true };
  throw new NoAnswer([program, ...args], error ?? 'it printed nothing', fault ?? stderr);
}

/** Unlike the property UnitFileState, this also knows about init scripts. */
export async function isEnabled({ id, field }: Unit): Promise<boolean> {
  if (field('FragmentPath') === '') return false;
  const args = ['is-enabled', '--', id];
  // The exit status is the same for a disabled unit and for an error.
  const { error, stdout, stderr } = await execute('systemctl', args, options);
  if (stdout !== '') return linesIn(stdout)[0] === 'enabled';
  throw new NoAnswer(['systemctl', ...args], error ?? 'it printed nothing', stderr);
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

export const readUnits = (names: readonly string[]): Promise<Unit[]> => readEach(unique(names));
