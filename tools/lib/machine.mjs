/**
 * Checks what the machine needs before anything can be built: Node, and packages of the
 * distribution.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root, say, StepError } from './step.mjs';

export const nodeFloor = 26;

/** Throws if this Node is older than `engines` in package.json requires. */
export function needNode(version = process.versions.node) {
  if (Number.parseInt(version, 10) >= nodeFloor) return;
  throw new StepError(
    `Node ${nodeFloor} or newer is needed, this is ${version}. Debian and Ubuntu users ` +
      'find packages of current versions at https://nodejs.org/en/download',
  );
}

const readTable = () => JSON.parse(readFileSync(join(root, 'tools/packages.json'), 'utf8'));

/** Returns the apt packages of some groups in tools/packages.json. */
export function packagesOf(groups) {
  const table = readTable();
  return [...new Set(groups.flatMap((group) => table[group].apt))].sort();
}

/**
 * Returns the packages that are not installed according to dpkg, or null on a machine without dpkg.
 */
function missingOf(packages) {
  const query = spawnSync(
    'dpkg-query',
    ['-W', '-f', '${binary:Package} ${db:Status-Status}\n', ...packages],
    { encoding: 'utf8' },
  );
  if (query.error !== undefined) return null;
  const installed = new Set();
  for (const line of query.stdout.split('\n')) {
    const [name, status] = line.split(' ');
    if (status === 'installed') installed.add(name.replace(/:.*/, ''));
  }
  return packages.filter((name) => !installed.has(name));
}

/** Returns whether packages of these groups are missing. */
export function lackPackages(groups) {
  return (missingOf(packagesOf(groups)) ?? []).length > 0;
}

/**
 * Throws one sentence unless this machine can compile Holdfast. It installs nothing, because npm runs it unasked. On a
 * machine without dpkg, only the programs are looked for.
 */
export function needCompiler() {
  const packages = packagesOf(['build']);
  const isAbsent = (name) => spawnSync(name, ['--version']).error !== undefined;
  const lacksProgram = () => ['g++', 'clang', 'make', 'python3'].some(isAbsent);
  const missing = missingOf(packages) ?? (lacksProgram() ? packages : []);
  if (missing.length === 0) return;
  throw new StepError(
    `Holdfast must be compiled here: run \`apt install ${missing.join(' ')}\` and try again, ` +
      'or take the .deb, which needs no compiler',
  );
}

/**
 * Installs the missing packages of these groups, and leaves their services stopped and disabled. Without root, it throws
 * an error that contains the command to run. On a machine without dpkg, it prints the names of the packages and
 * continues, because they may be installed under other names.
 */
export function needPackages(groups, isRoot = process.getuid() === 0) {
  const packages = packagesOf(groups);
  const missing = missingOf(packages);
  if (missing === null) {
    say(`this is not a Debian or Ubuntu machine; needed are: ${packages.join(' ')}`);
    return;
  }
  if (missing.length === 0) return;
  const args = ['tools/lib/apt-install.sh', ...missing];
  const line = `sh ${args.join(' ')}`;
  if (!isRoot) {
    throw new StepError(
      `${missing.length} packages are missing and only root can install them. ` +
        `This command does so with apt, and starts no service:\n  sudo ${line}`,
    );
  }
  say(`apt-get install --no-install-recommends ${missing.join(' ')}`);
  // Ctrl-C reaches the script, too, and this process waits until it has cleaned up.
  const ignore = () => {};
  process.on('SIGINT', ignore);
  const { status } = spawnSync('sh', args, { cwd: root, stdio: ['ignore', 'inherit', 'inherit'] });
  process.off('SIGINT', ignore);
  if (status === 130 || status === null) throw new StepError('the installation was interrupted');
  if (status !== 0) throw new StepError(`apt-get failed; when it is repaired, run again: ${line}`);
}
