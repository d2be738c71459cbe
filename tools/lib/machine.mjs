/**
 * Checks what the machine needs before anything can be built: Node, and packages of the
 * distribution.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root, say, StepError } from './step.mjs';

const nodeFloor = [20, 17];

/** Throws if this Node is older than `engines` in package.json requires. */
export function needNode(version = process.versions.node) {
  const [major, minor] = version.split('.').map(Number);
  if (major > nodeFloor[0] || (major === nodeFloor[0] && minor >= nodeFloor[1])) return;
  throw new StepError(
    `Node ${nodeFloor.join('.')} or newer is needed, this is ${version}. Debian and Ubuntu users ` +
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
 * Returns the units to mask before these packages are installed. Debian would start them, and they would listen on the
 * network, although the tests need only their programs.
 */
function unitsToMask(packages) {
  const masks = Object.assign({}, ...Object.values(readTable()).map((group) => group.masked));
  return packages.flatMap((name) => masks[name] ?? []);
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
 * Installs the missing packages of these groups. Without root, it throws an error that contains the
 * command to run. On a machine without dpkg, it prints the names of the packages and continues,
 * because they may be installed under other names.
 */
export function needPackages(groups, isRoot = process.getuid() === 0) {
  const packages = packagesOf(groups);
  const missing = missingOf(packages);
  if (missing === null) {
    say(`this is not a Debian or Ubuntu machine; needed are: ${packages.join(' ')}`);
    return;
  }
  if (missing.length === 0) return;
  const line = `apt-get install --no-install-recommends ${missing.join(' ')}`;
  const units = unitsToMask(missing);
  const mask = units.length === 0 ? null : `systemctl mask ${units.join(' ')}`;
  if (!isRoot) {
    throw new StepError(
      `${missing.length} packages are missing and only root can install them. Run:\n` +
        (mask === null ? '' : `  sudo ${mask}\n`) +
        `  sudo apt-get update && sudo ${line}`,
    );
  }
  if (mask !== null) {
    say(mask);
    // On a machine without systemd, this fails and leaves the decision to the machine's policy-rc.d.
    spawnSync('systemctl', ['mask', ...units], { stdio: 'ignore' });
  }
  say(line);
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  for (const args of [
    ['update', '-qq'],
    ['install', '-y', '-qq', '--no-install-recommends', ...missing],
  ]) {
    const run = spawnSync('apt-get', args, {
      env,
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    if (run.status === 0) continue;
    process.stderr.write(`${run.stdout ?? ''}${run.stderr ?? ''}`);
    throw new StepError(`apt-get ${args[0]} failed; when it is repaired, run again: ${line}`);
  }
}
