/**
 * `npm run test:all`: runs every test of every tier that has not passed on this code, and records the results in
 * test/results.json. It continues after a failure, and the next call resumes where this one was ended.
 *
 *   --since COMMIT  also accepts passes on earlier code, back to this commit
 *   --list          only prints what is outstanding, and fails if anything is
 *   --again         also runs what has passed
 *   PATTERN …       considers only the tests whose path contains one of the patterns
 */
import { parseArgs } from 'node:util';
import {
  git,
  outstanding,
  readResults,
  recordFile,
  recordName,
  writeResults,
} from './lib/results.mjs';
import { runMain, say, StepError } from './lib/step.mjs';
import { everything, runAndRecord } from './lib/suite.mjs';
import { matches } from './lib/tiers.mjs';

const withoutRecord = ['--', '.', `:!${recordName}`];

function readArguments() {
  const options = {
    since: { type: 'string' },
    list: { type: 'boolean' },
    again: { type: 'boolean' },
  };
  try {
    return parseArgs({ options, allowPositionals: true });
  } catch (error) {
    throw new StepError(error.message);
  }
}

/** Returns the oldest commit whose passes count. By default, it is the last that has changed more than the record. */
function oldestCommit(since) {
  if (since === undefined) return git('log', '-1', '--format=%H', ...withoutRecord)[0];
  if (git('merge-base', '--is-ancestor', since, 'HEAD') === null)
    throw new StepError(`${since} is not a commit of this branch`);
  return git('rev-parse', `${since}^{commit}`)[0];
}

await runMain(() => {
  const { values, positionals: patterns } = readArguments();
  const head = git('rev-parse', 'HEAD')?.[0];
  if (head === undefined) throw new StepError('each result names a commit, so this needs a clone');
  const all = everything();
  const idle = patterns.find((pattern) => !all.some((name) => name.includes(pattern)));
  if (idle !== undefined) throw new StepError(`no test matches ${idle}`);
  const [change] = git('status', '--porcelain', ...withoutRecord);
  if (change !== undefined)
    throw new StepError(`each result names a commit, so commit ${change.slice(3)} first`);

  const names = all.filter((name) => matches(name, patterns));
  const results = readResults();
  const open = outstanding(names, results, oldestCommit(values.since));
  if (values.list) for (const [name, why] of open) console.log(`${name}: ${why}`);
  say(`${names.length - open.length} of ${names.length} have passed`);
  if (values.list) return open.length > 0 ? 1 : 0;

  const kept = Object.entries(results).filter(([name]) => all.includes(name));
  writeResults(recordFile, Object.fromEntries(kept));
  const chosen = values.again ? names : open.map(([name]) => name);
  return runAndRecord(chosen, recordFile, head.slice(0, 8));
});
