/**
 * The record of test results. For each test file, and for each check that has no file, it holds the latest result,
 * its duration in seconds and its commit. CONTRIBUTING.md says how it is used.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './step.mjs';

export const recordName = 'test/results.json';
export const recordFile = join(root, recordName);

export const readResults = (file = recordFile) =>
  existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {};

/** Each entry gets one line, so that git can merge the records of two machines. */
export function writeResults(file, results) {
  const lines = Object.keys(results)
    .sort()
    .map((name) => `  ${JSON.stringify(name)}: ${JSON.stringify(results[name])}`);
  const next = `${file}.${process.pid}`;
  writeFileSync(next, `{\n${lines.join(',\n')}\n}\n`);
  renameSync(next, file);
}

/** Runs git in the repository. Returns the lines of its output, or null if it fails. */
export function git(...args) {
  const { status, stdout } = spawnSync('git', args, { cwd: root, encoding: 'utf8' });
  return status === 0 ? stdout.split('\n').filter(Boolean) : null;
}

/** Returns a function that stores the result of one test file or check in a record. */
export const recorder = (file, commit) => (name, outcome) =>
  writeResults(file, { ...readResults(file), [name]: { ...outcome, commit } });

/** Returns the number of commits since the one of a result. A result that is not from this branch is infinitely old. */
export function ages() {
  const history = git('log', '--format=%H') ?? [];
  const byCommit = new Map(history.map((commit, age) => [commit.slice(0, 8), age]));
  return (entry) => byCommit.get(entry?.commit) ?? Infinity;
}

/**
 * Returns why each name still has to run, as pairs. A pass counts if it is from the commit `since` or a later one, and
 * if the test file has not changed after it.
 */
export function outstanding(names, results, since) {
  const ageOf = ages();
  const limit = ageOf({ commit: since.slice(0, 8) });
  const changes = new Map();
  const changedAfter = (commit) => {
    if (!changes.has(commit)) changes.set(commit, git('diff', '--name-only', commit, '--', 'test'));
    return changes.get(commit);
  };
  const reasonOf = (name, entry) => {
    if (entry === undefined) return 'has never run';
    if (entry.result !== 'passed') return `${entry.result} at ${entry.commit}`;
    if (ageOf(entry) > limit) return `last ran at ${entry.commit}`;
    return changedAfter(entry.commit).includes(name) ? `has changed since ${entry.commit}` : null;
  };
  return names.map((name) => [name, reasonOf(name, results[name])]).filter(([, why]) => why);
}

/** What a file is assumed to take before its first run. */
const unknownSeconds = 240;

/**
 * Returns the name whose last run is oldest, and the next oldest of its kind, as far as their durations fit into
 * `seconds`. Other kinds are left to later runs, because each needs a costly build of its own.
 */
export function stalest(names, records, kindOf, seconds) {
  const ageOf = ages();
  const byAge = (one, other) => Math.sign(ageOf(one) - ageOf(other)) || 0;
  const latest = (name) => records.map((results) => results[name]).toSorted(byAge)[0];
  const sorted = names.toSorted((one, other) => byAge(latest(other), latest(one)));
  const chosen = [];
  let left = seconds;
  for (const name of sorted.filter((one) => kindOf(one) === kindOf(sorted[0]))) {
    const needed = latest(name)?.seconds ?? unknownSeconds;
    if (needed > left && chosen.length > 0) continue;
    chosen.push(name);
    left -= needed;
  }
  return chosen;
}
