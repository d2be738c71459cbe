/** Tests that the tests notice if root trusts what a service's account can change. */
import { describe, test } from 'node:test';
import { skip } from '../../support/lab/support.ts';
import { assertFound, type PlantedBug } from '../../support/planted.ts';

const [file, tests] = ['dist/src/system/safe-path.js', 'system/agent/safe-path'];

const bugs: readonly PlantedBug[] = [
  {
    name: "anybody's link is followed",
    edit: [file, '!isHarmless', 'false'],
    test: [tests, 'behind a link'],
    seen: /Missing expected rejection/,
  },
  {
    name: "a user's link chooses what is ignored",
    edit: ['dist/src/protect/directories.js', 'safeRealPath(path)', 'realOf(path)'],
    test: [tests, 'what is ignored'],
    seen: /private\/files/,
  },
  {
    name: 'a hard link is read',
    edit: [file, 'file.nlink !== 1', 'false'],
    test: [tests, 'only harmless links'],
    seen: /Missing expected exception: hard/,
  },
  {
    name: "a user's note orders a restore",
    edit: [file, 'isOurs(stats.uid)', 'true'],
    test: [tests, 'note of a restore'],
    seen: /invalid/,
  },
  {
    name: 'a temporary folder is used by its name',
    edit: [file, 'await work(at)', 'await work(folder)'],
    test: [tests, 'when that is exchanged'],
    seen: /files have changed/,
  },
  {
    name: "a user's file names jobs for root",
    edit: ['dist/src/machine/jobs/cron-files.js', 'namesUsers &&', 'false &&'],
    test: [tests, 'a system crontab'],
    seen: /owned/,
  },
];

describe("planted bugs of root's work in other accounts' trees", { skip, timeout: 300_000 }, () => {
  for (const bug of bugs) test(bug.name, (t) => assertFound(t, bug));
});
