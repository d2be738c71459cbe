/**
 * `npm run test:share`: runs the long or package tests whose last run is oldest, as far as they fit into the time of
 * CI. It changes no file of the repository, and keeps its own results in build/, so that the next call takes others.
 */
import { mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { git, readResults, stalest } from './lib/results.mjs';
import { root, runMain, say } from './lib/step.mjs';
import { everything, kindOf, runAndRecord, takesTurns } from './lib/suite.mjs';

const ownRecord = join(root, 'build/test-results.json');
/** The sum of the files' durations. Most run in pairs, and .ci/run leaves time for their builds too. */
const seconds = 25 * 60;

await runMain(() => {
  const records = [readResults(), readResults(ownRecord)];
  const names = stalest(everything().filter(takesTurns), records, kindOf, seconds);
  say(`these have waited longest: ${names.join(' ')}`);
  mkdirSync(dirname(ownRecord), { recursive: true });
  return runAndRecord(names, ownRecord, git('rev-parse', 'HEAD')?.[0].slice(0, 8) ?? 'unknown');
});
