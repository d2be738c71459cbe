/** Runs npm and other programs outside the checkout. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { packageRoot } from '../../src/system/version.ts';

/** The settings of the npm that runs the tests must not apply to those that the tests run. */
const env = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !name.startsWith('npm_')),
);

export async function run(
  cwd: string,
  program: string,
  ...words: readonly string[]
): Promise<string> {
  const options = { cwd, env, timeout: 1_000_000, maxBuffer: 16 << 20 };
  return (await promisify(execFile)(program, words, options)).stdout.trim();
}

/** Packs the checkout into a folder, and returns the name of the archive. */
export function pack(folder: string): Promise<string> {
  // Without --ignore-scripts, npm would build the checkout while other tests run from it.
  const words = ['pack', '--ignore-scripts', '--silent', `--pack-destination=${folder}`];
  return run(packageRoot, 'npm', ...words);
}
