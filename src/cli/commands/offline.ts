/** offline: runs a command, such as `apt upgrade`, while this server is evacuated and its services cannot start. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Command } from 'commander';
import type { AgentClient } from '../../client/client.ts';
import { HoldfastError } from '../../errors.ts';
import { tryLock } from '../../native/flock.ts';
import { errnoOf } from '../../system/durable.ts';
import { execute } from '../../system/spawn.ts';
import type { Io } from '../io.ts';
import { act, type CommonOptions, type Run } from '../run.ts';
import { order, undo } from './evacuate.ts';

interface OfflineOptions extends CommonOptions {
  readonly force?: boolean;
}

const signals = ['SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGHUP'] as const;
/** The command may have upgraded Holdfast itself, whose agent then needs a moment. */
const agentMs = 60_000;

const statusOf = (signal: NodeJS.Signals): number => 128 + constants.signals[signal];

export function offlineCommand(program: Command, run: Run): void {
  const command = program
    .command('offline')
    .description(
      'evacuate this server, run a command such as `apt upgrade`, and bring the server back',
    )
    .argument('<command...>', 'the command and its arguments; its exit code is passed on')
    .option('--force', 'accept the interruptions that `evacuate --dry-run` shows')
    .passThroughOptions();
  act(run, command, async ({ force = false }: OfflineOptions) => {
    const { io } = run;
    const [file = '', ...args] = command.args;
    const client = io.connect();
    const { node } = await client.status();
    const found = await execute('sh', ['-c', 'command -v -- "$1"', 'sh', file], {});
    if (found.error !== null)
      throw new HoldfastError('HF-EVACUATE-011', { file, reason: 'it was not found' });
    const lock = tryLock(join(io.paths.run, 'offline.lock'));
    if (lock === null) throw new HoldfastError('HF-EVACUATE-012', { node });
    const job = new Job();
    try {
      io.out(`evacuating ${node}\n`);
      await client.ask({ ...order, path: '/evacuate', json: { force, offline: true } });
      // Nothing is printed until the server is back, because writing to a lost terminal would end this process.
      try {
        run.exitCode = await job.run(file, args);
      } finally {
        await comeBack(io, client, node);
      }
    } finally {
      job.end();
      closeSync(lock);
    }
  });
}

/** The operator's command. Until `end`, signals concern only that, so that this process lives to bring the server back. */
class Job {
  readonly #cwd = process.cwd();
  #child: ChildProcess | null = null;
  #interrupted: NodeJS.Signals | null = null;

  constructor() {
    // A process that works in a replicated directory would keep its mirror from starting.
    process.chdir('/');
    for (const signal of signals) process.on(signal, this.#onSignal);
  }

  readonly #onSignal = (signal: NodeJS.Signals): void => {
    this.#interrupted = signal;
    // The terminal sends the other two to the command itself.
    if (signal === 'SIGTERM' || signal === 'SIGHUP') this.#child?.kill(signal);
  };

  /** Resolves with the exit status, as a shell reports it. */
  async run(file: string, args: readonly string[]): Promise<number> {
    if (this.#interrupted !== null) return statusOf(this.#interrupted);
    try {
      this.#child = spawn(file, args, { stdio: 'inherit', cwd: this.#cwd });
      const [code, signal] = (await once(this.#child, 'exit')) as [number | null, NodeJS.Signals];
      return code ?? statusOf(signal);
    } catch (error) {
      throw new HoldfastError('HF-EVACUATE-011', { file, reason: errnoOf(error) });
    }
  }

  end(): void {
    for (const signal of signals) process.off(signal, this.#onSignal);
  }
}

async function comeBack(io: Io, client: AgentClient, node: string): Promise<void> {
  for (const byMs = io.nowMs() + agentMs; ; await delay(1000)) {
    try {
      return await undo(io, client, node, {});
    } catch (error) {
      if (!(error instanceof HoldfastError) || error.code !== 'HF-API-010') throw error;
      if (io.nowMs() > byMs) throw new HoldfastError('HF-EVACUATE-013', { node });
    }
  }
}
