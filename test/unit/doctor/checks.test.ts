import assert from 'node:assert/strict';
import { mkdirSync, statSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { type AgentClient, type Call, connectAgent } from '../../../src/client/client.ts';
import type { ClusterConfig } from '../../../src/config/model.ts';
import type { AlertList, ListedAlert } from '../../../src/contract/alert-delivery.ts';
import { found, type Level } from '../../../src/doctor/finding.ts';
import { judgeAlerts, judgeClock, judgeCluster, reportOf } from '../../../src/doctor/judge.ts';
import { checkFileSystem, checkKernel } from '../../../src/doctor/platform.ts';
import { survey } from '../../../src/doctor/survey.ts';
import { firstLine } from '../../../src/doctor/text.ts';
import { HoldfastError } from '../../../src/errors.ts';
import { cli, moduleStatus, nodeStatus } from '../../support/cli/fake.ts';
import { temporaryPaths } from '../../support/module/helpers.ts';

test('kernels are compared by their numbers', () => {
  const releases = ['5.4.0', '5.14.0-427.el9', '6.0.19', '6.1.0-25-amd64', '6.12-rc1', '10.0'];
  assert.deepEqual(
    releases.map((one) => checkKernel(one).level),
    ['critical', 'warning', 'warning', 'ok', 'ok', 'ok'],
  );
});

test('a slow answer is not taken for a wrong clock', () => {
  const judged = (beganWallMs: number, answeredWallMs: number) =>
    judgeClock({ beganWallMs, endedWallMs: beganWallMs + 500 }, 100_000, answeredWallMs, 's1').text;
  assert.match(judged(120_000, 140_000), /agrees/);
  assert.match(judged(120_000, 100_600), /at least 19 s ahead of that of s1/);
  assert.match(judged(97_000, 100_600), /at least 3 s behind/);
});

test('the first line names the worst finding, and has one bar', () => {
  const line = (...levels: Level[]) =>
    firstLine(
      reportOf(
        ['s1'],
        [],
        levels.map((level) => ({
          ...found('fuse', level, 'HF-DOCTOR-012', { reason: `a|\n${level}` }),
          node: 's1',
        })),
      ),
    );
  assert.match(line('ok', 'note'), /^HOLDFAST OK - no problem found on s1 \|/);
  assert.match(line('ok', 'unknown'), /^HOLDFAST UNKNOWN/);
  assert.match(line('unknown', 'warning'), /^HOLDFAST WARNING/);
  assert.equal(
    line('warning', 'critical'),
    'HOLDFAST CRITICAL - s1: FUSE cannot be used: a/ critical (and 1 more) | ok=0 warning=1 critical=1 unknown=0\n',
  );
});

test('a wrong command line is UNKNOWN to Nagios', async (t) => {
  const nobody = connectAgent({ socketPath: temporaryPaths(t).agentSocket });
  for (const words of ['--nonsense', '-t 0', '--peer s2', 'db --dir x']) {
    const { code, out } = await cli(nobody, ['doctor', ...words.split(' ')]);
    assert.equal(code, 3, words);
    assert.match(out, /^HOLDFAST UNKNOWN - .+\n$/);
  }
  assert.equal((await cli(nobody, ['doctor', '--help'])).code, 0);
});

test('a replicated directory is never written to, under any name', async (t) => {
  const { state } = temporaryPaths(t);
  const [data, link] = [join(state, 'data'), join(state, 'link')];
  mkdirSync(data, { recursive: true });
  symlinkSync(data, link);
  const { ctimeMs } = statSync(data);
  for (const dir of [data, link, join(link, 'not/yet')]) {
    assert.equal((await checkFileSystem(dir, 'critical', [data])).reason?.code, 'HF-DOCTOR-014');
  }
  assert.equal(statSync(data).ctimeMs, ctimeMs);
});

test('a module whose agents are all too old for a verdict does not pass', async (t) => {
  const older = (node: string): Partial<AgentClient> => ({
    onNode: (other) => older(other) as AgentClient,
    async ask<T>({ method, path }: Call) {
      if (path === '/status') return nodeStatus(node, [moduleStatus()]) as T;
      throw new HoldfastError('HF-API-003', { method, path });
    },
  });
  const { report } = await survey({
    paths: temporaryPaths(t),
    local: older('n1') as AgentClient,
    module: 'web',
    dirs: [],
    peers: [],
    limitMs: 60_000,
  });
  assert.deepEqual([report.status, report.findings[0]?.reason?.code], ['unknown', 'HF-DOCTOR-005']);
});

test('a file in place of a directory is named as such', async () => {
  const { text } = await checkFileSystem(import.meta.filename, 'critical', []);
  assert.match(text, /: it is not a directory$/);
});

test('a module that waits or stays stopped comes with the reason of each server', async (t) => {
  const agent = (node: string): Partial<AgentClient> => ({
    onNode: (other) => agent(other) as AgentClient,
    async ask<T>({ path }: Call) {
      if (path !== '/status') return { verdict: 'down', risks: [] } as T;
      const own = moduleStatus(
        node === 'n1'
          ? { state: 'WAIT', why: ['run prim'] }
          : { state: 'STOP', why: ['evacuated'] },
      );
      return nodeStatus(node, [own]) as T;
    },
  });
  const options = { paths: temporaryPaths(t), module: 'web', dirs: [], peers: [], limitMs: 60_000 };
  const { report } = await survey({ ...options, local: agent('n1') as AgentClient });
  assert.deepEqual(
    report.findings.map(({ text }) => text),
    ['it does not run on n1: run prim', 'it does not run on n2: evacuated'],
  );
});

test('the channels pass only if somebody would be told, and a fault is named once', () => {
  const mail = { name: 'mail', kind: 'mail', waiting: 0, error: null } as const;
  const cluster = { alerts: { channels: [mail] } } as unknown as ClusterConfig;
  const levels = (change: Partial<AlertList>): string => {
    const findings = judgeAlerts({
      alerts: [],
      channels: [mail],
      silences: [],
      secrets: [],
      ...change,
    });
    const overall = judgeCluster(cluster, [{ node: 's1', status: null, checkup: null, findings }]);
    return [...findings, ...overall].map(({ level }) => level).join();
  };
  const channels = [{ ...mail, error: 'refused' }];
  const alert = { id: 'channel.mail.failing', severity: 'critical' } as ListedAlert;
  assert.equal(levels({}), 'ok');
  assert.equal(levels({ channels }), 'warning');
  assert.equal(levels({ channels, alerts: [alert] }), 'critical');
  assert.equal(levels({ routes: [{ severity: 'info', module: 'db', to: ['mail'] }] }), 'note');
  assert.equal(
    levels({ silences: [{ pattern: '*', untilWallMs: 1, reason: '', by: '' }] }),
    'note',
  );
});
