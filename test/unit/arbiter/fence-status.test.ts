/** Tests what an inspection learns from the power switches. */
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { readSwitches } from '../../../src/arbiter/fence-agent.ts';
import { FenceStatus } from '../../../src/arbiter/fence-status.ts';
import { eventually } from '../../support/module/helpers.ts';

/** Creates a fence agent that records its actions and then runs `script`, which finds its input in $all. */
function setup(t: TestContext, script: string, isSilent = false) {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-status-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const [agent = '', told = '', conf = ''] = ['agent', 'told', 'conf'].map((name) =>
    join(folder, name),
  );
  const head = `#!/bin/sh\nall=$(cat); echo "\${all##*action=}" >>${told}\n`;
  writeFileSync(agent, `${head}${script}\n`, { mode: 0o755 });
  const setPassword = (password: string): void =>
    writeFileSync(conf, `agent=${agent}\npassword=${password}\n`, { mode: 0o600 });
  setPassword('former');
  const switches = () => readSwitches(conf);
  const status = new FenceStatus({
    node: 's2',
    timeoutMs: 60_000,
    switches,
    isSilent: () => isSilent,
  });
  const actions = (): string => (existsSync(told) ? readFileSync(told, 'utf8') : '');
  return { status, setPassword, actions };
}

test('a wrong password is reported but not quoted, is not tried again and again, and its repair counts at once', async (t) => {
  const script =
    'case $all in *=right*) exit 0;; esac; echo "2026-01-03 17:48:02,753 cannot log in:" $all; exit 1';
  const { status, setPassword, actions } = setup(t, script);
  for (const why of [await status.check(), await status.check(), status.fault]) {
    assert.match(why ?? '', /^it cannot fence s2: .*status: exit 1, cannot log in: password=… /);
  }
  assert.equal(actions(), 'status\nstatus\n');
  setPassword('right');
  assert.equal(await status.check(), null);
  setPassword('former');
  status.followFile();
  await eventually(() => status.fault !== null, 'the changed file to be tried');
});

test('"off" is a fault only if the server runs', async (t) => {
  assert.match((await setup(t, 'exit 2').status.check()) ?? '', /"off" although s2 is running/);
  assert.equal(await setup(t, 'exit 2', true).status.check(), null);
});

test('fencing ends a check that occupies the switch, and no other begins meanwhile', async (t) => {
  const { status, actions } = setup(t, 'sleep 100');
  const checked = status.check();
  await eventually(() => actions() !== '', 'the agent to run');
  await status.yieldTo(async () => {
    assert.deepEqual([await checked, await status.check()], [null, null]);
  });
  assert.equal(actions(), 'status\n');
});
