import { userInfo } from 'node:os';
import { createInterface } from 'node:readline';
import { type AgentClient, connectAgent } from '../client/client.ts';
import { type Paths, paths } from '../system/paths.ts';

/** The environment of a command: its streams, paths and clock. Tests pass their own. */
export interface Io {
  out(text: string): void;
  err(text: string): void;
  /** Whether standard output is a terminal. */
  readonly tty: boolean;
  readonly color: boolean;
  readonly columns: number;
  /** Whether standard input and stderr are both terminals, so that a person can be asked. */
  readonly canAsk: boolean;
  /**
   * Asks a question on stderr and returns the line that was entered, or an empty string at the end
   * of the input. With `isSecret`, the terminal does not show what is typed.
   */
  ask(question: string, isSecret?: boolean): Promise<string>;
  readonly paths: Paths;
  /**
   * Returns a signal that aborts at Ctrl-C. After this call, Ctrl-C does not end the process by
   * itself.
   */
  untilInterrupt(): AbortSignal;
  nowMs(): number;
  connect(): AgentClient;
}

/** Returns the environment of this process. */
export function processIo(): Io {
  const where = paths();
  const tty = process.stdout.isTTY === true;
  // The reader of a pipe may close it early (`holdfast log | head`), which is not an error.
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') process.exit(0);
    throw error;
  });
  return {
    out: (text) => void process.stdout.write(text),
    err: (text) => void process.stderr.write(text),
    tty,
    color: tty && (process.env['NO_COLOR'] ?? '') === '',
    columns: process.stdout.columns ?? 100,
    canAsk: process.stdin.isTTY === true && process.stderr.isTTY === true,
    ask,
    paths: where,
    untilInterrupt,
    nowMs: () => Date.now(),
    connect: () =>
      connectAgent({
        socketPath: where.agentSocket,
        by: () => ({ person: loginName(), from: '' }),
      }),
  };
}

/** Returns who is at the keyboard: with sudo, the person who called it. */
function loginName(): string {
  const behindSudo = process.env['SUDO_USER'] ?? '';
  if (behindSudo !== '') return behindSudo;
  try {
    return userInfo().username;
  } catch {
    // The user has no entry in /etc/passwd.
    return `uid ${process.getuid?.()}`;
  }
}

async function ask(question: string, isSecret = false): Promise<string> {
  // On a terminal, readline echoes the keys itself, and without an output it has nowhere to do so.
  const shown = isSecret ? { terminal: true } : { output: process.stderr };
  const lines = createInterface({ input: process.stdin, ...shown });
  if (isSecret) process.stderr.write(question);
  try {
    return await new Promise((resolve) => {
      lines.once('close', () => resolve(''));
      lines.question(question, resolve);
    });
  } finally {
    lines.close();
    if (isSecret) process.stderr.write('\n');
  }
}

function untilInterrupt(): AbortSignal {
  const stop = new AbortController();
  process.once('SIGINT', () => stop.abort());
  return stop.signal;
}
