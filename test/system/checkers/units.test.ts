/** Tests the monitor of systemd units, with a real systemd. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test, type TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { CheckReport } from '../../../src/checkers/checker.ts';
import { systemTimers } from '../../../src/checkers/poll.ts';
import { LastStart } from '../../../src/checkers/last-start.ts';
import { showUnit, type Systemd } from '../../../src/checkers/systemctl.ts';
import { startUnit, type UnitCare } from '../../../src/checkers/units.ts';
import type { Start } from '../../../src/core/checks/startup.ts';
import { pidOf } from '../../../src/lab/tool.ts';
import { lacksForSystemd, SystemdHost } from '../../support/lab/systemd-host.ts';
import { eventually, temporaryPaths } from '../../support/module/helpers.ts';
import { ManualTimers } from '../../support/checkers/manual-timers.ts';

const resource = 'unit.web';

function watched(t: TestContext, unit: string, systemd: Systemd, care?: UnitCare) {
  /** Lets the clock of the monitor run ahead. */
  const clock = { aheadMs: 0 };
  const reports: CheckReport[] = [];
  const alerts: (string | null)[] = [];
  const starts = new LastStart(systemTimers);
  const deps = {
    starts,
    ...(care && { care: () => care }),
    timers: { ...systemTimers, nowMs: () => performance.now() + clock.aheadMs },
    report: (report: CheckReport) => void reports.push(report),
    warn: (_: string, text: string | null) => {
      if (text !== (alerts.at(-1) ?? null)) alerts.push(text);
    },
  };
  const checker = startUnit({ resource, unit, failures: 1 }, deps, systemd);
  t.after(() => checker.stop());
  const next = (count: number): Promise<string> =>
    eventually(() => {
      const report = reports[count - 1];
      return report === undefined ? null : `${report.state}: ${report.reason}`;
    }, `report ${count}`);
  return { reports, alerts, starts, next, clock };
}

describe('a systemd unit', { skip: lacksForSystemd('nginx'), timeout: 240_000 }, () => {
  let server: SystemdHost;
  let systemd: Systemd;
  before(async () => {
    server = await SystemdHost.alone();
    const pid = String(pidOf(server.process));
    const enter = ['nsenter', '-t', pid, '-m', '-p'] as const;
    systemd = {
      command: [...enter, 'systemctl'],
      journal: [...enter, 'journalctl'],
      root: `/proc/${pid}/root`,
    };
  });
  after(() => server.down());
  const systemctl = (...args: readonly string[]) => server.exec(['systemctl', ...args]);

  test('is down when it dies, when it is stopped, and if systemd does not know it', async (t) => {
    await systemctl('start', 'nginx');
    const { next } = watched(t, 'nginx.service', systemd);
    assert.equal(await next(1), 'up: is running');
    await systemctl('kill', '--signal=KILL', 'nginx');
    assert.equal(await next(2), 'down: systemd gave it up (signal)');
    await systemctl('start', 'nginx');
    assert.equal(await next(3), 'up: is running');
    await systemctl('stop', 'nginx');
    assert.equal(await next(4), 'down: it is stopped');
    const other = watched(t, 'nothing.service', systemd);
    assert.equal(await other.next(1), 'down: systemd does not know this unit');
  });

  test('is down if it dies before its control group can be watched', async (t) => {
    await server.exec(['systemd-run', '--unit=brief', '--service-type=exec', 'sleep', '1000']);
    // The unit dies while the first answer, which says that it runs, is on its way.
    const late = `state=$(systemctl "$@")
      systemctl is-active -q brief && systemctl kill --signal=KILL brief
      while [ -n "$(systemctl show -P ControlGroup brief)" ]; do sleep 0.05; done
      echo "$state"`;
    const [program, ...enter] = systemd.command;
    const command = [program, ...enter.slice(0, -1), 'sh', '-c', late, 'sh'] as const;
    const { next } = watched(t, 'brief.service', { ...systemd, command });
    assert.equal(await next(1), 'up: is running');
    // This waits for less time than the interval, after which the monitor would ask anyway.
    assert.equal(await next(2), 'down: systemd gave it up (signal)');
  });

  test('is not down while it starts, reloads, or is restarted; restarts by systemd are an alert', async (t) => {
    const lines = [
      '[Service]',
      'Type=notify',
      'NotifyAccess=all',
      'Restart=always',
      'RestartSec=300ms',
      'ExecStart=sh -c "sleep 0.5; systemd-notify --ready; exec sleep 1000"',
      'ExecReload=sleep 0.5',
    ];
    server.writeFile('/etc/systemd/system/web.service', `${lines.join('\n')}\n`);
    await systemctl('daemon-reload');
    await systemctl('start', '--no-block', 'web');
    const { next, alerts, reports } = watched(t, 'web', systemd);
    assert.equal(await next(1), 'up: is running');
    await systemctl('reload', 'web');
    await systemctl('restart', 'web');
    assert.deepEqual(alerts, []);
    await systemctl('kill', '--signal=KILL', 'web');
    await eventually(() => alerts.length > 0, 'the alert');
    assert.deepEqual(alerts, ['systemd restarted it once within an hour']);
    await server.untilProperty('web', 'ActiveState', 'active');
    assert.equal(reports.length, 1);
  });

  test('is down if systemd restarts it again and again without success', async (t) => {
    const lines = [
      '[Unit]',
      'StartLimitIntervalSec=0',
      '[Service]',
      'Type=notify',
      'Restart=always',
      'RestartSec=300ms',
      'ExecStart=sh -c "sleep 0.2; exit 1"',
    ];
    server.writeFile('/etc/systemd/system/loop.service', `${lines.join('\n')}\n`);
    await systemctl('daemon-reload');
    await systemctl('start', '--no-block', 'loop');
    const { next, starts } = watched(t, 'loop', systemd);
    assert.equal(await next(1), 'down: systemd keeps restarting it');
    // It excuses no other check, except while it ends.
    while ((await starts.last()) === null);
    await systemctl('stop', 'loop');
  });

  const listed: UnitCare = { isListed: true, isImplied: true, isPatient: true };
  const service = (name: string, lines: string): void =>
    server.writeFile(`/etc/systemd/system/${name}.service`, `[Service]\n${lines}\n`);

  test('an ordered stop is no failure, even if it ends badly, but a clean end without an order is one', async (t) => {
    service('rude', 'ExecStart=sleep 1000\nKillSignal=SIGUSR1');
    await systemctl('start', 'rude');
    const { next, starts, alerts } = watched(t, 'rude', systemd, listed);
    await next(1);
    await systemctl('stop', 'rude');
    assert.equal(await server.property('rude', 'ActiveState'), 'failed');
    assert.match(await next(2), /^init: it was stopped with systemctl/);
    assert.match(alerts.join(), /stopped with systemctl/);
    assert.deepEqual([await starts.last(), await starts.lastOrderMs()], [null, Infinity]);
    await systemctl('start', 'rude');
    assert.deepEqual([await next(3), alerts.at(-1)], ['up: is running', null]);
    await systemctl('kill', '--signal=TERM', 'rude');
    assert.equal(await next(4), 'down: it is stopped');
  });

  test('a stopped unit is started when its time is over, but not during an update of packages', async (t) => {
    service('updated', 'ExecStart=sleep 1000');
    service(
      'update',
      'Type=notify\nNotifyAccess=all\nExecStart=flock /var/lib/dpkg/lock-frontend sh -c "systemd-notify --ready; sleep 1000"',
    );
    // The server gets a file of its own instead of that of the machine.
    await server.exec(['rm', '-f', '/var/lib/dpkg/lock-frontend']);
    await systemctl('start', 'updated', 'update');
    const { next, clock } = watched(t, 'updated', systemd, listed);
    await next(1);
    await systemctl('stop', 'updated');
    await next(2);
    clock.aheadMs = 600_000;
    await delay(1500);
    assert.equal(await server.property('updated', 'ActiveState'), 'inactive');
    await systemctl('stop', 'update');
    assert.equal(await next(3), 'up: is running');
  });

  test('a listed unit is down with a worker that has run, and not if it was never meant to keep running', async (t) => {
    service('all', 'Type=oneshot\nRemainAfterExit=yes\nExecStart=true');
    service('good', 'ExecStart=sleep 1000\n[Unit]\nPartOf=all.service');
    service('bad', 'ExecStart=false\n[Unit]\nPartOf=all.service');
    service('once', 'Type=oneshot\nExecStart=true');
    await systemctl('start', 'all', 'good', 'bad', 'once');
    const { next } = watched(t, 'all', systemd, listed);
    assert.equal(await next(1), 'up: is running');
    assert.match(await watched(t, 'once', systemd, listed).next(1), /^up/);
    assert.match(await watched(t, 'unknown', systemd, listed).next(1), /^init: .* does not know/);
    await systemctl('kill', '--signal=KILL', 'good');
    assert.equal(await next(2), 'down: good.service: systemd gave it up (signal)');
  });

  test('tells when it was started, and whether systemd did it by itself', async (t) => {
    const lines = ['[Service]', 'Restart=always', 'RestartSec=100ms', 'ExecStart=sleep 1000'];
    server.writeFile('/etc/systemd/system/simple.service', `${lines.join('\n')}\n`);
    await systemctl('daemon-reload');
    await systemctl('start', 'simple');
    const { starts } = watched(t, 'simple', systemd);
    const beforeMs = performance.now();
    await systemctl('restart', 'simple');
    const byHand = await starts.last();
    assert.ok(byHand !== null && byHand.atMs > beforeMs && byHand.atMs < performance.now());
    assert.equal(byHand.isRepeated, false);
    await systemctl('kill', '--signal=KILL', 'simple');
    let again: Start = byHand;
    while (again.atMs === byHand.atMs) again = (await starts.last()) ?? byHand;
    assert.equal(again.isRepeated, true);
  });
});

test('many units are asked for together, and one wrong name does not concern the others', async (t) => {
  const { run } = temporaryPaths(t);
  mkdirSync(run, { recursive: true });
  // Answers as systemctl does. The arguments are `show`, the properties, `--` and the units.
  const script = `echo call >>"$0"; shift 3
for unit; do [ "$unit" != wrong ] || { echo "Unit name wrong is not valid" >&2; exit 1; }; done
for unit; do printf 'ActiveState=active\\nControlGroup=/%s\\n\\n' "$unit"; done`;
  const calls = join(run, 'calls');
  const systemd: Systemd = { command: ['sh', '-c', script, calls], root: run };
  const ask = (unit: string) => showUnit(unit, systemd, new AbortController().signal);
  const names = Array.from({ length: 90 }, (_, n) => `u${n}`);
  const states = await Promise.all(names.map(ask));
  assert.deepEqual(
    states.map(({ group }) => group),
    names.map((name) => `/${name}`),
  );
  assert.equal(readFileSync(calls, 'utf8').split('\n').length - 1, 2);
  const some = await Promise.allSettled(['a', 'wrong', 'b'].map(ask));
  assert.deepEqual(
    some.map(({ status }) => status),
    ['fulfilled', 'rejected', 'fulfilled'],
  );
});

test('without systemd, a unit has no state, and the reason says why', async (t) => {
  const root = temporaryPaths(t).modules;
  const { next, reports } = watched(t, 'web', { command: ['false'], root });
  assert.equal(await next(1), 'init: systemd is not running on this server');
  assert.equal(reports.length, 1);
});

test('a systemd that does not answer is an alert, and the unit is not down', async (t) => {
  const root = temporaryPaths(t).modules;
  mkdirSync(join(root, 'run/systemd/system'), { recursive: true });
  const end = join(root, 'end');
  const script = 'until [ -e "$0" ]; do sleep 0.05; done';
  const timers = new ManualTimers();
  const reports: CheckReport[] = [];
  const alerts: (string | null)[] = [];
  const deps = {
    timers,
    report: (report: CheckReport) => void reports.push(report),
    warn: (_: string, text: string | null) => void alerts.push(text),
  };
  const systemd: Systemd = { command: ['sh', '-c', script, end], root };
  const checker = startUnit({ resource, unit: 'web', failures: 1 }, deps, systemd);
  await timers.advance(31_000);
  writeFileSync(end, '');
  await checker.stop();
  assert.deepEqual(reports, []);
  assert.deepEqual(alerts, ['systemd does not tell its state: no answer within 30000 ms']);
});
