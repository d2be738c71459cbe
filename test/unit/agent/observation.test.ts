/** Tests how observation enters the verdict, and that it stays out of a takeover. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { doubtAbout, findingsOf } from '../../../src/agent/observation/findings.ts';
import { nothingLearned } from '../../../src/machine/observation/learned.ts';
import { Observation, type ObservationPorts } from '../../../src/agent/observation/service.ts';
import type { ModuleConfig } from '../../../src/config/model.ts';
import type { ReportingServer } from '../../../src/core/protection/types.ts';
import { judge } from '../../../src/core/protection/verdict.ts';
import { errorOf } from '../../../src/messages/explain.ts';
import { pathsBelow } from '../../../src/system/paths.ts';

const config = {
  name: 'shop',
  service: { mode: 'mirror' },
  inspect: { observes: true },
  user: { vars: { SERVICES: 'shop' } },
} as unknown as ModuleConfig;
const usage = {
  entries: [],
  installed: [],
  unsaved: [],
  learned: nothingLearned,
  isComplete: true,
  isEmpty: false,
};

test('an observer that has failed, missed something or seen nothing is a risk', () => {
  assert.equal(doubtAbout(config, usage, null), null);
  assert.equal(doubtAbout(config, usage, 'no BTF')?.code, 'HF-RISK-100');
  assert.equal(doubtAbout(config, { ...usage, isComplete: false }, null)?.code, 'HF-RISK-101');
  assert.equal(doubtAbout(config, { ...usage, isEmpty: true }, null)?.code, 'HF-RISK-101');
});

test('the command of a risk can be pasted, whatever the directory is called', () => {
  const [found] = findingsOf(config, {
    ...usage,
    entries: [{ path: '/srv/a $(b)', rule: 'written' }],
  });
  assert.ok(found);
  assert.match(errorOf(found.reason, 'shop')?.hint ?? '', /protect shop --dir '\/srv\/a \$\(b\)'`/);
});

function server(
  node: string,
  scope: string,
  files: readonly string[],
  packages = ['php-gd'],
): ReportingServer {
  const traits = files.map((name) => ({ name, value: '1', blocksSwap: false }));
  const condition = {
    ...{ state: 'UP', readiness: 'Ready', serves: true, draining: false, groups: [], alerts: [] },
    ...{
      failover: true,
      maintenance: false,
      obstacle: null,
      arbiterFault: null,
      probeFailed: false,
    },
  };
  const inspection = { wallMs: 0, findings: [], failure: null, traits, scope, packages };
  return { node, condition, inspection, isOutdated: false, drillFailure: null };
}

test('servers that have compared different lists are neither different nor protected', () => {
  const codesWith = (other: ReportingServer): string[] => {
    const reporting = [server('a', 'new', ['key']), other];
    const rest = { pair: [], arbiter: null, unknown: [], accepted: new Set<string>() };
    return judge({ mode: 'farm', reporting, ...rest }).risks.map(({ reason }) => reason.code);
  };
  assert.deepEqual(codesWith(server('b', 'old', [])), ['HF-RISK-106']);
  assert.deepEqual(codesWith(server('b', 'new', [])), ['HF-RISK-022']);
  assert.deepEqual(codesWith(server('b', 'new', ['key'])), []);
  assert.deepEqual(codesWith(server('b', 'new', ['key'], [])), ['HF-RISK-107']);
});

test('a mirror between architectures is at risk, and an older server is not compared', () => {
  const isFound = (...architectures: readonly (string | undefined)[]): boolean => {
    const reporting = architectures.map((architecture, at) => {
      const { inspection, ...rest } = server(`s${at}`, 'new', []);
      return { ...rest, inspection: inspection && { ...inspection, architecture } };
    });
    const rest = { pair: ['s0', 's1'], arbiter: null, unknown: [], accepted: new Set<string>() };
    const { risks } = judge({ mode: 'mirror', reporting, ...rest });
    return risks.some(({ id }) => id === 'HF-RISK-150');
  };
  assert.ok(isFound('amd64', 'arm64'));
  assert.ok(!isFound('arm64', 'arm64'));
  assert.ok(!isFound('amd64', undefined));
});

test('the start of an application does not wait for the observer', async () => {
  const ports = {
    paths: pathsBelow('/nonexistent'),
    modules: () => [],
    channel: { onMessage() {} },
  };
  const start = new Observation(ports as unknown as ObservationPorts).beforeScript(
    config,
    'start_prim',
  );
  assert.notEqual(await Promise.race([start, Promise.resolve('it waits')]), 'it waits');
});
