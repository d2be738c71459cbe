/** What `holdfast upgrade` makes of the answers of agents. test/package/update.test.ts restarts real servers. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { AgentClient, Call } from '../../../src/client/client.ts';
import { HoldfastError } from '../../../src/errors.ts';
import type { ModuleStatus } from '../../../src/contract/agent.ts';
import type { ReleaseStatus, UpgradeStep } from '../../../src/contract/upgrade.ts';
import { cli, type CliOptions, moduleStatus, nodeStatus } from '../../support/cli/fake.ts';

const root = mkdtempSync(join(tmpdir(), 'holdfast-upgrade-'));
mkdirSync(join(root, 'run/holdfast'), { recursive: true });
after(() => rmSync(root, { recursive: true }));

interface Server {
  next: ReleaseStatus['next'];
  modules: ModuleStatus[];
  step: UpgradeStep | null;
  isAway?: boolean;
  isFirstVersion?: boolean;
  /** What becomes of the server when it is told to restart. */
  restart: Partial<Server> | (() => void);
}

/** Returns two servers of a farm. The command runs on n1, so n2 restarts first. */
function farm(change: Partial<Server> = {}) {
  const usual = (): Server => ({
    ...{ next: 'upgrade', modules: [moduleStatus()], step: null, restart: { next: null } },
  });
  const servers = { n1: usual(), n2: { ...usual(), ...change } };
  const restarted: string[] = [];
  const clientOf = (node: 'n1' | 'n2'): AgentClient => {
    const server = servers[node];
    const reach = (): void => {
      if (server.isAway) throw new HoldfastError('HF-API-010', { where: node, reason: 'off' });
    };
    const client = {
      onNode: clientOf,
      clusterStatus: async () => ({ node, nodes: [{ node: 'n1' }, { node: 'n2' }] }),
      async status() {
        reach();
        const runs = server.next === null ? '2' : '1';
        const release = { runs, installed: '2', next: server.next, parts: [] };
        return {
          ...nodeStatus(node, server.modules),
          ...(server.isFirstVersion ? {} : { release }),
        };
      },
      async ask({ method, path }: Call) {
        reach();
        if (server.isFirstVersion) throw new HoldfastError('HF-API-003', { method, path });
        if (method === 'POST') {
          restarted.push(node);
          if (typeof server.restart === 'function') server.restart();
          else Object.assign(server, server.restart);
        }
        return { isLeading: false, obstacle: null, step: server.step };
      },
    };
    return client as unknown as AgentClient;
  };
  const run = (words: readonly string[] = [], options: CliOptions = {}) =>
    cli(clientOf('n1'), ['upgrade', '-H', '*', '--timeout', '1s', ...words], { root, ...options });
  return { servers, restarted, run };
}

test('each server is restarted once, and a dry run restarts none', async () => {
  const { restarted, run } = farm();
  assert.match(
    (await run(['--dry-run'])).out,
    /^interruption: clients of web lose .*\nn2 runs 1, installed 2: drain web, restart\nn1 /,
  );
  assert.deepEqual(restarted, []);
  for (let round = 0; round < 2; round++) assert.equal((await run()).code, 0);
  assert.deepEqual(restarted, ['n2', 'n1']);
  assert.equal((await run(['--always'])).code, 0);
  assert.deepEqual(restarted, ['n2', 'n1', 'n2', 'n1']);
});

test('the options of upgrade are not silently dropped for a subcommand', async () => {
  const { code, err } = await farm().run(['agent']);
  assert.match(err, /`upgrade agent` has no option --host/);
  assert.equal(code, 64);
});

test('nothing is restarted if one of the servers is not prepared', async () => {
  const cases: readonly (readonly [Partial<Server>, RegExp])[] = [
    [{ isFirstVersion: true }, /the agent of n2 has version 0\.1\.0.*\nhint: Install the new/],
    [{ next: 'upgrade agent' }, /Run `holdfast upgrade agent` on n2 first/],
    [{ modules: [] }, /web would be down until n1 is back/],
  ];
  for (const [change, error] of cases) {
    const { restarted, run } = farm(change);
    assert.match((await run()).err, error);
    assert.deepEqual(restarted, []);
  }
});

test('it stops at the first server that does not come back, even with --force', async () => {
  const cases: readonly (readonly [Partial<Server>, RegExp])[] = [
    [{ isAway: true }, /n2 has not come back: after 1 ?s, its agent does not answer/],
    [{ step: { phase: 'undone', reasons: ['no swap'] } }, /n2 was not restarted.*: no swap/],
    [{}, /n2 was restarted, but runs 1 instead of 2/],
  ];
  for (const [restart, error] of cases) {
    const { restarted, run } = farm({ restart });
    const { code, out, err } = await run(['--force']);
    assert.match(err, error);
    assert.match(out, /^n1 +1 +web +UP \(Ready\)$/m);
    assert.deepEqual([code, restarted], [1, ['n2']]);
  }
});

test('--force does not accept a risk that the plan has not shown', async () => {
  const { restarted, run } = farm({ restart: { next: null, modules: [] } });
  assert.match((await run(['--force'])).err, /HF-UPGRADE-104/);
  assert.deepEqual(restarted, ['n2']);
});

test('after Ctrl-C, no further server begins', async () => {
  const interrupt = new AbortController();
  const { servers, restarted, run } = farm();
  servers.n2.restart = () => {
    servers.n2.next = null;
    interrupt.abort();
  };
  assert.match((await run([], { interrupt: interrupt.signal })).err, /was interrupted/);
  assert.deepEqual(restarted, ['n2']);
});
