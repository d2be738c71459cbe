/**
 * `node tools/native-tests.mjs [SUITE …] [--variant plain|asan|tsan]`: builds and runs the doctest
 * suites of the native engines: without sanitizers, with ASan + UBSan, and with TSan.
 * native/test/suites.json defines the suites:
 *
 *   sources, tests   paths below native/; file names may contain `*`
 *   flags, libs      options for the compiler
 *   program          not a test but a program with sanitizers, which tests of dist/test/ run
 *   threaded         the test cases to run with TSan, as a doctest filter; all if absent, none if ""
 *
 * Object files are kept in build/native-tests/, and are compiled again when a file below native/
 * that they include has changed. Without sanitizers, the engine's objects are those of the product.
 *
 * `--fuzz SECONDS [NAME …]` runs the fuzzers instead, each for that long (tools/lib/fuzz.mjs).
 * Without any arguments, both run, and the fuzzers try a fixed number of inputs, which are the same
 * every time. `--sanitized` does the same, but leaves out the suites without sanitizers.
 */
import { spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { beside } from './lib/beside.mjs';
import { makeNative } from './lib/build.mjs';
import { fuzz, fuzzAlike } from './lib/fuzz.mjs';
import { root, runMain, say, StepError } from './lib/step.mjs';

const native = join(root, 'native');
const warnings = ['-Wall', '-Wextra', '-Wshadow', '-Wconversion', '-Werror'];
// -g1 provides the line numbers that a sanitizer reports. More debug information would take a third
// of the compile time.
const common = [
  '-std=c++20',
  '-fno-exceptions',
  '-D_GNU_SOURCE',
  '-g1',
  `-I${native}`,
  ...warnings,
];
// Without exceptions, a failed REQUIRE ends the whole test binary.
const doctest = [
  '-DDOCTEST_CONFIG_NO_EXCEPTIONS_BUT_WITH_ALL_ASSERTS',
  '-DDOCTEST_CONFIG_SUPER_FAST_ASSERTS',
];
const variants = {
  plain: ['-O1'],
  asan: [
    '-O1',
    '-fsanitize=address,undefined',
    '-fno-sanitize-recover=all',
    '-fno-omit-frame-pointer',
  ],
  // GCC warns that TSan does not support fences. The variables that they order are atomics here.
  tsan: ['-O1', '-fsanitize=thread', '-Wno-tsan'],
};
// With ASan and UBSan, only the engine is instrumented: the tests are compiled without them, and
// used for both variants. TSan must see every atomic in the headers that the engine and the tests
// share.
const testsAs = { asan: 'plain' };

/** While labs run at the same time, the compiler can wait, but the tests have deadlines. */
const testsNice = 5;

function expand(pattern) {
  if (!pattern.includes('*')) return [pattern];
  const folder = dirname(pattern);
  const [head, tail] = basename(pattern).split('*');
  return readdirSync(join(native, folder))
    .filter((name) => name.startsWith(head) && name.endsWith(tail))
    .map((name) => join(folder, name))
    .sort();
}

/**
 * Returns the object file that the build of the product made from a source, or null if there is
 * none.
 */
function shipped(source) {
  const path = join(root, 'build/Release/obj.target/replica_engine/native', source);
  const object = path.replace(/\.cc$/, '.o');
  return existsSync(object) ? object : null;
}

/** Returns whether the object is newer than every file in its dependency list. */
function fresh(object) {
  const list = object.replace(/\.\w+$/, '.d');
  if (!existsSync(object) || !existsSync(list)) return false;
  const made = statSync(object).mtimeMs;
  return readFileSync(list, 'utf8')
    .replace(/^[^:]*:/, '')
    .split(/[\s\\]+/)
    .filter((file) => file !== '')
    .every((file) => existsSync(file) && statSync(file).mtimeMs <= made);
}

function compile(source, object, flags) {
  const args = [...flags, '-MMD', '-c', join(native, source), '-o', object];
  return new Promise((done, fail) => {
    const child = spawn('g++', args, { stdio: 'inherit', cwd: root });
    child.on('error', (error) => fail(new StepError(`g++: ${error.message}`)));
    child.on('exit', (code) => {
      if (code === 0) done();
      else fail(new StepError(`native/${source} does not compile (${basename(dirname(object))})`));
    });
  });
}

/**
 * Precompiles the header that most sources include, unless that is up to date, and returns the
 * flags for using it. `header` itself does not exist: the compiler first looks for a file with this
 * name and `.gch`.
 */
async function precompile(header, flags) {
  const object = `${header}.gch`;
  if (!fresh(object)) await compile('common/precompiled.h', object, [...flags, '-x', 'c++-header']);
  return [...flags, '-include', header];
}

async function inParallel(jobs) {
  const queue = [...jobs];
  const worker = async () => {
    for (let job = queue.shift(); job !== undefined; job = queue.shift()) await job();
  };
  await Promise.all(Array.from({ length: availableParallelism() }, worker));
}

async function buildSuite(name, suite, variant) {
  // Suites that compile with the same flags share their objects.
  const own = suite.flags === undefined ? '' : `-${name}`;
  const tests = suite.program ? [] : ['test/main.cc', ...suite.tests.flatMap(expand)];
  const kindOf = (as, more) => ({
    folder: join(root, 'build/native-tests', `${as}${own}`),
    flags: [...common, ...variants[as], ...(suite.flags ?? []), ...more],
  });
  const kinds = {
    engine: kindOf(variant, []),
    tests: kindOf(testsAs[variant] ?? variant, doctest),
  };
  for (const { folder } of Object.values(kinds)) mkdirSync(folder, { recursive: true });
  // The engine comes first: if both contain the same inline function, the linker uses the one of
  // the engine.
  const sources = [...(suite.sources ?? []).flatMap(expand), ...tests];
  const ships = variant === 'plain' && suite.flags === undefined;
  const objects = sources.map((source) => {
    const kind = source.startsWith('test/') ? kinds.tests : kinds.engine;
    const file = `${source.replaceAll('/', '-').replace(/\.cc$/, '')}.o`;
    return {
      source,
      kind,
      made: ships ? shipped(source) : null,
      object: join(kind.folder, file),
    };
  });
  const stale = objects.filter(({ made, object }) => made === null && !fresh(object));
  const included = new Map();
  await inParallel(
    Object.entries(kinds)
      .filter(([, kind]) => stale.some((each) => each.kind === kind))
      .map(([what, kind]) => async () => {
        included.set(kind, await precompile(join(kind.folder, `${what}.h`), kind.flags));
      }),
  );
  await inParallel(stale.map((o) => () => compile(o.source, o.object, included.get(o.kind))));
  const binary = join(kinds.engine.folder, suite.program ? name : `${name}_test`);
  const inputs = objects.map(({ made, object }) => made ?? object);
  const linkedMs = existsSync(binary) ? statSync(binary).mtimeMs : 0;
  if (inputs.some((object) => statSync(object).mtimeMs > linkedMs)) {
    const args = [...variants[variant], ...inputs, '-o', binary, '-pthread', ...(suite.libs ?? [])];
    const link = spawnSync('g++', args, { stdio: 'inherit' });
    if (link.status !== 0) throw new StepError(`${basename(binary)} does not link (${variant})`);
  }
  return binary;
}

async function runBinary(binary, what, filter) {
  const started = Date.now();
  // setarch -R turns off address space randomisation, which newer kernels do in a way that TSan
  // does not support.
  const words = ['-R', binary, '--no-version', ...filter];
  const { code, said } = await beside(testsNice, 'setarch', words);
  if (code !== 0) {
    process.stdout.write(said);
    throw new StepError(
      `${what} failed (${typeof code === 'number' ? `exit code ${code}` : code})`,
    );
  }
  const cases = /test cases:\s*(\d+)/.exec(said)?.[1] ?? '?';
  const seconds = ((Date.now() - started) / 1000).toFixed(1);
  say(`${what}: ${cases} test cases in ${seconds} s`);
}

await runMain(async () => {
  const suites = JSON.parse(readFileSync(join(native, 'test/suites.json'), 'utf8'));
  const isSanitized = process.argv[2] === '--sanitized';
  const args = process.argv.slice(isSanitized ? 3 : 2);
  const everything = args.length === 0;
  const fuzzAt = args.indexOf('--fuzz');
  if (fuzzAt >= 0) {
    const [, seconds] = args.splice(fuzzAt, 2);
    return fuzz(args, Number(seconds));
  }
  const at = args.indexOf('--variant');
  const usual = Object.keys(variants).filter((variant) => !isSanitized || variant !== 'plain');
  const only = at < 0 ? usual : args.splice(at, 2).slice(1);
  const names = args.length > 0 ? args : Object.keys(suites);
  if (only.includes('plain') && existsSync(join(root, 'build/Makefile'))) {
    makeNative('the engine that ships', 'replica_engine');
  }
  // One binary runs while the next one is being built.
  let running = Promise.resolve();
  for (const name of names) {
    if (suites[name] === undefined)
      throw new StepError(`no suite ${name} in native/test/suites.json`);
    for (const variant of only) {
      if (variants[variant] === undefined) throw new StepError(`no variant ${variant}`);
      const threaded = variant === 'tsan' ? suites[name].threaded : undefined;
      if (threaded === '' || (suites[name].program && variant === 'plain')) continue;
      const binary = await buildSuite(name, suites[name], variant);
      if (suites[name].program) continue;
      const filter = threaded === undefined ? [] : [`--test-case=${threaded}`];
      await running;
      running = runBinary(binary, `native tests of ${name} (${variant})`, filter);
      running.catch(() => {}); // awaited later
    }
  }
  await running;
  return everything ? fuzzAlike() : 0;
});
