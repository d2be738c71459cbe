/** Tests the monitor of processes in <errd>. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { test, type TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { CheckerDeps, CheckReport } from '../../../src/checkers/checker.ts';
import { systemTimers } from '../../../src/checkers/poll.ts';
import { ProcessTable } from '../../../src/checkers/processes.ts';
import { startProc } from '../../../src/checkers/procs.ts';
import type { ProcConfig } from '../../../src/config/model.ts';
import { eventually } from '../../support/module/helpers.ts';

/** No regular look follows the first one during a test. */
const pollMs = 3_600_000;

let tests = 0;

async function watched(t: TestContext) {
  const seconds = String(200_000_000 + process.pid * 10 + tests++);
  const children: ChildProcess[] = [];
  const run = async (): Promise<ChildProcess> => {
    const child = spawn('sleep', [seconds], { stdio: 'ignore' });
    children.push(child);
    await once(child, 'spawn');
    return child;
  };
  const reports: CheckReport[] = [];
  const proc = { name: 'sleep', argRegex: seconds, nameRegex: null, atLeast: 1, atMost: -1 };
  const config = { ...proc, service: false, startAfter: 0 } as unknown as ProcConfig;
  const deps = {
    timers: systemTimers,
    processes: new ProcessTable(systemTimers),
    report: (report: CheckReport) => void reports.push(report),
    warn: () => undefined,
  } as unknown as CheckerDeps;
  const first = await run();
  const checker = startProc(config, pollMs, deps);
  t.after(async () => {
    await checker.stop();
    for (const child of children) child.kill('SIGKILL');
  });
  await eventually(() => reports.length === 1, 'the first look');
  assert.equal(reports[0]?.state, 'up');
  return { first, run, reports };
}

test('the end of a process is noticed without a regular look', async (t) => {
  const { first, reports } = await watched(t);
  first.kill('SIGKILL');
  await eventually(() => reports.length === 2, 'the second report');
  assert.deepEqual(reports[1], {
    resource: 'proc.sleep',
    state: 'down',
    reason: '0 of at least 1 processes',
  });
});

test('a process that is soon replaced has not failed, and the new one is watched, too', async (t) => {
  const { first, run, reports } = await watched(t);
  first.kill('SIGKILL');
  await once(first, 'exit');
  // An update takes a moment, in which the first look finds nothing.
  await delay(200);
  const next = await run();
  // Longer than a missing process is waited for.
  await delay(1500);
  assert.equal(reports.length, 1);
  next.kill('SIGKILL');
  await eventually(() => reports.length === 2, 'the second report');
});

test('unreadable command lines raise an alert only at the second look in a row', async (t) => {
  const unread = [29, 0, 1, 1, 0];
  const running = { id: '1 1', name: 'db', stuckMs: 0 };
  const find = async () => {
    const count = unread.shift() ?? 0;
    return { processes: count === 0 ? [running] : [], unread: count };
  };
  const warnings: (string | null)[] = [];
  const deps = {
    timers: systemTimers,
    processes: { find, onEnd: () => () => undefined },
    report: () => undefined,
    warn: (_: string, text: string | null) => void warnings.push(text),
  } as unknown as CheckerDeps;
  const config = { name: 'db', atLeast: 1, atMost: -1, startAfter: 0 } as ProcConfig;
  const checker = startProc(config, 10, deps);
  t.after(() => checker.stop());
  await eventually(() => warnings.length >= 5, 'five looks');
  const alert = 'the command lines of hanging processes cannot be read: 1';
  assert.deepEqual(warnings.slice(0, 5), [null, null, null, alert, null]);
});
