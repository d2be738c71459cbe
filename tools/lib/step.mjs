import { spawn, spawnSync } from 'node:child_process';
import { constants } from 'node:os';
import { dirname, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The root folder of the repository. */
export const root = resolve(dirname(fileURLToPath(import.meta.url)), '../..');

/** An error that is reported as a single sentence, without a stack. */
export class StepError extends Error {}

/** Prints a line about the current step. */
export function say(line) {
  process.stdout.write(`holdfast: ${line}\n`);
}

/**
 * Runs `main` and reports a StepError as a line on stderr, with exit code 1. `main` may return an
 * exit code.
 */
export async function runMain(main) {
  try {
    process.exitCode = (await main()) ?? 0;
  } catch (error) {
    const isForeign = error.code === 'EACCES' && error.path?.startsWith(root);
    if (!(error instanceof StepError) && !isForeign) throw error;
    const message = isForeign
      ? `you may not change ${error.path}. If another user has built this checkout, build it as that user again, or take it over with chown -R.`
      : error.message;
    process.stderr.write(`holdfast: ${message}\n`);
    process.exitCode = 1;
  }
}

/** Runs a command and prints its output only if it fails. Then throws a StepError. */
export function quietly(what, command, args) {
  const started = Date.now();
  const run = spawnSync(command, args, {
    cwd: root,
    encoding: 'utf8',
    maxBuffer: 64 << 20,
    stdio: ['ignore', 'pipe', 'pipe'],
    // The output goes through a pipe, but some tools still colour it if CI is set.
    env: process.stdout.isTTY === true ? process.env : { ...process.env, NO_COLOR: '1' },
  });
  if (run.error !== undefined) throw new StepError(`${what}: ${run.error.message}`);
  if (run.status !== 0) {
    process.stdout.write(run.stdout);
    process.stderr.write(run.stderr);
    throw new StepError(`${what} failed (${run.signal ?? `exit code ${run.status}`})`);
  }
  say(`${what}: done in ${((Date.now() - started) / 1000).toFixed(1)} s`);
}

/**
 * Runs a command on this terminal and resolves with its exit code. Signals that the terminal sends
 * to both processes are left to the child, so that it can clean up. SIGTERM, which only this
 * process receives, is passed on.
 */
export function inForeground(command, args, env = process.env) {
  return new Promise((done, fail) => {
    const child = spawn(command, args, { cwd: root, stdio: 'inherit', env });
    const ignored = () => {};
    const pass = () => child.kill('SIGTERM');
    process.on('SIGINT', ignored);
    process.on('SIGTERM', pass);
    child.on('error', fail);
    child.on('exit', (code, signal) => {
      process.off('SIGINT', ignored);
      process.off('SIGTERM', pass);
      done(signal === null ? code : 128 + constants.signals[signal]);
    });
  });
}

/** Returns whether this is the exit code of a program that was told to end. */
export const isInterruption = (code) => [129, 130, 143].includes(code);
