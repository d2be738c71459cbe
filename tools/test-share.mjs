/**
 * `npm run test:share [-- NUMBER]`: runs one share of the long and the package tests. Without a number, the share
 * follows from the commit, so that CI gets through all of them over time, and a failure can be repeated.
 */
import { spawnSync } from 'node:child_process';
import { inForeground, root, runMain, say, StepError } from './lib/step.mjs';
import { shares } from './lib/tiers.mjs';

function shareOfCommit(count) {
  const { status, stdout } = spawnSync('git', ['rev-parse', 'HEAD'], {
    cwd: root,
    encoding: 'utf8',
  });
  if (status === 0) return (Number.parseInt(stdout.slice(0, 8), 16) % count) + 1;
  say('git knows no commit here, so the first share is taken');
  return 1;
}

await runMain(() => {
  const all = shares();
  const number = Number(process.argv[2] ?? shareOfCommit(all.length));
  const [program, ...args] = all[number - 1] ?? [];
  if (program === undefined) throw new StepError(`the shares are numbered from 1 to ${all.length}`);
  say(
    `this is share ${number} of ${all.length}; to repeat it, run: npm run test:share -- ${number}`,
  );
  return inForeground(process.execPath, [`tools/${program}`, ...args]);
});
