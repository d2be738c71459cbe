/** Tests how a watchdog is fed. A FIFO takes the place of the device. */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { closeSync, mkdirSync, openSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { openWatchdog } from '../../../src/checkers/watchdogs.ts';
import { builtFile } from '../../../src/native/load.ts';
import { eventually, temporaryPaths } from '../../support/module/helpers.ts';

function device(t: TestContext) {
  const ends: (() => unknown)[] = [];
  t.after(() => ends.forEach((end) => end()));
  const { run } = temporaryPaths(t);
  mkdirSync(run, { recursive: true });
  const path = join(run, 'watchdog');
  execFileSync('mkfifo', [path]);
  // Opened for writing as well, so that it does not end between two feeders.
  const both = openSync(path, 'r+');
  const reader = spawn('cat', [], { stdio: [both, 'pipe', 'ignore'] });
  ends.push(() => reader.kill('SIGKILL'));
  closeSync(both);
  let fed = '';
  reader.stdout?.setEncoding('latin1').on('data', (bytes: string) => {
    fed += bytes;
  });
  const key = createHash('sha256').update(path).digest('hex').slice(0, 16);
  const file = join(run, `watchdog-${key}`);
  return { path, run, file, fed: () => fed };
}

test('a watchdog is fed while programs can be started, and disarmed in the end', async (t) => {
  const { path, run, file, fed } = device(t);
  const timeoutMs = 2000;
  const first = openWatchdog(path, timeoutMs, run);
  const second = openWatchdog(path, timeoutMs, run);
  assert.deepEqual([first.ensure(), second.ensure()], [null, null]);
  await eventually(() => fed().length >= 4, 'more food than the first sign allows');

  // From now on, no program can do its work.
  rmSync(file);
  mkdirSync(file);
  await delay(timeoutMs + 1500);
  const before = fed();
  await delay(2500);
  assert.equal(fed(), before, 'not fed');
  rmdirSync(file);
  await eventually(() => fed().length > before.length, 'food again');

  first.close();
  assert.doesNotMatch(fed(), /V/);
  second.close();
  await eventually(() => fed().endsWith('V'), 'the orderly end');
  assert.match(fed(), /^\0+V$/);
});

test('the feeder outlives an agent that was killed, and the next agent takes over', async (t) => {
  const { path, run, file, fed } = device(t);
  const args = ['watchdog', path, '4', `${file}.lock`, file];
  const left = spawn(builtFile('holdfast-probe'), args, { stdio: ['pipe', 'ignore', 'ignore'] });
  await eventually(() => fed().length > 0, 'the first food');
  left.stdin.destroy();
  const before = fed().length;
  await eventually(() => fed().length > before + 1, 'food without the agent');
  assert.doesNotMatch(fed(), /V/);
  const next = openWatchdog(path, 4000, run);
  next.ensure();
  await eventually(() => /V\0+$/.test(fed()), 'food from the next feeder');
  next.close();
  await eventually(() => fed().endsWith('V'), 'the orderly end');
});

test('a device that is missing or in use is a problem, and is tried again', async (t) => {
  const { run } = device(t);
  const watchdog = openWatchdog(join(run, 'nothing'), 4000, run);
  await eventually(() => watchdog.ensure() === 'ENOENT', 'the reason');
  watchdog.close();
});

test('a device that cannot be disarmed again is not opened', async (t) => {
  const { path, run, fed } = device(t);
  const sysfs = join(run, 'class');
  mkdirSync(join(sysfs, 'watchdog0'), { recursive: true });
  const nowayout = join(sysfs, 'watchdog0/nowayout');
  writeFileSync(nowayout, '1\n');
  const watchdog = openWatchdog(path, 4000, run, sysfs);
  assert.match(String(watchdog.ensure()), /nowayout/);
  await delay(1500);
  assert.equal(fed(), '');
  writeFileSync(nowayout, '0\n');
  assert.equal(watchdog.ensure(), null);
  await eventually(() => fed().length > 0, 'food');
  watchdog.close();
  await eventually(() => fed().endsWith('V'), 'the orderly end');
});
