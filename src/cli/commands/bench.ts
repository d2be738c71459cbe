/**
 * bench: runs the benchmarks of this package. Each one is a separate process with its own options.
 */
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { HoldfastError } from '../../errors.ts';
import { packageRoot } from '../../system/version.ts';
import { act, type Run } from '../run.ts';

/** Adds `bench [words…]`. All words are passed on to the benchmark. */
export function benchCommand(program: Command, run: Run): void {
  const command = program
    .command('bench')
    .description('run a benchmark on this machine; without arguments, list the benchmarks')
    .argument('[words...]', 'the benchmark and its options; see docs/reference/benchmarks.md')
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions();
  act(run, command, async () => {
    const file = join(packageRoot, 'dist/bench/main.js');
    if (!existsSync(file)) {
      throw new HoldfastError('HF-CLI-009', { part: 'bench', reason: `${file} does not exist` });
    }
    const child = spawn(process.execPath, [file, ...command.args], { stdio: 'inherit' });
    // A terminal sends Ctrl-C to both processes, and the benchmark has to clean up before this one
    // ends.
    const ignored = () => {};
    const end = () => child.kill('SIGTERM');
    process.on('SIGINT', ignored);
    process.on('SIGTERM', end);
    run.exitCode = await new Promise<number>((resolve, reject) => {
      child.once('error', reject);
      child.once('exit', (code) => resolve(code ?? 1));
    });
    process.off('SIGINT', ignored);
    process.off('SIGTERM', end);
  });
}
