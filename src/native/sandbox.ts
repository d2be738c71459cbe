/** The typed interface to native/replica/worker/sandbox.h: a program on a disposable view of this server. */
import { createInterface } from 'node:readline';
import { start } from '../system/spawn.ts';
import { encodeValue, replicaProgram } from './replica.ts';

export interface SandboxOptions {
  readonly command: readonly string[];
  /** The replicated directories, and the folder of their journal. */
  readonly dirs: readonly string[];
  readonly state: string;
  readonly addresses: readonly string[];
  readonly memoryBytes: number;
  /** A folder for the changes in `dirs`, which is created and removed. */
  readonly scratch: string | null;
}

export interface Sandbox {
  /** Killing this process ends all others. Null if there is no sandbox. */
  readonly pid: Promise<number | null>;
  /** Resolves when nothing is left of it: with null, or with why it could not be made. */
  readonly ended: Promise<string | null>;
  /** Makes the view, and runs the command with one line of input. Resolves with its first line of output, if any. */
  run(input: string): Promise<string | null>;
  /** Ends everything in it, as the death of this process would. */
  end(): void;
}

const notMade = 3;

export function openSandbox(options: SandboxOptions): Sandbox {
  const words = Object.entries({
    dir: options.dirs,
    state: [options.state],
    address: options.addresses,
    memory: [String(options.memoryBytes)],
    scratch: options.scratch === null ? [] : [options.scratch],
  }).flatMap(([key, values]) => values.map((value) => `${key}=${encodeValue(value)}`));
  const args = ['--sandbox', `sandbox ${words.join(' ')}`, ...options.command];
  const { LANG, HOLDFAST_ROOT } = process.env;
  const env = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', LANG, HOLDFAST_ROOT };
  const child = start(replicaProgram, args, { cwd: '/', detached: true, env });
  let said = '';
  child.stderr
    ?.setEncoding('utf8')
    .on('data', (text: string) => (said = (said + text).slice(-900)));
  child.stdin?.on('error', () => undefined); // 'close' follows
  const ended = new Promise<string | null>((resolve) => {
    child.on('error', (error) => resolve(error.message));
    child.on('close', (code) => resolve(code === notMade ? said.trim() : null));
  });
  const lines = child.stdout && createInterface(child.stdout)[Symbol.asyncIterator]();
  const nextLine = async (): Promise<string | null> => {
    const next = await Promise.race([lines?.next(), ended.then(() => undefined)]);
    return next === undefined || next.done === true ? null : next.value;
  };
  return {
    pid: nextLine().then((line) => (line === null ? null : Number(line))),
    ended,
    run(input) {
      child.stdin?.write(`\n${input}\n`);
      return nextLine();
    },
    end: () => void child.stdin?.destroy(),
  };
}
