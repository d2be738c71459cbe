/**
 * `npm test`: starts from a fresh checkout, builds, checks types, lint rules and format, and runs the tiers `unit` and
 * `smoke`. With --system or --long, it runs that tier instead. `npm test -- PATTERN …` runs only the files of these four
 * tiers whose path contains one of the patterns, or only those of the named tier if it has some for each pattern.
 * Only what the selected tests need is installed.
 */
import { build } from './lib/build.mjs';
import { lintAndFormat } from './lib/check.mjs';
import { needPackages } from './lib/machine.mjs';
import { inMemory } from './lib/memory.mjs';
import { missingPrivileges } from './lib/privileges.mjs';
import { runMain, say } from './lib/step.mjs';
import { checkPatterns, compiled, sanitizerOf, testFiles } from './lib/tiers.mjs';

/** The groups of tools/packages.json that each tier needs, besides the compilers. */
const groupsOf = {
  unit: [],
  smoke: ['lab', 'smoke'],
  system: ['lab', 'test'],
  long: ['lab', 'test'],
};

await runMain(async () => {
  const [, tier] = /^--(system|long)$/.exec(process.argv[2] ?? '') ?? [];
  const patterns = process.argv.slice(tier === undefined ? 2 : 3);
  const isWhole = patterns.length === 0;
  const usual = tier === undefined ? ['unit', 'smoke'] : [tier];
  checkPatterns(Object.keys(groupsOf), patterns);
  const fitsTier = (pattern) => tier !== undefined && testFiles(usual, [pattern]).length > 0;
  const files = testFiles(patterns.every(fitsTier) ? usual : Object.keys(groupsOf), patterns);

  await build(['build']);
  // Without privileges, the smoke tests are skipped, and need nothing.
  if ((await missingPrivileges()).length > 0) groupsOf.smoke = [];
  const groups = files.flatMap((file) => groupsOf[file.split('/')[1]]);
  if (groups.length > 0) needPackages([...new Set(groups)]);
  if (isWhole && tier === undefined) lintAndFormat();

  say(files.length === 1 ? files[0] : `${files.length} test files`);
  const variants =
    isWhole && tier === 'system' ? ['plain'] : files.map(sanitizerOf).filter(Boolean);
  const native = variants.length === 0 ? [] : ['--native', variants.join()];
  // Passed as an option, it applies to the runner and all test files, but not to the agents that
  // they start.
  const runner = [`--import=${import.meta.resolve('./lib/simulators.mjs')}`, 'tools/lib/tests.mjs'];
  return inMemory(process.execPath, [...runner, ...native, ...files.map(compiled)]);
});
