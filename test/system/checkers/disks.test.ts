/** Tests the monitors of disks and file systems, with real ones that hang, become read-only or run full. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import {
  closeSync,
  linkSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { CheckerDeps, CheckReport } from '../../../src/checkers/checker.ts';
import { systemTimers } from '../../../src/checkers/poll.ts';
import { ProcessTable } from '../../../src/checkers/processes.ts';
import { startServerCheck } from '../../../src/checkers/server-checks.ts';
import type { ServerCheckConfig } from '../../../src/config/server-checks.ts';
import { builtFile } from '../../../src/native/load.ts';
import { eventually, temporaryPaths } from '../../support/module/helpers.ts';
import { lacks } from '../../support/privileges.ts';

const base = { ident: 'x', when: 'both', failures: 1, onTimeout: 'fail', intervalMs: 50 } as const;
const cannotMount = lacks('namespaces');

const anyProbe = { name: 'holdfast-probe', nameRegex: null, atLeast: 1, atMost: -1 };

function world(t: TestContext) {
  // Everything ends in reverse order, and before the folder is deleted.
  const ends: (() => unknown)[] = [];
  t.after(async () => {
    for (const end of ends.reverse()) await end();
  });
  const paths = temporaryPaths(t);
  mkdirSync(paths.run, { recursive: true });
  const dir = join(paths.run, 'disk');
  mkdirSync(dir);
  const mountPoints = new Map();
  const start = (config: Partial<ServerCheckConfig>) => {
    const reports: CheckReport[] = [];
    const alerts: (string | null)[] = [];
    const deps = {
      paths,
      mountPoints,
      timers: systemTimers,
      report: (report: CheckReport) => void reports.push(report),
      warn: (_: string, text: string | null) => {
        if (text !== (alerts.at(-1) ?? null)) alerts.push(text);
      },
    } as unknown as CheckerDeps;
    const checker = startServerCheck({ ...base, dir, ...config } as ServerCheckConfig, deps);
    const next = (count: number): Promise<string> =>
      eventually(() => {
        const report = reports[count - 1];
        return report === undefined ? null : `${report.state}: ${report.reason}`;
      }, `report ${count}`);
    ends.push(() => checker.stop());
    return { next, alerts, reports, checker };
  };
  /** @param fd a file that `mount` gets as its descriptor 3 */
  const mount = (args: readonly string[], fd: number | 'ignore' = 'ignore'): void => {
    execFileSync('mount', [...args, dir], { stdio: ['ignore', 'ignore', 'inherit', fd] });
    ends.push(() => spawnSync('umount', ['-l', dir]));
  };
  /** The processes that look after this disk. */
  const helpers = async (): Promise<number> =>
    (await new ProcessTable(systemTimers).find({ ...anyProbe, argRegex: dir })).processes.length;
  return { dir, start, mount, helpers, ends };
}

test('a disk is up while it stores data, and what any user can do to the file is not a failure', async (t) => {
  const { dir, start } = world(t);
  const { next, alerts, reports } = start({ kind: 'disk', timeoutMs: 60_000 });
  assert.equal(await next(1), 'up: answers');
  const file = join(dir, '.holdfast-check');
  const other = join(dirname(dir), 'other');
  writeFileSync(other, 'precious');
  const obstacles: readonly (readonly [string, () => void])[] = [
    ['EISDIR', () => mkdirSync(file)],
    ['ELOOP', () => symlinkSync(other, file)],
    ['EMLINK', () => linkSync(other, file)],
    ['EINVAL', () => execFileSync('mkfifo', [file])],
    ['ENOENT', () => rmSync(dir, { recursive: true })],
    ['ENOTDIR', () => writeFileSync(dir, '')],
  ];
  for (const [errno, make] of obstacles) {
    rmSync(file, { recursive: true, force: true });
    make();
    const alert = `cannot be checked: open in ${dir}: ${errno}`;
    await eventually(() => alerts.at(-1) === alert, alert);
  }
  assert.equal(readFileSync(other, 'utf8'), 'precious');
  rmSync(dir);
  mkdirSync(dir);
  await eventually(() => alerts.at(-1) === null, 'the end of the alert');
  assert.equal(reports.length, 1, 'it has been up all the time');
});

test('user space is down while no program can write its file', async (t) => {
  const { dir, start } = world(t);
  const { next, alerts } = start({ kind: 'userspace', timeoutMs: 60_000, watchdog: null });
  assert.equal(await next(1), 'up: answers');
  const file = join(dirname(dir), 'userspace');
  rmSync(file);
  mkdirSync(file);
  assert.equal(await next(2), 'down: a program cannot be started, or cannot work: EISDIR');
  assert.equal(alerts.length, 1);
  rmSync(file, { recursive: true });
  assert.equal(await next(3), 'up: answers');
  assert.equal(alerts.at(-1), null);
});

describe('disks with a fault', { skip: cannotMount, timeout: 60_000 }, () => {
  test('a FUSE file system that stops answering is down, and nothing else waits for it', async (t) => {
    const { start, mount, helpers, ends } = world(t);
    // Nobody ever reads the kernel's requests.
    const fuse = openSync('/dev/fuse', 'r+');
    ends.push(() => closeSync(fuse));
    const options = 'fd=3,rootmode=40000,user_id=0,group_id=0';
    mount(['-i', '-t', 'fuse', '-o', options, 'stuck'], fuse);
    const first = start({ kind: 'disk', timeoutMs: 300 });
    const second = start({ kind: 'disk', timeoutMs: 300 });
    const filesystem = start({ kind: 'filesystem', warnPercent: 90 });
    assert.equal(await first.next(1), 'down: no answer within 300 ms');
    assert.equal(await second.next(1), 'down: no answer within 300 ms');
    // More than the threads that Node has for files: none of them hangs.
    await Promise.all(Array.from({ length: 16 }, () => readFile('/proc/self/stat')));
    await first.checker.stop();
    const third = start({ kind: 'disk', timeoutMs: 300 });
    assert.equal(await third.next(1), 'down: no answer within 300 ms');
    assert.equal(await helpers(), 1, 'no second process for the same disk');
    await filesystem.checker.stop();
  });

  test('a link to a read-only file system is not a fault of the disk', async (t) => {
    const { dir, start, mount } = world(t);
    mount(['-t', 'tmpfs', '-o', 'ro', 'closed']);
    const link = join(dirname(dir), 'link');
    const own = join(dirname(dir), 'own');
    mkdirSync(own);
    symlinkSync(own, link);
    const { next, alerts, reports } = start({ kind: 'disk', dir: link, timeoutMs: 60_000 });
    assert.equal(await next(1), 'up: answers');
    rmSync(link);
    symlinkSync(dir, link);
    const alert = `cannot be checked: open in ${link}: EXDEV`;
    await eventually(() => alerts.at(-1) === alert, alert);
    assert.equal(reports.length, 1);
  });

  test('an unmounted disk is down until it is back, and its empty mount point is left alone', async (t) => {
    const { dir, start, mount } = world(t);
    const link = join(dirname(dir), 'link');
    symlinkSync(dir, link);
    mount(['-t', 'tmpfs', 'disk']);
    const monitors = [
      start({ kind: 'disk', timeoutMs: 60_000 }),
      start({ kind: 'disk', dir: link, timeoutMs: 60_000 }),
      start({ kind: 'filesystem', warnPercent: 90 }),
    ];
    for (const { next } of monitors) assert.equal(await next(1), 'up: answers');
    execFileSync('umount', ['-l', dir]);
    for (const { next } of monitors) {
      assert.equal(await next(2), `down: the file system of ${dir} is not mounted`);
    }
    // A change of roles starts the monitors anew.
    const successor = start({ kind: 'disk', timeoutMs: 60_000 });
    assert.equal(await successor.next(1), `down: the file system of ${dir} is not mounted`);
    // A check may have been under way.
    rmSync(join(dir, '.holdfast-check'), { force: true });
    await delay(10 * base.intervalMs);
    assert.deepEqual(readdirSync(dir), []);
    mount(['-t', 'tmpfs', 'disk']);
    for (const { next } of monitors) assert.equal(await next(3), 'up: answers');
  });

  test('a full file system is no fault of user space', (t) => {
    const { dir, mount } = world(t);
    mount(['-t', 'tmpfs', '-o', 'size=16k', 'small']);
    const fill = spawnSync('dd', ['if=/dev/zero', `of=${dir}/fill`, 'bs=4k'], { stdio: 'ignore' });
    assert.equal(fill.status, 1, 'it is full');
    const work = (file: string) => spawnSync(builtFile('holdfast-probe'), ['work', file]).status;
    assert.equal(work(`${dir}/file`), 0);
    assert.notEqual(work(dir), 0);
  });

  function smallDisk(t: TestContext) {
    const made = world(t);
    const image = `${made.dir}.img`;
    execFileSync('truncate', ['-s', '16M', image]);
    execFileSync('mkfs.ext4', ['-q', '-m', '0', image]);
    made.mount(['-o', 'loop', image]);
    return made;
  }

  for (const [when, intervalMs] of [
    ['during the next check', 50],
    ['between two checks', 2500],
  ] as const) {
    test(`a late answer is reported as such if it arrives ${when}`, async (t) => {
      const { dir, start, helpers, ends } = smallDisk(t);
      const disk = start({ kind: 'disk', timeoutMs: 1000, intervalMs });
      assert.equal(await disk.next(1), 'up: answers');
      execFileSync('fsfreeze', ['--freeze', dir]);
      ends.push(() => spawnSync('fsfreeze', ['--unfreeze', dir], { stdio: 'ignore' }));
      assert.equal(await disk.next(2), 'down: no answer within 1000 ms');
      await delay(300);
      execFileSync('fsfreeze', ['--unfreeze', dir]);
      assert.equal(await disk.next(3), 'up: answers');
      assert.match(String(disk.alerts.at(-1)), /has answered only after \d+ s$/);
      assert.equal(await helpers(), 1);
    });
  }

  test('a disk that became read-only is a failure, but a full one is not', async (t) => {
    const { dir, start } = smallDisk(t);
    const disk = start({ kind: 'disk', timeoutMs: 60_000 });
    const filesystem = start({ kind: 'filesystem', warnPercent: 90 });
    assert.equal(await disk.next(1), 'up: answers');
    assert.equal(await filesystem.next(1), 'up: answers');

    const fill = spawnSync('dd', ['if=/dev/zero', `of=${dir}/fill`, 'bs=64k'], { stdio: 'ignore' });
    assert.equal(fill.status, 1, 'the disk is full');
    rmSync(join(dir, '.holdfast-check'));
    spawnSync('dd', ['if=/dev/zero', `of=${dir}/rest`, 'bs=4k'], { stdio: 'ignore' });
    await eventually(() => filesystem.alerts.at(-1) === '100 % of its space is used', 'the alert');

    execFileSync('mount', ['-o', 'remount,ro', dir]);
    assert.match(await disk.next(2), /^down: open in .*: EROFS$/, 'a full disk was no failure');
    assert.equal(await filesystem.next(2), `down: ${dir} has become read-only`);
  });
});
