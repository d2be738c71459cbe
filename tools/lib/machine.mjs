/**
 * Checks what the machine needs before anything can be built: Node, and packages of the
 * distribution.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root, say, StepError } from './step.mjs';

export const nodeFloor = [20, 17];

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
 * Returns the units of these packages that are to be `masked` or `disabled`. Debian would start them, and they would
 * listen on the network, although the demo and the tests need only their programs.
 */
function unitsOf(packages, treatment) {
  const units = Object.assign({}, ...Object.values(readTable()).map((group) => group[treatment]));
  return packages.flatMap((name) => units[name] ?? []);
}

const systemctl = (...args) => spawnSync('systemctl', args, { encoding: 'utf8' });

/** Returns whether systemd manages this machine, and is not merely installed, as in a container. */
function isSystemdRunning() {
  const state = systemctl('is-system-running').stdout?.trim() ?? '';
  return !['', 'offline', 'unknown'].includes(state);
}

/**
 * Returns whether systemd does not have this service yet. It may have it although the package is missing: nginx-full
 * and postgresql-14 bring the same units. An init script that a removed package has left behind does not count.
 */
function isNew(unit) {
  const listed = systemctl('list-unit-files', '--no-legend', unit);
  if (listed.error !== undefined) return false;
  const [, state = 'generated'] = listed.stdout.trim().split(/\s+/);
  return state === 'generated' && systemctl('is-active', unit).stdout.trim() !== 'active';
}

/**
 * Runs `install` so that these services do not start, and leaves them disabled, also if it fails or is interrupted.
 * They are masked only meanwhile, so `systemctl enable --now` is all that somebody who wants them needs.
 */
function withoutStarting(units, install) {
  if (units.length === 0) return install();
  // Ctrl-C then ends apt-get alone, which counts as a failure.
  const ignore = () => {};
  process.on('SIGINT', ignore);
  // A runtime mask creates /run/systemd/system, which tells all packages that systemd is running. If it is not, their
  // scripts then fail to reach it.
  const masks = isSystemdRunning();
  if (masks) systemctl('mask', '--runtime', ...units);
  try {
    install();
  } finally {
    if (masks) systemctl('unmask', '--runtime', ...units);
    for (const unit of units) {
      if (systemctl('disable', unit).status !== 0) continue;
      say(`${unit} is disabled; if you want it, run: systemctl enable --now ${unit}`);
    }
    process.off('SIGINT', ignore);
  }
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
  const units = unitsOf(missing, 'masked');
  const unwanted = unitsOf(missing, 'disabled').filter(isNew);
  const mask = units.length === 0 ? null : `systemctl mask ${units.join(' ')}`;
  if (!isRoot) {
    throw new StepError(
      `${missing.length} packages are missing and only root can install them. Run:\n` +
        (mask === null ? '' : `  sudo ${mask}\n`) +
        `  sudo apt-get update && sudo ${line}` +
        (unwanted.length === 0 ? '' : `\n  sudo systemctl disable --now ${unwanted.join(' ')}`),
    );
  }
  if (mask !== null) {
    say(mask);
    // On a machine without systemd, this fails and leaves the decision to the machine's policy-rc.d.
    systemctl('mask', ...units);
  }
  say(line);
  withoutStarting(unwanted, () => aptInstall(missing, line));
}

function aptInstall(missing, line) {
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
