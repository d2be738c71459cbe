/** Tests power switches, with programs that accept the same input as the real fence agents. */
import assert from 'node:assert/strict';
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { powerOff, powerOn, readSwitches, whyOwnPower } from '../../../src/arbiter/fence-agent.ts';

const longMs = 30_000;

/** Creates a fence agent that records its input and then runs `script`. */
function setup(t: TestContext, script: string) {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-switch-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const agent = join(folder, 'agent');
  const told = join(folder, 'told');
  const head = `#!/bin/sh\nall=$(cat); echo "$all" >>${told}; action=\${all##*action=}\n`;
  writeFileSync(agent, `${head}${script}\n`, { mode: 0o755 });
  const conf = join(folder, 's2.conf');
  const write = (text: string): void => writeFileSync(conf, text, { mode: 0o600 });
  write(`# a switch\nagent=${agent}\n\nip=10.0.0.1\npassword=a b=c\n`);
  return { agent, conf, told, write };
}

/**
 * Configures two power supplies, each on its own switch or on two outlets of the same one. The
 * script can read its input from $all.
 */
function twoSupplies(t: TestContext, script: string, ips = ['10.0.0.1', '10.0.0.2']) {
  const world = setup(t, script);
  const blocks = ips.map((ip, n) => `agent=${world.agent}\nip=${ip}\nplug=${n + 1}\n`);
  world.write(blocks.join('\n'));
  const orders = (): string[] => {
    const all = readFileSync(world.told, 'utf8').matchAll(/plug=(\d)\naction=(\w+)/g);
    return [...all].map(([, plug, action]) => `${action} ${plug}`);
  };
  return { ...world, orders };
}

test('off is what status says it is', async (t) => {
  const { conf, told } = setup(t, 'case $action in status) exit 2;; esac');
  assert.equal(await powerOff(readSwitches(conf), longMs), null);
  const lines = readFileSync(told, 'utf8').split('\n');
  const options = ['ip=10.0.0.1', 'password=a b=c'];
  assert.deepEqual(lines, [...options, 'action=off', ...options, 'action=status', '']);
});

test('an agent that fails may have switched it off all the same', async (t) => {
  const { conf } = setup(t, 'case $action in status) exit 2;; esac; exit 1');
  assert.equal(await powerOff(readSwitches(conf), longMs), null);
});

test('a switch that outlasts the patience of its agent has the whole time limit', async (t) => {
  const givesUp =
    '[ $action = off ] && echo "Failed: Timed out waiting to power OFF" && sleep 0.1 && exit 1';
  const slow = setup(t, `${givesUp}\n[ -e $0.asked ] && exit 2; touch $0.asked`);
  assert.equal(await powerOff(readSwitches(slow.conf), longMs), null);
  const stuck = setup(t, `${givesUp}\nexit 0`);
  assert.notEqual(await powerOff(readSwitches(stuck.conf), 700), null);
});

for (const [what, script, says] of [
  ['still on', 'exit 0', /off: done; status: it is on/],
  ['not known', 'echo "no session" >&2; exit 1', /status: exit 1, no session/],
  ['known to nobody, as the agent is broken', 'syntax error (', /off: exit 2/],
  ['killed', 'kill -9 $$', /status: no end within its time, ended by SIGKILL/],
] as const) {
  test(`a server that is ${what} is not off`, async (t) => {
    const { conf } = setup(t, script);
    assert.match(String(await powerOff(readSwitches(conf), longMs)), says);
  });
}

test('an agent that hangs is ended, with what it started', async (t) => {
  const { conf } = setup(t, 'sleep 1000 & wait');
  assert.match(String(await powerOff(readSwitches(conf), 300)), /no end within its time/);
});

test('a program that is not there is no answer', async (t) => {
  const { conf, write } = setup(t, '');
  write('agent=fence_that_nobody_has\n');
  assert.match(String(await powerOff(readSwitches(conf), longMs)), /ENOENT/);
  assert.match(String(await powerOn(readSwitches(conf), longMs)), /ENOENT/);
});

test('files that others may read, or that say no agent, are refused, and tell no password', (t) => {
  const { conf, write } = setup(t, '');
  write('agent=fence_x\nsecret without a key\n');
  const bad = (): string => {
    try {
      readSwitches(conf);
      return '';
    } catch (error) {
      return String(error);
    }
  };
  assert.match(bad(), /line 2 does not have the form key=value/);
  assert.doesNotMatch(bad(), /secret/);
  write('ip=10.0.0.1\n');
  assert.match(bad(), /agent=fence_… is missing/);
  write('agent=fence_x\naction=on\n');
  assert.match(bad(), /line 2/);
  write('agent=../x y\n');
  assert.match(bad(), /agent=fence_… is missing/);
  write('agent=fence_x\n');
  chmodSync(conf, 0o644);
  assert.match(bad(), /chmod 600/);
  rmSync(conf);
  assert.match(bad(), /ENOENT/);
});

const offButPlug2 = 'case "$all" in *plug=2*status) exit PLUG2;; *status) exit 2;; esac';

test('a server with two power supplies is off when both are', async (t) => {
  // One switch with two outlets, so that the test can see the order.
  const { conf, orders } = twoSupplies(t, 'case $action in status) exit 2;; esac', ['a', 'a']);
  assert.equal(await powerOff(readSwitches(conf), longMs), null);
  assert.equal(await powerOn(readSwitches(conf), longMs), null);
  assert.deepEqual(orders(), ['off 1', 'off 2', 'status 1', 'status 2', 'on 1', 'on 2']);
});

for (const [what, code, says] of [
  ['on', '0', /^\S+ at line 5: off: done; status: it is on$/],
  ['unknown', '1', /^\S+ at line 5: off: done; status: exit 1$/],
] as const) {
  test(`a server is not off while its second power supply is ${what}`, async (t) => {
    const { conf, orders } = twoSupplies(t, offButPlug2.replace('PLUG2', code));
    assert.match(String(await powerOff(readSwitches(conf), longMs)), says);
    assert.deepEqual(orders().toSorted(), ['off 1', 'off 2', 'status 1', 'status 2']);
  });
}

test('a power switch that hangs keeps no other one from being switched', async (t) => {
  const hangs = 'case "$all" in *plug=1*) sleep 1000 & wait;; *status) exit 2;; esac';
  const { conf, orders } = twoSupplies(t, hangs, ['a', 'a']);
  const why = String(await powerOff(readSwitches(conf), 500));
  assert.match(why, /at line 1: off: no end within its time/);
  assert.doesNotMatch(why, /line 5/);
  assert.ok(orders().includes('off 2'));
});

test('blocks that are one power supply twice, or begin without an agent, are refused', (t) => {
  const { conf, write } = setup(t, '');
  const block = 'agent=fence_x\nip=10.0.0.1\nplug=1\npassword=secret\n';
  write(`${block}\nagent=fence_x\nplug=1\nip=10.0.0.1\npassword=secret\n`);
  assert.throws(() => readSwitches(conf), /block at line 6 repeats the one at line 1/);
  write(`ip=10.0.0.1\nagent=fence_x\nip=10.0.0.2\nagent=fence_x\n`);
  assert.throws(() => readSwitches(conf), /line 1 precedes the first agent=/);
  write(`${block}Agent=\n`);
  assert.throws(() => readSwitches(conf), /line 5: agent=fence_… is missing/);
  write(`ip=10.0.0.1\nagent=fence_x\n`);
  assert.deepEqual(readSwitches(conf)[0]?.options, ['ip=10.0.0.1']);
});

test('files of other editors are read: line ends of Windows, a byte order mark', (t) => {
  const { conf, write } = setup(t, '');
  write('\uFEFFagent=fence_x\r\nplug=1\r\n\r\n\uFEFFagent=fence_y\r\nplug=2\r\n');
  assert.deepEqual(readSwitches(conf), [
    { program: 'fence_x', options: ['plug=1'], line: 1 },
    { program: 'fence_y', options: ['plug=2'], line: 4 },
  ]);
});

test("a block that stands in this server's own file would cut its own power", (t) => {
  const { conf, write } = setup(t, '');
  const read = (text: string) => {
    write(text);
    return readSwitches(conf);
  };
  const both = read('agent=fence_x\nplug=1\n\nagent=fence_x\nplug=2\n');
  assert.match(String(whyOwnPower(both, read('agent=fence_x\nplug=2\n'))), /line 4 .*this server/);
  assert.equal(whyOwnPower(both, read('agent=fence_x\nplug=3\n')), null);
  // A custom program without options must know the other server by itself.
  assert.equal(whyOwnPower(read('agent=cut_peer\n'), read('agent=cut_peer\n')), null);
});

test('values are read in quotes, with blanks around the = and with remarks', (t) => {
  const { conf, write } = setup(t, '');
  const lines = [
    'agent = "fence_x"  # of the left rack',
    "ip = '10.9.0.2' # its own network",
    'lanplus=1 # version 2.0',
    'plug=Outlet #4',
    'username="ho ld"',
    'password=1234 #"5',
  ];
  write(lines.join('\n'));
  const plain = ['ip=10.9.0.2', 'lanplus=1', 'plug=Outlet #4', 'username=ho ld'];
  assert.deepEqual(readSwitches(conf), [
    { program: 'fence_x', options: [...plain, 'password=1234 #"5'], line: 1 },
  ]);
  write('agent=fence_x\n"action"=on\n');
  assert.throws(() => readSwitches(conf), /line 2/);
  write('agent=fence_x\naction = on\n');
  assert.throws(() => readSwitches(conf), /line 2/);
});
