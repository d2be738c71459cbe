/** Tests what the health gate of a module leads to during maintenance and after it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ModuleConfig } from '../../../../src/config/model.ts';
import { hasGoneSilent, ReadyWatch } from '../../../../src/agent/app/health-gate.ts';

const config = { ready: { action: 'restart' } } as ModuleConfig;

/** A gate whose answers the test gives. */
function gate() {
  const heard: string[] = [];
  const gates: ((up: boolean, isAlive?: boolean) => void)[] = [];
  const ready = new ReadyWatch(
    (_ready, _config, report) => {
      gates.push((up, isAlive) => report(up, '', isAlive));
      return { stop: () => undefined };
    },
    ({ up, overdue, alive }) => {
      const life = alive === undefined ? '' : ` alive=${alive}`;
      heard.push(`${up ? 'up' : 'down'}${overdue ? ' overdue' : ''}${life}`);
    },
  );
  return { ready, heard, gates, say: (up: boolean) => gates.at(-1)?.(up) };
}

test('an application that stopped answering during maintenance is judged again when it ends', () => {
  const { ready, heard, gates, say } = gate();
  ready.watch(config);
  say(true);
  ready.maintain(true);
  assert.equal(ready.inForce(config).ready?.action, 'noaction');
  say(false);
  ready.maintain(false);
  assert.equal(ready.inForce(config).ready?.action, 'restart');
  assert.equal(gates.length, 2, 'it has to fail as often as at any other time');
  say(false);
  assert.deepEqual(heard, ['up', 'down', 'down overdue']);
});

test('an application that has not answered yet since its start is still given its time', () => {
  const { ready, heard, say } = gate();
  ready.maintain(true);
  ready.watch(config);
  say(false);
  ready.maintain(false);
  say(false);
  assert.deepEqual(heard, ['down', 'down']);
});

test('one that was silent before the agent was restarted counts as silent', () => {
  const { ready, heard, say } = gate();
  ready.maintain(true);
  ready.watch(config);
  ready.assumeSilent();
  say(false);
  ready.maintain(false);
  say(false);
  assert.deepEqual(heard, ['down', 'down overdue']);
});

test('a new agent does not restart an application that is still starting', () => {
  const phase = 'primGate';
  const limited = { startTimeoutMs: 600_000 };
  assert.equal(hasGoneSilent({ phase, timers: { answer: 700_000 } }, limited), false);
  assert.equal(hasGoneSilent({ phase, timers: {} }, limited), true);
  assert.equal(hasGoneSilent({ phase, timers: {} }, { startTimeoutMs: 0 }), false);
});

test('an application that dies during a recovery is restarted at once only if it has served before', () => {
  const { ready, heard, gates, say } = gate();
  ready.watch(config);
  for (const failure of ['down alive=false', 'down overdue alive=false']) {
    gates[0]?.(false, true);
    say(false);
    say(true);
    assert.deepEqual(heard.splice(0), ['down alive=true', failure, 'up']);
  }
});

test('a change of the configuration during maintenance does not make a silent application a starting one', () => {
  for (const before of [[true], [true, false], [false]]) {
    const { ready, heard, gates, say } = gate();
    ready.reconfigure(config);
    assert.equal(gates.length, 0, 'a stopped application has no gate');
    ready.maintain(true);
    ready.watch(config);
    for (const up of before) say(up);
    ready.reconfigure(config);
    ready.maintain(false);
    say(false);
    assert.equal(heard.at(-1), before.includes(true) ? 'down overdue' : 'down');
  }
});
