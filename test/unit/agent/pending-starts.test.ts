/**
 * Tests that a server takes no part in the cluster while it is not the one that cluster.xml means,
 * or cannot be heard.
 */
import assert from 'node:assert/strict';
import { constants } from 'node:os';
import { test, type TestContext } from 'node:test';
import { parseClusterConfig } from '../../../src/config/cluster.ts';
import type { Hosted } from '../../../src/agent/hosted-module.ts';
import type { Entry } from '../../../src/agent/installed/active-config.ts';
import { Starts, type StartsPorts } from '../../../src/agent/pending-starts.ts';
import type { LinkAddress } from '../../../src/native/link.ts';
import { config } from '../../support/config/fixtures.ts';
import { temporaryPaths } from '../../support/module/helpers.ts';
import { reason, scriptFailure } from '../../../src/messages/reason.ts';
import { sentenceOf } from '../../../src/messages/wording.ts';

const cluster = config(
  parseClusterConfig(`<cluster><lans>
    <lan name="front"><node name="a" addr="10.0.0.1"/><node name="b" addr="10.0.0.2"/></lan>
    <lan name="back"><node name="a" addr="10.1.0.1"/><node name="b" addr="10.1.0.2"/></lan>
  </lans></cluster>`),
);
const addressOf = (addr: string): LinkAddress => ({ device: 'eth0', addr, prefix: 24 });
const taken = constants.errno.EADDRINUSE;

/** Creates the first server, with one stopped module and a clock that the test controls. */
function server(t: TestContext, ...addrs: readonly string[]) {
  t.mock.timers.enable({ apis: ['setInterval', 'setTimeout'] });
  const made = {
    addresses: addrs.map(addressOf),
    spoke: 0,
    isRebooting: false,
    commands: [] as string[],
  };
  const alerts = new Map<string, string>();
  const module = {
    name: 'web',
    pair: null,
    stopped: true,
    config: { service: { mode: 'light', boot: 'on', keepsTrying: false } },
    loops: 0,
    startFails: false,
    status: () => ({ loopCount: module.loops }),
    why: () => [reason('gaveUp', { count: 3, seconds: 60 })],
    command: async (verb: string) => {
      made.commands.push(verb);
      module.stopped = module.startFails;
    },
  };
  const hosted = module as unknown as Hosted;
  const paths = temporaryPaths(t);
  const ports: StartsPorts = {
    me: 0,
    paths,
    modules: () => [['web', hosted]],
    cluster: () => cluster,
    link: { addresses: () => made.addresses },
    peerTable: { unlike: null, differs: false },
    hosted: () => hosted,
    refusal: () => null,
    isRebooting: () => made.isRebooting,
    record: () => undefined,
    alert: (id, on, _severity, text) => (on ? alerts.set(id, text) : alerts.delete(id)),
    onCluster: (_cluster, takesPart) => {
      if (takesPart) made.spoke += 1;
    },
  };
  const starts = new Starts(ports);
  const pass = async (ms: number): Promise<void> => {
    t.mock.timers.tick(ms);
    await new Promise((resolve) => setImmediate(resolve));
  };
  return { made, alerts, starts, hosted, module, pass, again: () => new Starts(ports) };
}

test('without any of its addresses it speaks to nobody and starts nothing, until one comes', async (t) => {
  const { made, alerts, starts, hosted, pass } = server(t, '10.0.0.77', '127.0.0.1');
  starts.open();
  starts.atBoot('web', 0);
  await pass(5000);
  assert.equal(made.spoke, 0);
  assert.deepEqual(made.commands, []);
  assert.match(alerts.get('node.absent') ?? '', /HF-AGENT-014/);
  assert.match(
    starts.why(hosted).map(sentenceOf).join(),
    /none of the addresses .* \(10\.0\.0\.1, 10\.1\.0\.1\)/,
  );
  assert.throws(() => starts.check(null), { code: 'HF-AGENT-014' });
  // The address of one network is enough.
  made.addresses = [addressOf('10.1.0.1')];
  await pass(250);
  await pass(1000);
  assert.equal(made.spoke, 1);
  assert.deepEqual(made.commands, ['start']);
  assert.equal(alerts.size, 0);
});

test('one that can open its heartbeats on no network takes no part, until one is free', async (t) => {
  const { made, alerts, starts, pass } = server(t, '10.0.0.1', '10.1.0.1');
  starts.onBind(0, taken);
  starts.onBind(1, taken);
  starts.open();
  await pass(5000);
  assert.equal(made.spoke, 0);
  assert.match(alerts.get('node.absent') ?? '', /HF-AGENT-015/);
  // A command is refused in the meantime. The start at boot is done later.
  assert.throws(() => starts.check('web'), { code: 'HF-AGENT-015', message: /EADDRINUSE/ });
  await pass(2000);
  assert.deepEqual(made.commands, []);
  starts.onBind(1, 0);
  await pass(250);
  await pass(1000);
  assert.equal(made.spoke, 1);
  assert.deepEqual(made.commands, ['start']);
  assert.equal(alerts.size, 0);
});

test('one network without heartbeats is no reason to stay out', async (t) => {
  const { made, alerts, starts } = server(t, '10.0.0.1', '10.1.0.1');
  starts.onBind(0, taken);
  starts.open();
  assert.equal(made.spoke, 1);
  assert.equal(alerts.size, 0);
  assert.doesNotThrow(() => starts.check('web'));
});

test('nothing starts while the server is about to reboot, but all follows if the reboot is refused', async (t) => {
  const { made, starts, pass } = server(t, '10.0.0.1');
  starts.open();
  made.isRebooting = true;
  starts.atBoot('web', 0);
  await pass(0);
  await pass(1000);
  assert.deepEqual(made.commands, []);
  made.isRebooting = false;
  await pass(1000);
  assert.deepEqual(made.commands, ['start']);
});

test('a start that fails is repeated for ten minutes, with an alert, and then given up', async (t) => {
  const { made, alerts, starts, module, pass } = server(t, '10.0.0.1');
  const minutes = async (count: number): Promise<void> => {
    for (let second = 0; second < count * 60; second += 1) await pass(1000);
  };
  module.startFails = true;
  module.why = () => [scriptFailure('prestart', '/srv is not mounted')];
  starts.open();
  starts.atBoot('web', 0);
  await minutes(1);
  assert.match(alerts.get('module.web.start') ?? '', /will try again: prestart .* not mounted/);
  module.startFails = false;
  await minutes(2);
  assert.ok(!module.stopped);
  assert.equal(alerts.size, 0);
  module.stopped = true;
  module.startFails = true;
  starts.atBoot('web', 0);
  await minutes(9);
  assert.deepEqual([...alerts.keys()], ['module.web.start']);
  await minutes(2);
  assert.deepEqual([...alerts.keys()], ['module.web.stopped']);
  const { length } = made.commands;
  await minutes(5);
  assert.equal(made.commands.length, length);
});

test('a module that keeps trying is not given up if prestart fails during its recovery', async (t) => {
  const { alerts, starts, module, pass } = server(t, '10.0.0.1');
  module.config.service.keepsTrying = true;
  module.loops = 2;
  module.startFails = true;
  module.why = () => [scriptFailure('prestart', 'exit status 1: No space left on device')];
  starts.open();
  for (let step = 0; step < 100; step += 1) await pass(30_000);
  assert.deepEqual([...alerts.keys()], ['module.web.start']);
  module.why = () => [scriptFailure('prestart', 'exit status 78: Install the package.', true)];
  for (let step = 0; step < 3; step += 1) await pass(30_000);
  assert.deepEqual([...alerts.keys()], ['module.web.stopped']);
});

test('an order to stop ends the repeated starts', async (t) => {
  const { made, alerts, starts, module, pass } = server(t, '10.0.0.1');
  module.startFails = true;
  starts.open();
  starts.atBoot('web', 0);
  await pass(0);
  starts.order('web', false);
  for (let second = 0; second < 60; second += 1) await pass(1000);
  assert.deepEqual(made.commands, ['start']);
  assert.equal(alerts.size, 0);
});

test('boot="on" starts no module that an operator has stopped during the same boot', async (t) => {
  const { starts, hosted, again } = server(t, '10.0.0.1');
  const entry = { hosted, record: { value: { wanted: false } } } as unknown as Entry;
  assert.ok(starts.isDue(entry, false), 'the server has just booted');
  starts.order('db', false);
  starts.order('web', false);
  assert.equal(again().isDue(entry, false), false);
  starts.order('web', true);
  assert.ok(again().isDue(entry, false));
});

test('a module that was given up stays stopped for the next agent, until an operator orders something', async (t) => {
  const { alerts, starts, hosted, module, pass, again } = server(t, '10.0.0.1');
  const entry = { hosted, record: { value: { wanted: true } } } as unknown as Entry;
  starts.open();
  await pass(1000);
  assert.ok(starts.isDue(entry, false), 'it was stopped in an orderly way');
  assert.equal(alerts.has('module.web.stopped'), false);
  module.loops = 4;
  await pass(1000);
  assert.match(alerts.get('module.web.stopped') ?? '', /holdfast start -m web`: Action stop/);
  // The next agent knows nothing of the automatic actions.
  module.loops = 0;
  const next = again();
  next.open();
  await pass(1000);
  assert.ok(alerts.has('module.web.stopped'));
  assert.equal(next.isDue(entry, false), false);
  next.order('web', true);
  assert.ok(next.isDue(entry, false));
  // Another module may get the name of one that was uninstalled.
  module.loops = 4;
  await pass(1000);
  next.forget('web');
  module.loops = 0;
  await pass(1000);
  assert.equal(alerts.has('module.web.stopped'), false);
  assert.ok(next.isDue(entry, false));
});
