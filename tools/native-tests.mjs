/**
 * `node tools/native-tests.mjs [SUITE …] [--variant plain|asan|tsan]`: builds and runs the doctest
 * suites of the native engines: without sanitizers, with ASan + UBSan, and with TSan.
 * native/Makefile defines the suites. Without arguments, all variants run, and then `--fuzzers`.
 *
 *   --sanitized              leaves out the variant without sanitizers
 *   holdfast-replica         builds the engine with sanitizers, which tests of dist/test/ run
 *   --fuzzers [NAME …]       runs the fuzzers with inputs that are the same every time
 *   --fuzz SECONDS [NAME …]  lets each fuzzer search for that long
 *
 * Cases that need a privilege which this process lacks are skipped. With HOLDFAST_NO_SKIPS=1, that
 * is a failure.
 */
import { execFileSync } from 'node:child_process';
import { accessSync, constants, existsSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { beside } from './lib/beside.mjs';
import { makeNative } from './lib/build.mjs';
import { fuzz, fuzzAlike, withFixedAddresses } from './lib/fuzz.mjs';
import { listSuites, make } from './lib/make.mjs';
import { quietly, root, runMain, say, StepError } from './lib/step.mjs';

const allVariants = ['plain', 'asan', 'tsan'];
const engine = 'holdfast-replica';

/** While labs run at the same time, the compiler can wait, but the tests have deadlines. */
const testsNice = 5;

function readArguments() {
  const options = {
    variant: { type: 'string', multiple: true },
    sanitized: { type: 'boolean' },
    fuzzers: { type: 'boolean' },
    fuzz: { type: 'string' },
  };
  try {
    return parseArgs({ options, allowPositionals: true });
  } catch (error) {
    throw new StepError(error.message);
  }
}

/** The suites keep their files in /dev/shm, which a container may limit to 64 MiB or reserve for root. */
function canUseSharedMemory() {
  try {
    accessSync('/dev/shm', constants.W_OK);
    const { blocks, bsize } = statfsSync('/dev/shm');
    return blocks * bsize > 64 << 20;
  } catch {
    return false;
  }
}

/** The plain suites link the objects of the product. */
function buildProduct() {
  if (existsSync(join(root, 'build/Makefile'))) makeNative('the engines that ship');
  else quietly('build', process.execPath, ['tools/build.mjs']);
}

/** Returns the reason for each case that is skipped for lack of a privilege (native/test/privileges.h). */
function listSkips(command, args) {
  const listing = ['--list-test-cases', '--no-skip', '--reporters=xml'];
  const xml = execFileSync(command, [...args, ...listing], { encoding: 'utf8' });
  return [...xml.matchAll(/ testsuite="([^"]+)".* skipped="true"/g)].map(([, reason]) => reason);
}

/** Runs a suite, prints its result, and adds it to `totals`. */
async function runSuite(what, [command, ...args], totals) {
  const started = Date.now();
  const { code, said } = await beside(testsNice, command, args);
  if (code !== 0) {
    process.stdout.write(said);
    totals.failures.push(
      `${what} failed (${typeof code === 'number' ? `exit code ${code}` : code})`,
    );
    return;
  }
  const seconds = ((Date.now() - started) / 1000).toFixed(1);
  const passed = Number(/test cases:\s*(\d+)/.exec(said)?.[1]);
  const skips = listSkips(command, args);
  const skipped = skips.length > 0 ? `, ${skips.length} skipped` : '';
  say(`${what}: ${passed} test cases in ${seconds} s${skipped}`);
  totals.passed += passed;
  totals.skips.push(...skips);
}

/** Prints the totals, and throws if the run has failed. */
function conclude({ passed, skips, failures }) {
  for (const reason of new Set(skips)) {
    const count = skips.filter((each) => each === reason).length;
    say(
      `${count} native test ${count === 1 ? 'case was' : 'cases were'} skipped, because ${reason}.`,
    );
  }
  if (failures.length > 0) throw new StepError(failures.join('; '));
  if (passed + skips.length > 0) say(`native tests: ${passed} passed, ${skips.length} skipped`);
  if (skips.length > 0 && process.env['HOLDFAST_NO_SKIPS']?.trim() === '1') {
    throw new StepError('native test cases were skipped, which HOLDFAST_NO_SKIPS=1 does not allow');
  }
}

async function runSuites(named, variants) {
  const suites = listSuites();
  const known = [...suites.keys(), engine];
  const names = named.length > 0 ? named : known;
  for (const name of names) {
    if (!known.includes(name)) throw new StepError(`no suite ${name} in native/Makefile`);
  }
  const totals = { passed: 0, skips: [], failures: [] };
  const chosen = names.filter((name) => name !== engine);
  if (variants.includes('plain') && chosen.length > 0) buildProduct();
  // The suites run one at a time, while the next ones are being built.
  let running = Promise.resolve();
  for (const variant of variants) {
    for (const name of chosen) {
      const filter = variant === 'tsan' ? suites.get(name) : '*';
      if (filter === '') continue;
      const words = [
        await make(`${variant}/${name}_test`),
        '--no-version',
        `--test-case=${filter}`,
      ];
      const command = variant === 'plain' ? words : withFixedAddresses(words);
      running = running.then(() =>
        runSuite(`native tests of ${name} (${variant})`, command, totals),
      );
    }
    if (variant !== 'plain' && names.includes(engine)) await make(`${variant}/${engine}`);
  }
  await running;
  conclude(totals);
}

await runMain(async () => {
  const { values, positionals: names } = readArguments();
  if (!canUseSharedMemory()) process.env['HOLDFAST_TEST_FOLDER'] ??= tmpdir();
  if (values.fuzz !== undefined) return fuzz(names, Number(values.fuzz));
  if (values.fuzzers) return fuzzAlike(names);
  if (values.variant !== undefined) {
    const unknown = values.variant.find((variant) => !allVariants.includes(variant));
    if (unknown !== undefined) throw new StepError(`no variant ${unknown}`);
    return runSuites(names, values.variant);
  }
  await runSuites(names, values.sanitized ? ['asan', 'tsan'] : allVariants);
  return names.length === 0 ? fuzzAlike([]) : 0;
});
