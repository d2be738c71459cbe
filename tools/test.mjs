/**
 * `npm test`: starts from a fresh checkout, installs packages, builds, checks lint rules and
 * format, and runs the tests of dist/test/ and of the native engines. `npm run test:long` runs the
 * tests that take minutes each: random runs, series of faults, sanitizers and fuzzers. `npm test --
 * PATTERN …` builds and then runs only the test files whose path contains one of the patterns, long
 * or not. The tests in test/package and test/vm have commands of their own.
 */
import { join, relative } from 'node:path';
import { build, filesBelow } from './lib/build.mjs';
import { lintAndFormat } from './lib/check.mjs';
import { inMemory } from './lib/memory.mjs';
import { root, runMain, say, StepError } from './lib/step.mjs';

/**
 * The test files that only `npm run test:long` runs. Every planted bug is also found by a test that
 * is not among them.
 */
const long = new RegExp(
  [
    '/checkers/(cost|databases)',
    '/console/(new|oidc|proxy)',
    '/lab/(alerts-kills|api-document|changes|console-process|copy|demo|first-mirror|grow|healing|left-alone)',
    '/lab/(light-load|mirror-vip|module-changes|names|overload|overview|recovery|two-cards-faults|watch)',
    '/lab/farm-(containers|delivery|lost|moves|rules|standby|steady)',
    '/lab/fault-(agent|input|network|power|rows-)',
    '/lab/pair-(apps|arbiters|calm|distant|faults|fence|many|nemesis)',
    '/lab/replica-(apart|apps|distant|kill)',
    '/module/mirror-modules',
    '/native/replica-rejoin',
    '/replica/(distant-(live|return)|fsx|full-(copy|disk)|nemesis|prefix|resync-(alone|cut)|sanitized)',
  ].join('|'),
);

function testFiles(patterns, isLong) {
  return filesBelow(join(root, 'dist/test'))
    .filter(
      (file) =>
        file.endsWith('.test.js') && !/^dist\/test\/(package|vm)\//.test(relative(root, file)),
    )
    .filter((file) => {
      const path = relative(root, file).replace(/\.js$/, '.ts');
      if (patterns.length > 0) return patterns.some((pattern) => path.includes(pattern));
      return long.test(path) === isLong;
    });
}

await runMain(async () => {
  const isLong = process.argv[2] === '--long';
  const patterns = process.argv.slice(isLong ? 3 : 2);
  await build(['build', 'lab', 'test']);
  const isWhole = patterns.length === 0;
  if (isWhole && !isLong) lintAndFormat();
  const files = testFiles(patterns, isLong);
  if (files.length === 0) throw new StepError(`no test file matches ${patterns.join(' ')}`);
  say(`${files.length} test files${process.getuid() === 0 ? '' : ', without those for root'}`);
  const native = isWhole ? ['--native', isLong ? 'sanitized' : 'plain'] : [];
  // Passed as an option, it applies to the runner and all test files, but not to the agents that
  // they start.
  const runner = ['--enable-source-maps', join(root, 'tools/lib/tests.mjs')];
  return inMemory(process.execPath, [...runner, ...native, ...files]);
});
