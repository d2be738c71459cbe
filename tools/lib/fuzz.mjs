/**
 * Runs the fuzzers of the native engines: libFuzzer with ASan and UBSan, built with clang.
 * Each fuzzer is native/test/fuzz/NAME_fuzz.cc. It starts from the stored inputs in
 * test/fixtures/fuzz/NAME/ and from those that earlier runs found, in build/fuzz/NAME/.
 */
import { spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { make } from './make.mjs';
import { root, say, StepError } from './step.mjs';

/** The fuzzers, and how many inputs each one tries in a repeatable run. */
const fuzzers = {
  beat_engine: 3000,
  beat_wire: 50_000,
  health_request: 100_000,
  link_frames: 200_000,
  replica_journal: 2000,
  replica_record: 500_000,
  replica_stream: 1200,
};

/** libFuzzer lengthens its inputs so slowly that a short run would give the engine only single heartbeats. */
const ownOptions = { beat_engine: ['-len_control=0'] };

const namedOrAll = (names) => (names.length > 0 ? names : Object.keys(fuzzers));

/**
 * Returns a command line that runs without address space randomisation, which newer kernels do in a
 * way that sanitizers do not support. In a container that forbids this, the command is unchanged.
 * @param {string[]} words
 */
export function withFixedAddresses(words) {
  return spawnSync('setarch', ['-R', 'true']).status === 0 ? ['setarch', '-R', ...words] : words;
}

/** Runs a program. Resolves with its output on stderr and its exit code. */
function heard([program, ...args]) {
  return new Promise((done, fail) => {
    const child = spawn(program, args, { stdio: ['ignore', 'inherit', 'pipe'] });
    let said = '';
    child.stderr.setEncoding('utf8').on('data', (text) => (said += text));
    child.on('error', (error) => fail(new StepError(`${program}: ${error.message}`)));
    child.on('close', (code) => done({ code, said }));
  });
}

async function buildFuzzer(name) {
  if (!Object.hasOwn(fuzzers, name)) throw new StepError(`no fuzzer ${name}`);
  return { folder: join(root, 'build/fuzz', name), binary: await make(`fuzz/${name}_fuzz`) };
}

async function runFuzzer(name, { folder, binary }, corpus, limits) {
  mkdirSync(corpus, { recursive: true });
  const kept = join(root, 'test/fixtures/fuzz', name);
  const inputs = existsSync(kept) ? [corpus, kept] : [corpus];
  const args = [...limits, '-max_len=2048', '-timeout=120', `-artifact_prefix=${folder}/`];
  args.push(...(ownOptions[name] ?? []));
  const startedMs = performance.now();
  // A fuzzer learns from the values that the code compares, and addresses are among them. So it
  // repeats its inputs only without address space randomisation.
  const { code, said } = await heard(withFixedAddresses([binary, ...args, ...inputs]));
  if (code !== 0) {
    process.stderr.write(said);
    throw new StepError(
      `the fuzzer ${name} found something (its input lies in build/fuzz/${name})`,
    );
  }
  const runs = /Done (\d+) runs/.exec(said)?.[1] ?? '?';
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
  say(`fuzzer ${name}: ${runs} inputs in ${seconds} s`);
}

/**
 * Runs the named fuzzers, or all of them, for `seconds` each. They start from what earlier runs
 * found.
 */
export async function fuzz(names, seconds) {
  if (!Number.isInteger(seconds) || seconds < 1) {
    throw new StepError('--fuzz needs a number of seconds, 1 or more');
  }
  for (const name of namedOrAll(names)) {
    const made = await buildFuzzer(name);
    await runFuzzer(name, made, join(made.folder, 'corpus'), [`-max_total_time=${seconds}`]);
  }
  return 0;
}

/**
 * Runs the named fuzzers, or all of them, at the same time. Each gets the same inputs every time, so
 * that the result depends only on the source code.
 */
export async function fuzzAlike(names) {
  await Promise.all(
    namedOrAll(names).map(async (name) => {
      const made = await buildFuzzer(name);
      const corpus = join(made.folder, 'alike');
      rmSync(corpus, { recursive: true, force: true });
      await runFuzzer(name, made, corpus, ['-seed=1', '-reload=0', `-runs=${fuzzers[name]}`]);
    }),
  );
  return 0;
}
