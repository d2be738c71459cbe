/** Calls native/Makefile, which builds the test programs of the native engines. */
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { inForeground, root, StepError } from './step.mjs';

const folder = join(root, 'build/native-tests');
const options = ['--silent', '--no-print-directory', '-C', join(root, 'native')];

/**
 * Builds a program, such as `asan/beat_test`, and returns its path.
 * @param {string} program
 */
export async function make(program) {
  mkdirSync(folder, { recursive: true });
  // Variants share objects, so commands that run at the same time take turns.
  const args = ['--no-fork', folder, 'make', ...options, `-j${availableParallelism()}`, program];
  if ((await inForeground('flock', args)) !== 0) throw new StepError(`${program} does not compile`);
  return join(folder, program);
}

/**
 * Maps the name of each suite to its doctest filter for TSan, which is empty if no case runs with it.
 * @returns {Map<string, string>}
 */
export function listSuites() {
  let text;
  try {
    text = execFileSync('make', [...options, 'list'], { encoding: 'utf8' });
  } catch (error) {
    throw new StepError(`make cannot list the native suites (${error.code ?? 'see above'})`);
  }
  return new Map([...text.matchAll(/^(.+)\t(.*)$/gm)].map(([, name, filter]) => [name, filter]));
}
