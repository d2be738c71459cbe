/** Lists everything that the whole suite consists of, runs any part of it, and records the results. */
import { readResults, recorder } from './results.mjs';
import { inForeground, isInterruption, say } from './step.mjs';
import {
  needsDocker,
  needsLibvirt,
  needsRelease,
  needsTrixieApplications,
  releases,
  sanitizerOf,
  testFiles,
} from './tiers.mjs';

/** The checks that have no test file, each with the program of tools/ that makes it. */
const checks = {
  check: ['check.mjs'],
  native: ['native-tests.mjs', '--variant', 'plain'],
  lintian: ['test-package.mjs', 'lintian'],
  reproducible: ['test-package.mjs', 'reproducible'],
};

const programOfTier = {
  unit: ['test.mjs'],
  smoke: ['test.mjs'],
  system: ['test.mjs', '--system'],
  long: ['test.mjs', '--long'],
  package: ['test-package.mjs'],
  vm: ['test-vm.mjs'],
};
const tierOf = (file) => file.split('/')[1];

/** Returns the paths of all test files and the names of the checks, with the quick ones first. */
export const everything = () => [
  'check',
  ...testFiles(['unit', 'smoke', 'system']),
  'native',
  ...testFiles(['long', 'package']),
  'lintian',
  'reproducible',
  ...testFiles(['vm']),
];

/** Returns whether `.ci/run` takes this only when its turn has come. The guests are too slow even for that. */
export const takesTurns = (name) =>
  ['lintian', 'reproducible'].includes(name) || ['long', 'package'].includes(tierOf(name));

/** Names the build that a test needs. Tests of one kind run together, and a failed build stops only them. */
export function kindOf(name) {
  const tier = tierOf(name);
  // The tests of the sanitizers include the C++ tests, the library is installed from git, and each guest has its disk.
  const isApart = sanitizerOf(name) || name.startsWith('test/package/library') || tier === 'vm';
  if (name in checks || isApart) return name;
  if (tier !== 'package') return tier === 'smoke' ? 'unit' : tier;
  const needs = { docker: needsDocker, libvirt: needsLibvirt, trixie: needsTrixieApplications };
  const roots = Object.keys(needs).filter((root) => needs[root](name));
  return [tier, ...roots, ...releases.filter((release) => needsRelease(release)(name))].join(' ');
}

/**
 * Runs these tests and checks, also after a failure, and writes each result to the record as soon as it is known.
 * Resolves with the exit code.
 */
export async function runAndRecord(names, file, commit) {
  const record = recorder(file, commit);
  const kinds = new Map(names.map((name) => [name, kindOf(name)]));
  const failed = [];
  for (const kind of new Set(kinds.values())) {
    const own = names.filter((name) => kinds.get(name) === kind);
    const [program, ...args] = checks[kind] ?? [...programOfTier[tierOf(own[0])], ...own];
    // The runner records each test file, but that of a sanitizer has passed only once the C++ tests have too.
    const isWhole = kind in checks || sanitizerOf(kind) !== undefined;
    const env = {
      ...process.env,
      HOLDFAST_NO_SKIPS: '1',
      HOLDFAST_RESULTS: isWhole ? '' : `${commit} ${file}`,
    };
    const startedMs = performance.now();
    const code = await inForeground(process.execPath, [`tools/${program}`, ...args], env);
    if (isInterruption(code)) return code;
    const seconds = Math.ceil((performance.now() - startedMs) / 1000);
    if (isWhole) record(kind, { result: code === 0 ? 'passed' : 'failed', seconds });
    if (code === 0) continue;
    const results = readResults(file);
    const hasPassed = (name) =>
      results[name]?.commit === commit && results[name].result !== 'failed';
    const culprits = own.filter((name) => !hasPassed(name));
    failed.push(...(culprits.length > 0 ? culprits : [`the ${kind} tests`]));
  }
  for (const name of failed) say(`failed or could not start: ${name}`);
  return failed.length > 0 ? 1 : 0;
}
