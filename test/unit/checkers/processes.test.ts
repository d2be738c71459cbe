/** Tests how processes are found for <errd>. */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { CommandLines } from '../../../src/checkers/commands.ts';
import {
  judgeProcesses,
  type ProcessQuery,
  ProcessTable,
} from '../../../src/checkers/processes.ts';
import { posixRegex } from '../../../src/config/posix.ts';
import { temporaryPaths } from '../../support/module/helpers.ts';

const query: ProcessQuery = {
  name: 'sleep',
  nameRegex: null,
  argRegex: null,
  atLeast: 1,
  atMost: -1,
};
let atMs = 0;
/** Every lookup reads the processes again. */
const table = (): ProcessTable => new ProcessTable({ nowMs: () => (atMs += 1000) });
const look = async (change: Partial<ProcessQuery>, processes = table()) => {
  const wanted = { ...query, ...change };
  return judgeProcesses(wanted, await processes.find(wanted));
};

test('processes are found by name and arguments, and counted', async (t) => {
  // No other process has these arguments.
  const seconds = String(100_000 + process.pid);
  const argRegex = `^(.*/)?sleep ${seconds}[[:digit:]]$`;
  assert.equal(await look({ argRegex }), '0 of at least 1 processes');
  const sleepers = [1, 2].map((n) => spawn('sleep', [`${seconds}${n}`], { stdio: 'ignore' }));
  t.after(() => sleepers.forEach((one) => one.kill('SIGKILL')));
  await Promise.all(sleepers.map((one) => once(one, 'spawn')));
  assert.equal(await look({ argRegex }), null);
  assert.equal(await look({ argRegex, atLeast: 3 }), '2 of at least 3 processes');
  assert.equal(await look({ argRegex, atMost: 1 }), '2 processes, more than 1');
  assert.equal(await look({ argRegex, name: 'any', nameRegex: '^sl[e]+p$' }), null);
  assert.equal(await look({ argRegex, name: 'sleeper' }), '0 of at least 1 processes');
  const [first] = sleepers;
  first?.kill('SIGKILL');
  await Promise.all(first === undefined ? [] : [once(first, 'exit')]);
  assert.equal(await look({ argRegex, atLeast: 2 }), '1 of at least 2 processes');
});

test('POSIX expressions: classes, and signs between brackets', () => {
  for (const [regex, text, wanted] of [
    ['^[[:alpha:]_]+$', 'ab_c', true],
    ['^[[:alpha:]_]+$', 'ab1', false],
    ['^[^[:space:]]+$', 'a b', false],
    ['^[]a]+$', ']a]', true],
    ['^[\\.]+$', '\\.', true],
    ['^a\\.b$', 'a.b', true],
    ['^a\\.b$', 'axb', false],
    ['^[[]x$', '[x', true],
  ] as const) {
    assert.equal(posixRegex(regex).test(text), wanted, `${regex} on ${text}`);
  }
});

test('a zombie does not run, and a process that hangs in one system call only for a minute', async (t) => {
  const folder = temporaryPaths(t).modules;
  const write = (state: string, switches: number): void => {
    mkdirSync(join(folder, '42'), { recursive: true });
    const fields = [state, ...Array.from({ length: 18 }, () => '0'), '777', '0'];
    writeFileSync(join(folder, '42/stat'), `42 (a) b) ${fields.join(' ')}\n`);
    writeFileSync(join(folder, '42/cmdline'), 'a\0');
    const lines = ['Name:\ta', `voluntary_ctxt_switches:\t${switches}`, 'nonvoluntary: 1'];
    writeFileSync(join(folder, '42/status'), lines.join('\n'));
  };
  const clock = { nowMs: 0 };
  const processes = new ProcessTable({ nowMs: () => clock.nowMs }, folder);
  const found = (nowMs: number): Promise<string | null | undefined> => {
    clock.nowMs = nowMs;
    return look({ name: 'a) b' }, processes);
  };
  write('D', 5);
  assert.equal(await found(1000), null);
  write('D', 6);
  assert.equal(await found(50_000), null);
  assert.equal(await found(100_000), null, 'it was busy, and hangs since the second look');
  assert.equal(await found(110_000), '0 of at least 1 processes; hanging in a system call: 1');
  write('S', 7);
  assert.equal(await found(111_000), null);
  write('Z', 7);
  assert.equal(await found(112_000), '0 of at least 1 processes');
});

test('a process whose command line cannot be read delays no other, and is counted as it was', async (t) => {
  const folder = temporaryPaths(t).modules;
  const write = (pid: number, name: string): void => {
    mkdirSync(join(folder, `${pid}`), { recursive: true });
    const fields = ['S', ...Array.from({ length: 18 }, () => '0'), '777', '0'];
    writeFileSync(join(folder, `${pid}/stat`), `${pid} (${name}) ${fields.join(' ')}\n`);
    writeFileSync(join(folder, `${pid}/cmdline`), `/bin/${name}\0-x\0`);
  };
  /** Whoever opens a pipe waits until somebody writes to it. */
  const hang = (pid: number): void => {
    rmSync(join(folder, `${pid}/cmdline`));
    execFileSync('mkfifo', [join(folder, `${pid}/cmdline`)]);
  };
  // More than Node has threads for files.
  const hanging = [1, 2, 3, 4, 5, 6];
  for (const pid of hanging) write(pid, 'hung');
  write(7, 'well');
  const before = new ProcessTable({ nowMs: () => (atMs += 1000) }, folder);
  const hung = { name: 'hung', argRegex: '^/bin/hung -x$', atLeast: 6 };
  assert.equal(await look(hung, before), null);
  for (const pid of hanging) hang(pid);
  assert.equal(await look(hung, before), null, 'as they were');
  const fresh = new ProcessTable({ nowMs: () => (atMs += 1000) }, folder);
  for (const processes of [before, fresh]) {
    assert.equal(await look({ name: 'well', argRegex: '-x$' }, processes), null);
    assert.equal(
      await look({ name: 'well', argRegex: '-y$' }, processes),
      '0 of at least 1 processes',
    );
  }
  assert.equal(await look(hung, fresh), undefined, 'nobody knows');
  assert.equal(await look({ ...hung, atLeast: 7 }, fresh), '0 of at least 7 processes');
  assert.equal(await readFile(join(folder, '7/cmdline'), 'utf8'), '/bin/well\0-x\0');
});

test('an answer that arrives while the agent is busy is not taken for a hanging process', async () => {
  const commands = new CommandLines('/proc');
  await commands.of(`${process.ppid} 0`);
  // In this phase of the event loop, the timers come before the next input.
  await turn();
  const answer = commands.of(`${process.pid} 0`);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3000);
  assert.match(String(await answer), /processes\.test/);
});
