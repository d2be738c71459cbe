/** Runs one of the project's tests, unchanged, against a product that has a planted bug. */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { text } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { builtFile } from '../../src/native/load.ts';
import { packageRoot } from '../../src/system/version.ts';

export interface PlantedBug {
  readonly name: string;
  /** Replaces a text that occurs exactly once in a script or a compiled file. */
  readonly edit?: readonly [file: string, right: string, wrong: string];
  /** What is compiled again: a program, or a library or BPF object whose only source is the edited file. */
  readonly rebuilds?: string;
  /** A bug of holdfast-replica-faulty, for tests that start their engines themselves. */
  readonly engine?: string;
  /** The source of a library for LD_PRELOAD. */
  readonly preload?: string;
  /** The test that must fail: its file below `test`, and a pattern for its name. */
  readonly test: readonly [file: string, name: string];
  /** Matches the expected failure, so that a failure for another reason does not count. */
  readonly seen: RegExp;
}

const bpfFlags = [
  ...['-O2', '-g', '-target', 'bpf', '-mcpu=v3', '-c'],
  ...[`-I${packageRoot}/native`, '-I/usr/include/x86_64-linux-gnu'],
];

/** Returns the arguments that complete a program, if one of its sources is compiled anew. */
function restOfProgram(program: string, source: string): readonly string[] {
  const folder = join(dirname(builtFile(program)), 'obj.target', program);
  const objects = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.o') && name !== source.replace(/cc$/, 'o'))
    .map((name) => join(folder, name));
  if (program === 'holdfast-replica') objects.push(join(folder, '../replica_engine.a'));
  return ['-std=c++20', '-fno-rtti', `-I${packageRoot}/native`, ...objects, '-lssl', '-lcrypto'];
}

/** The bundler decides which file of the programs has a piece of code. */
export function inPrograms(right: string, wrong: string): NonNullable<PlantedBug['edit']> {
  const file = readdirSync(join(packageRoot, 'dist/programs'))
    .map((name) => `dist/programs/${name}`)
    .find((path) => path.endsWith('.js') && readFileSync(join(packageRoot, path)).includes(right));
  return [file ?? 'dist/programs/agent.js', right, wrong];
}

/** The bundler appends a number to a name that another module uses too. An edit holds for any such number. */
function edited([file, right, wrong]: NonNullable<PlantedBug['edit']>): string {
  const source = readFileSync(join(packageRoot, file), 'utf8');
  const name = /\b[a-z]\w*/gi;
  const literal = right.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');
  const isNumbered = file.startsWith('dist/programs/') && !source.includes(right);
  const pattern = new RegExp(isNumbered ? literal.replace(name, '$&\\d*') : literal, 'g');
  assert.equal(
    source.match(pattern)?.length,
    1,
    `${file} must contain this exactly once: ${right}`,
  );
  return source.replace(pattern, (found) => {
    const [written, bundled] = [right, found].map((code) => [...(code.match(name) ?? [])]);
    return wrong.replace(name, (one) => bundled?.[written?.indexOf(one) ?? -1] ?? one);
  });
}

/** Writes the edited file into `layer`, and returns the variables that plant the other kinds of bugs. */
function plant({ edit, rebuilds, engine, preload }: PlantedBug, layer: string): NodeJS.ProcessEnv {
  if (edit !== undefined) {
    const [file] = edit;
    // The copy has the mode of the original.
    cpSync(join(packageRoot, file), join(layer, file));
    writeFileSync(join(layer, file), edited(edit));
    if (rebuilds !== undefined) {
      const library = join(layer, relative(packageRoot, builtFile(rebuilds)));
      mkdirSync(dirname(library), { recursive: true });
      const files = ['-o', library, join(layer, file)];
      const headers = `-I${dirname(join(packageRoot, file))}`;
      if (rebuilds.endsWith('.bpf.o')) execFileSync('clang', [...bpfFlags, headers, ...files]);
      else if (!rebuilds.includes('.'))
        execFileSync('g++', [...files, ...restOfProgram(rebuilds, file)]);
      else execFileSync('g++', ['-std=c++20', '-shared', '-fPIC', ...files]);
    }
  }
  if (preload !== undefined) {
    const library = join(layer, 'planted.so');
    execFileSync('g++', ['-shared', '-fPIC', '-o', library, join(packageRoot, preload)]);
    return { LD_PRELOAD: library };
  }
  if (engine === undefined) return {};
  const faulty = builtFile('holdfast-replica-faulty');
  return { HOLDFAST_REPLICA: faulty, HOLDFAST_REPLICA_PROGRAM: faulty, HOLDFAST_FAULTS: engine };
}

/** Asserts that the test of a bug fails. Only that test sees the edit, as an overlay in its own mount namespace. */
export async function assertFound(t: TestContext, bug: PlantedBug): Promise<void> {
  // test/system/house/planted.test.ts only asks whether each bug can still be planted.
  if (process.env['HOLDFAST_PLANT_ONLY'] !== undefined) return void (bug.edit && edited(bug.edit));
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-planted-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const layer = join(folder, 'layer');
  mkdirSync(layer);
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined, ...plant(bug, layer) };
  const [file, name] = bug.test;
  const overlay = 'mount -t overlay -o "lowerdir=$1:$2" planted "$2"; cd "$2"; shift 2; exec "$@"';
  const node = [process.execPath, '--test-reporter=tap', `--test-name-pattern=${name}`];
  const child = spawn(
    'unshare',
    ['-m', 'sh', '-ec', overlay, 'sh', layer, packageRoot, ...node, `dist/test/${file}.test.js`],
    { env, signal: t.signal, stdio: ['ignore', 'pipe', 'inherit'] },
  );
  const [report] = await Promise.all([text(child.stdout), once(child, 'close')]);
  const failure = new RegExp(`^ *not ok \\d+ - .*${name}.*\\n( +)---\\n([^]*?)^\\1\\.\\.\\.$`, 'm');
  const found = failure.exec(report)?.[2];
  assert.ok(found !== undefined, `the test has not failed:\n${report}`);
  assert.match(found, bug.seen);
}
