/**
 * `node tools/lib/tests.mjs [--native VARIANT,…] FILE …`: runs the compiled test files that
 * tools/test.mjs has selected, in the environment that it has prepared. With --native, it also runs
 * the tests of the native engines in these variants, and the fuzzers along with `asan`. If
 * HOLDFAST_RESULTS is "COMMIT FILE", it writes the result of each test file to that record.
 */
import { relative, resolve } from 'node:path';
import { PassThrough } from 'node:stream';
import { run } from 'node:test';
import { spec as SpecReporter } from 'node:test/reporters';
import { beside } from './beside.mjs';
import { readResults, recorder } from './results.mjs';
import { isSimulator } from './simulators.mjs';
import { translateStacks } from './stacks.mjs';
import { root, runMain } from './step.mjs';
import { causeOf, failureChars, Verdict } from './verdict.mjs';

/** Returns the limit for one file. Guests are emulated, and the year lasts as long as its variables say. */
function timeoutMsOf(name) {
  const minutes = (variable) => Number(process.env[variable] ?? 0);
  // The warm-up and the measurements make the quiet phase half as long again.
  const year = minutes('HOLDFAST_YEAR_MINUTES') + 1.5 * minutes('HOLDFAST_QUIET_MINUTES');
  if (name.startsWith('vm/')) return (180 + minutes('HOLDFAST_SOAK_MINUTES')) * 60_000;
  return (name === 'package/year' ? 45 + year : 30) * 60_000;
}
/** How often an inconclusive test is repeated. */
const repeats = 2;

/**
 * Tests that run alone, because they observe all labs of the machine, load it, or take
 * measurements.
 */
const alone =
  /^lab\/(lab-cleanup|overload|pair-calm)|^bench\/planted|^package\/(libvirt|year)|^vm\//;
/** Tests that a busy machine would make inconclusive. They leave two thirds of the processor time idle. */
const calm = /^lab\/(farm-power|fault-rows|healing|lab-faults|lab-cli|left-alone|path-steady)/;
/** Tests that run clusters in network namespaces. */
const lab = /^(lab\/|console\/(failover|new|orders))/;
/** The two smoke tests begin first, so that only one unit test competes with them. */
const isQuick = (file) => /\/dist\/test\/(unit|smoke)\//.test(file);

/**
 * Groups of test files, which run one after the other. `atOnce` is the number of files that run at
 * the same time, and `after` is what a group waits for. A cluster in network namespaces mostly
 * waits: two of them leave a third of two cores to the compilers.
 */
const groups = [
  {
    atOnce: 2,
    has: (name, file) => lab.test(name) && !isQuick(file) && !calm.test(name) && !alone.test(name),
  },
  { atOnce: 3, has: (_, file) => isQuick(file) },
  {
    atOnce: 2,
    has: (name, file) => !lab.test(name) && !isQuick(file) && !alone.test(name),
    after: 'engine',
  },
  { atOnce: 3, has: (name) => calm.test(name), after: 'tests' },
  { atOnce: 1, has: (name) => alone.test(name), after: 'tests' },
];

/** Returns a name like "lab/farm-moves" for a compiled test file or its source. */
function nameOf(file) {
  return file.replace(/^.*\/test\/((unit|smoke|system|long)\/)?|\.test\.[jt]s$/g, '');
}

/** Returns the path of a compiled test file's source, by which the record knows it. */
const sourceOf = (file) => relative(root, file).replace(/^dist\/(.*)\.js$/, '$1.ts');

/** The files that took longest are started first, so that none of them is still running alone at the end. */
function longestFirst(files) {
  const results = readResults();
  const secondsOf = (file) => results[sourceOf(file)]?.seconds ?? 0;
  return files.toSorted((one, other) => secondsOf(other) - secondsOf(one));
}

/** Tests that start the runner themselves do not inherit the record. */
const [, commit, recordFile] = /^(\S+) (.+)$/.exec(process.env['HOLDFAST_RESULTS'] ?? '') ?? [];
delete process.env['HOLDFAST_RESULTS'];

function record(file, verdict) {
  if (recordFile !== undefined)
    recorder(recordFile, commit)(sourceOf(file), verdict.outcomeOf(file));
}

/**
 * Runs the tests of the native engines. They compile for minutes, with a low priority. `engine` is
 * ready first: it is the engine with sanitizers, which some of the test files run.
 */
function nativeTests(variants, verdict) {
  const step = async (...names) => {
    const { code, said } = await beside(19, process.execPath, ['tools/native-tests.mjs', ...names]);
    process.stdout.write(said);
    if (code === 0) return;
    // The lines of the suites that passed do not help.
    const rest = said.replace(/^holdfast: .* in [\d.]+ s\n/gm, '').slice(-failureChars);
    verdict.fail('the native tests', `${rest}(exit code ${code})`);
  };
  const options = variants.flatMap((variant) => ['--variant', variant]);
  const engine = step('holdfast-replica', ...options);
  const tests = engine
    .then(() => step(...options))
    .then(() => variants.includes('asan') && step('--fuzzers'));
  return { engine, tests };
}

const isEnd = ({ type }) => type === 'test:pass' || type === 'test:fail';

/** A test says this if it has failed while the machine was too busy for the failure to mean anything. */
const isInconclusive = ({ type, data }) =>
  type === 'test:fail' && String(causeOf(data)?.message).startsWith('inconclusive: ');

/** Runs one file, and yields its events without the totals at their end. */
async function* eventsOf(file, options = {}) {
  const limit = new AbortController();
  const late = () => limit.abort(new Error('the file has run out of time'));
  const timer = setTimeout(late, timeoutMsOf(nameOf(file)));
  const end = () => limit.abort();
  process.on('exit', end);
  for await (const event of run({ files: [file], signal: limit.signal, ...options })) {
    const isTotal =
      event.type === 'test:diagnostic' &&
      event.data.nesting === 0 &&
      /^\w+ [\d.]+$/.test(event.data.message);
    translateStacks(event);
    if (!isTotal && event.type !== 'test:summary') yield event;
  }
  clearTimeout(timer);
  process.off('exit', end);
}

/**
 * Returns what is wrong with a file in which no test has failed, or null. node:test accepts a file that exits halfway
 * with code 0, and overlooks a crash after an inconclusive test.
 */
function flawOf(file, events) {
  const own = events.filter(({ data }) => resolve(data.name ?? '') !== resolve(file));
  const ends = own.filter(isEnd);
  if (ends.every(({ data }) => data.details.type === 'suite' && data.skip === undefined))
    return 'it has reported no test';
  if (own.filter(({ type }) => type === 'test:enqueue').length > ends.length)
    return 'it has ended before its last test';
  const late = ({ type, data }) =>
    type === 'test:diagnostic' && data.message.includes('activity after the test ended');
  return own.find(late)?.data.message ?? null;
}

/** Runs a file, and passes its events to `show`. Returns the names of its inconclusive tests, which are not counted. */
async function runFile(file, verdict, show) {
  const startedMs = performance.now();
  const open = [];
  const events = [];
  let hasFailed = false;
  for await (const event of eventsOf(file)) {
    events.push(event);
    const { data } = event;
    const isOpenSuite =
      isEnd(event) && open.length > 0 && data.details.error?.failureType === 'subtestsFailed';
    if (isInconclusive(event)) open.push(data.name);
    if (isInconclusive(event) || isOpenSuite) {
      const details = { ...data.details, error: undefined };
      show({ type: 'test:pass', data: { ...data, details, skip: 'inconclusive; see the end' } });
      continue;
    }
    if (isEnd(event)) verdict.count(file, event);
    hasFailed ||= event.type === 'test:fail';
    show(event);
  }
  const flaw = hasFailed ? null : flawOf(file, events);
  if (flaw !== null) verdict.fail(`${nameOf(file)}: ${flaw}`, '', file);
  verdict.took(file, (performance.now() - startedMs) / 1000);
  if (open.length === 0) record(file, verdict);
  return open;
}

/** Repeats one test of a file until it has a result, and counts that. Returns a line for the report. */
async function repeat(file, name, verdict) {
  const testNamePatterns = [new RegExp(`^${RegExp.escape(name)}$`)];
  let result;
  for (let left = repeats; left > 0; left--) {
    const ends = [];
    for await (const event of eventsOf(file, { testNamePatterns })) {
      if (isEnd(event) && event.data.skip === undefined) ends.push(event);
    }
    result =
      ends.find(({ type }) => type === 'test:fail') ?? ends.find(({ data }) => data.name === name);
    result ??= { type: 'test:fail', data: { name, details: { error: 'it did not run' } } };
    if (!isInconclusive(result)) break;
  }
  verdict.count(file, result);
  return `repeated alone: ${name}: ${causeOf(result.data) ?? 'it passed'}`;
}

await runMain(async () => {
  // Unlike death by the signal, an exit also ends the test files, and their labs with them.
  process.on('SIGTERM', () => process.exit(143));
  const args = process.argv.slice(2);
  const variants = args[0] === '--native' ? args[1].split(',') : null;
  const files = longestFirst(args.slice(variants === null ? 0 : 2));
  const verdict = new Verdict(nameOf);
  const native = variants === null ? null : nativeTests(variants, verdict);
  const report = new PassThrough({ objectMode: true });
  report.pipe(new SpecReporter()).pipe(process.stdout);
  const show = (event) => report.write(event);
  const tell = (message) => show({ type: 'test:diagnostic', data: { nesting: 0, message } });

  const inconclusive = [];
  for (const { atOnce, has, after } of groups) {
    const own = files.filter((file) => has(nameOf(file), file));
    const [simulators, others] = [own.filter(isSimulator), own.filter((one) => !isSimulator(one))];
    await native?.[after];
    const work = async (queue) => {
      for (let file = queue.shift(); file !== undefined; file = queue.shift()) {
        // The reports of files that run side by side must not mix.
        const held = [];
        const names = await runFile(
          file,
          verdict,
          files.length === 1 ? show : (event) => held.push(event),
        );
        held.forEach(show);
        inconclusive.push(...names.map((name) => [file, name]));
      }
    };
    const lane = () => work(others).then(() => work(simulators));
    await Promise.all([work(simulators), ...Array.from({ length: atOnce }, lane)]);
  }
  for (const [file, name] of inconclusive) tell(await repeat(file, name, verdict));
  for (const [file] of inconclusive) record(file, verdict);
  verdict.summary().forEach(tell);
  report.end();
  return verdict.hasFailed ? 1 : 0;
});
