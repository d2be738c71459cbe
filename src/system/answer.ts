/** Asks programs for facts. One that fails has said nothing, which differs from an empty answer. */
import type { ExecFileException, ExecFileOptions } from 'node:child_process';
import { HoldfastError } from '../errors.ts';
import { execute } from './spawn.ts';

export interface AnswerOptions extends ExecFileOptions {
  /** The exit status with which the program says that it has found nothing, or not everything. */
  readonly notFound?: number | undefined;
}

/** Returns true if a program was ended because it took too long or printed too much. */
export const isCutShort = ({ killed, code }: ExecFileException): boolean =>
  killed === true || code === 'ERR_CHILD_PROCESS_STDIO_MAXBUFFER';

export class NoAnswer extends HoldfastError<'HF-AGENT-110'> {
  readonly reason: string;
  readonly isCutShort: boolean;

  constructor(words: readonly string[], cause: ExecFileException | string, stderr = '') {
    const reason = typeof cause === 'string' ? cause : reasonOf(cause, stderr);
    super('HF-AGENT-110', { command: words.join(' ').slice(0, 200), reason });
    this.reason = reason;
    this.isCutShort = typeof cause !== 'string' && isCutShort(cause);
  }
}

function reasonOf({ code, killed, signal, message }: ExecFileException, stderr: string): string {
  if (code === 'ENOENT') return 'the program is not installed';
  if (typeof code === 'string') return message;
  if (killed === true) return 'it exceeded its time limit';
  return stderr.trim().split('\n')[0] || (signal ? `signal ${signal}` : `exit status ${code}`);
}

/** Returns what a program prints within its time limit, by default 10 s. Rejects with `NoAnswer`. */
export async function answerOf(
  program: string,
  args: readonly string[],
  { notFound = 0, ...options }: AnswerOptions = {},
): Promise<string> {
  // A program could handle another signal, and exit as if it had finished.
  const limit = { timeout: 10_000, killSignal: 'SIGKILL' } as const;
  const { error, stdout, stderr } = await execute(program, args, { ...limit, ...options });
  if (error === null || error.code === notFound) return stdout;
  throw new NoAnswer([program, ...args], error, stderr);
}
