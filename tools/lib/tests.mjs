/**
 * `node tools/lib/tests.mjs [--native plain|sanitized] FILE …`: runs the compiled test files that
 * tools/test.mjs has selected, in the environment that it has prepared. With --native, it also runs
 * the tests of the native engines: either without sanitizers, or with sanitizers and fuzzers.
 * What has failed is also appended to the file that HOLDFAST_FAILURES names, if it is set.
 */
import { setMaxListeners } from 'node:events';
import { appendFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { run } from 'node:test';
import { spec as SpecReporter } from 'node:test/reporters';
import { beside } from './beside.mjs';
import { runMain, StepError } from './step.mjs';

const timeoutMs = 20 * 60_000;
/** How much is repeated of what a failure said. */
const failureChars = 2500;
/** Tests that start this program themselves do not inherit it. */
const failuresFile = process.env['HOLDFAST_FAILURES'];
delete process.env['HOLDFAST_FAILURES'];

/**
 * Tests that run alone, because they observe all labs of the machine, load it, or take
 * measurements.
 */
const alone = /^lab\/(lab-cleanup|overload|pair-calm)|^bench\/planted/;
/** Tests that check less on a busy machine. They leave two thirds of the processor time idle. */
const calm = /^lab\/(fault-rows|healing|lab-faults|lab-cli|left-alone)/;
/** Tests that run clusters in network namespaces. */
const lab = /^(lab\/|console\/(failover|new|orders))/;

/**
 * Groups of test files, which run one after the other. `atOnce` is the number of files that run at
 * the same time, and `after` is what a group waits for. A cluster in network namespaces mostly
 * waits: two of them leave a third of two cores to the compilers.
 */
const groups = [
  { atOnce: 2, has: (name) => lab.test(name) && !calm.test(name) && !alone.test(name) },
  { atOnce: 2, has: (name) => !lab.test(name) && !alone.test(name), after: 'engine' },
  { atOnce: 3, has: (name) => calm.test(name), after: 'tests' },
  { atOnce: 1, has: (name) => alone.test(name) },
];

/**
 * The files that take longest are started first, so that none of them is still running alone at the
 * end.
 */
const longest = [
  'lab/healing',
  'lab/left-alone',
  'replica/nemesis',
  'replica/prefix',
  'sim/sim',
  'sim/mirror',
  'lab/replica-apps',
  'lab/fault-network',
  'lab/pair-nemesis',
  'lab/two-cards-faults',
  'lab/replica-kill',
  'lab/farm-moves',
  'lab/pair-apps',
  'lab/fault-agent',
  'lab/replica-distant',
  'lab/farm-power',
  'lab/alerts',
  'lab/fault-rows-network',
  'lab/fault-rows-processes',
];

/** Returns a name like "lab/farm-moves" for a compiled test file or its source. */
function nameOf(file) {
  return file.replace(/^.*\/test\/|\.test\.[jt]s$/g, '');
}

/** Returns the position in the order above. All other files follow, in their original order. */
function place(file) {
  const at = longest.indexOf(nameOf(file));
  return at < 0 ? longest.length : at;
}

/** Lists the slowest test files: "lab/farm-moves 61 s, …". */
function slowestText(seconds) {
  const slowest = [...seconds]
    .filter(([, each]) => each >= 10)
    .toSorted(([, one], [, other]) => other - one);
  return slowest.map(([name, each]) => `${name} ${each.toFixed(0)} s`).join(', ');
}

function noteFailure(what, said) {
  if (failuresFile !== undefined) appendFileSync(failuresFile, `✖ ${what}\n${said}\n`);
}

/** Notes a failed test, unless it is a suite that only repeats the failure of one of its tests. */
function noteFailedTest({ name, file = '', details: { error } }) {
  if (error?.failureType === 'subtestsFailed') return;
  const cause = error?.cause ?? error;
  noteFailure(`${nameOf(file)}: ${name}`, String(cause?.stack ?? cause).slice(0, failureChars));
}

/**
 * Runs the tests of the native engines. They compile for minutes, with a low priority. `engine` is
 * ready first: it is the engine with sanitizers, which some of the test files run.
 */
function nativeTests(kind, verdict) {
  const step = async (...names) => {
    const { code, said } = await beside(19, process.execPath, ['tools/native-tests.mjs', ...names]);
    process.stdout.write(said);
    if (code === 0) return;
    // The lines of the suites that passed do not help.
    const rest = said.replace(/^holdfast: .* in [\d.]+ s\n/gm, '').slice(-failureChars);
    verdict.native = `${rest}(exit code ${code})`;
    noteFailure('the native tests', verdict.native);
  };
  if (kind === 'plain') return { tests: step('--variant', 'plain') };
  const engine = step('holdfast-replica');
  return { engine, tests: engine.then(() => step('--sanitized')) };
}

/**
 * Runs a group of files. In Node.js 20, `timeout` limits each file. In 24, it limits each test, and a file that hangs
 * would run for ever, so the group is also cancelled if it has been silent for longer than that.
 */
async function* runGroup(options) {
  const silence = new AbortController();
  setMaxListeners(0, silence.signal);
  const timer = setTimeout(() => silence.abort(), timeoutMs * 1.05).unref();
  for await (const event of run({ ...options, timeout: timeoutMs, signal: silence.signal })) {
    timer.refresh();
    yield event;
  }
  clearTimeout(timer);
}

/**
 * Joins the events of all groups into one stream with one summary. The runner ends each run with
 * diagnostics such as "tests 12" and "pass 12", which are added up and reported at the end.
 */
async function* inTurn(runs, native, verdict) {
  const totals = new Map();
  const seconds = new Map();
  for (const { after, ...options } of runs) {
    await native?.[after];
    for await (const event of runGroup(options)) {
      // A test marked as todo is a known problem, and its failure is counted as such.
      const isOpen = event.data?.todo !== undefined && event.data.todo !== false;
      if (event.type === 'test:fail' && !isOpen) {
        verdict.failed = true;
        noteFailedTest(event.data);
      }
      if (/^test:(pass|fail)$/.test(event.type) && event.data.nesting === 0 && event.data.file) {
        const name = nameOf(event.data.file);
        const ms = event.data.details.duration_ms;
        seconds.set(name, (seconds.get(name) ?? 0) + ms / 1000);
      }
      const count = /^(\w+) ([\d.]+)$/.exec(event.data?.message ?? '');
      if (event.type === 'test:diagnostic' && event.data.nesting === 0 && count !== null) {
        totals.set(count[1], (totals.get(count[1]) ?? 0) + Number(count[2]));
        continue;
      }
      if (event.type !== 'test:plan' || event.data.nesting > 0) yield event;
    }
  }
  const slowest = slowestText(seconds);
  if (slowest !== '') {
    yield { type: 'test:diagnostic', data: { nesting: 0, message: `slowest: ${slowest}` } };
  }
  for (const [name, total] of totals) {
    const message = `${name} ${name === 'duration_ms' ? total.toFixed(0) : total}`;
    yield { type: 'test:diagnostic', data: { nesting: 0, message } };
  }
}

await runMain(async () => {
  const args = process.argv.slice(2);
  const kind = args[0] === '--native' ? args[1] : null;
  const files = args
    .slice(kind === null ? 0 : 2)
    .toSorted((one, other) => place(one) - place(other));
  const runs = groups
    .map(({ atOnce, has, after }) => ({
      files: files.filter((file) => has(nameOf(file))),
      concurrency: atOnce,
      after,
    }))
    .filter((each) => each.files.length > 0);
  const verdict = { failed: false, native: '' };
  const native = kind === null ? null : nativeTests(kind, verdict);
  const report = Readable.from(inTurn(runs, native, verdict)).compose(new SpecReporter());
  for await (const text of report) process.stdout.write(text);
  if (verdict.native !== '') throw new StepError(`the native tests failed:\n${verdict.native}`);
  return verdict.failed ? 1 : 0;
});
