/** Installs programs from conda-forge into the user's cache. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';

const cache = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'holdfast');

/** The reason why tests with such programs cannot run here, or false if they can. */
export const noConda: string | false =
  spawnSync('micromamba', ['--version']).status !== 0 && 'needs micromamba';

/** Returns the folder with these packages. With `place`, they are made to run from that path instead. */
export function fromConda(packages: readonly string[], place?: string): string {
  const prefix = join(cache, packages.join('-').replaceAll('=', '-'));
  mkdirSync(cache, { recursive: true });
  const create = ['micromamba', 'create', '--yes', '--quiet', '--prefix', prefix];
  if (place !== undefined) create.push('--relocate-prefix', place);
  const from = ['--override-channels', '--channel', 'conda-forge'];
  // Several test files may get here at once.
  const once = ['sh', '-c', '[ -e "$0" ] || { "$@" && touch "$0"; }', join(prefix, 'installed')];
  execFileSync('flock', [`${prefix}.lock`, ...once, ...create, ...from, ...packages]);
  return prefix;
}
