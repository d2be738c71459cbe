/** Runs the programs with which `sync` looks at a server and changes it. */
import { HoldfastError } from '../errors.ts';
import { answerOf } from '../system/answer.ts';
import { execute } from '../system/spawn.ts';

const env = { PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', HOME: '/root' };
export const programOptions = { env, cwd: '/', maxBuffer: 64 << 20 };
export const queryOptions = { ...programOptions, timeout: 60_000 };

/** Returns the lines of an answer. `notFound` is the exit status for a name that is unknown. */
export async function query(program: string, args: readonly string[], notFound = 0) {
  const text = await answerOf(program, args, { ...queryOptions, notFound });
  return text.split('\n').filter((line) => line !== '');
}

/** Throws HF-SYNC-007 if the program fails. */
export async function change(program: string, args: readonly string[], shown?: string) {
  const { error, stderr } = await execute(program, args, programOptions);
  if (error === null) return;
  const command = (shown ?? [program, ...args].join(' ')).slice(0, 200);
  const reason = stderr.trim().split('\n').slice(-3).join(' ') || `its status is ${error.code}`;
  throw new HoldfastError('HF-SYNC-007', { command, reason });
}
