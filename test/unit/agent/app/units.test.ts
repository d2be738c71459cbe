/** Tests which units of SERVICES get a monitor, and what the health gate makes of an administrator's orders. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LastStart } from '../../../../src/checkers/last-start.ts';
import type { ModuleConfig, ReadyConfig } from '../../../../src/config/model.ts';
import type { Start } from '../../../../src/core/checks/startup.ts';
import { careOf, primaryUnits, withListedUnits } from '../../../../src/checkers/listed-units.ts';
import { patientGate } from '../../../../src/agent/app/health-gate.ts';
import { ManualTimers } from '../../../support/checkers/manual-timers.ts';

const config = withListedUnits({
  user: { vars: { SERVICES: ' db@main, mail.service mail\tweb cache php* ' } },
  checks: [
    { kind: 'unit', ident: 'mail', unit: 'web.service', when: 'both', action: 'noaction', line: 3 },
  ],
  errd: { procs: [{ name: 'cache', service: true, when: 'both', action: 'stopstart', line: 5 }] },
} as unknown as ModuleConfig);

test('each listed unit has one monitor, and one that the user wrote keeps its meaning', () => {
  assert.deepEqual(
    config.checks.map(({ ident }) => ident),
    ['mail', 'db-main', 'mail_'],
  );
  assert.deepEqual(primaryUnits(config), ['db@main', 'mail', 'web']);
  const patient = (mayAct: boolean) =>
    ['unit.mail', 'unit.mail_', 'proc.cache'].filter(
      (one) => careOf(config, one, mayAct).isPatient,
    );
  assert.deepEqual([patient(true), patient(false)], [['unit.mail_', 'proc.cache'], []]);
});

test('a restart between two checks excuses no failure after a later success', async () => {
  const timers = new ManualTimers();
  const starts = new LastStart(timers);
  starts.add(() => Promise.resolve({ atMs: 1000, isRepeated: false }));
  const ready = { failures: 3, intervalMs: 5000, timeoutMs: 5000, startTimeoutMs: 600_000 };
  const excused: unknown[] = [];
  for (const successMs of [500, 1500]) {
    const gate: Parameters<typeof patientGate>[0] = (_ready, _config, report) => {
      timers.after(20_000, () => report(false, 'it hangs'));
      return { stop: () => undefined, lastSuccessMs: () => successMs };
    };
    const patient = patientGate(gate, () => starts, timers);
    patient(ready as ReadyConfig, config, (_up, _why, isAlive) => excused.push(isAlive));
  }
  await timers.advance(20_500);
  assert.deepEqual(excused, [true, false]);
});

test('the gate excuses an ordered restart for the time of a start, and never a crash', async () => {
  const timers = new ManualTimers();
  const starts = new LastStart(timers);
  let unit: Start | 'ordered' | 'changing' | null = 'ordered';
  starts.add(() => Promise.resolve(unit));
  const heard: string[] = [];
  let say: (up: boolean, why: string) => void = () => undefined;
  const gate = patientGate(
    (_ready, _config, report) => {
      say = report;
      return { stop: () => undefined };
    },
    () => starts,
    timers,
  );
  const ready = {
    failures: 2,
    intervalMs: 1000,
    timeoutMs: 1000,
    startTimeoutMs: 20_000,
  } as ReadyConfig;
  gate(ready, config, (up, _, isAlive) =>
    heard.push(up ? 'up' : isAlive === true ? 'excused' : 'down'),
  );
  const after = (ms: number) => timers.advance(ms).then(() => heard.splice(0));

  say(false, '');
  assert.deepEqual(await after(60_000), ['excused']);
  unit = { atMs: 60_000, isRepeated: false };
  assert.deepEqual(await after(19_000), []);
  assert.deepEqual(await after(2000), ['down']);
  for (unit of [
    null,
    'changing',
    { atMs: 80_000, isRepeated: false },
    { atMs: 82_000, isRepeated: true },
  ] as const) {
    say(true, '');
    say(false, '');
    assert.deepEqual(await after(0), ['up', 'down']);
  }
  say(false, '');
  say(true, '');
  assert.deepEqual(await after(5000), ['up']);
});
