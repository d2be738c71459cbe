/** Tests what an agent speaks with a holdfastd, an engine and a peer of another version. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { parseClusterConfig } from '../../../src/config/index.ts';
import { Alerts } from '../../../src/agent/alerts/active-alerts.ts';
import { helloSchema, ownHello } from '../../../src/agent/peers/greeting.ts';
import { PeerTable } from '../../../src/agent/peers/peers.ts';
import { Replica } from '../../../src/agent/mirror/engine/process.ts';
import { MacFile } from '../../../src/agent/state/runtime.ts';
import { builtFile } from '../../../src/native/load.ts';
import { FakeEngine } from '../../support/agent/mirror-world.ts';
import { temporaryPaths } from '../../support/module/helpers.ts';

test('an agent speaks the lower version with holdfastd, or says that there is none', (t) => {
  const { run } = temporaryPaths(t);
  mkdirSync(run, { recursive: true });
  const agent = fileURLToPath(new URL('../../support/versions/keeper-agent.js', import.meta.url));
  const under = (...numbers: number[]): string => {
    const words = ['--', process.execPath, agent, join(run, 'memory'), ...numbers.map(String)];
    return spawnSync(builtFile('holdfastd'), words, { encoding: 'utf8', timeout: 60_000 }).stdout;
  };
  assert.equal(under(), 'version 4');
  assert.equal(under(0, 0), 'version 1');
  assert.equal(under(1, 2), 'version 2');
  assert.equal(under(1, 9, 4096), 'version 4');
  assert.match(under(8, 9), /holdfastd is too new .* versions 8 to 9 .* versions 1 to 4/);
});

test('an engine without a common version gets no order, but can be watched and ended', async (t) => {
  const engine = new FakeEngine();
  const replica = new Replica({
    paths: temporaryPaths(t),
    module: 'db',
    access: engine,
    onEvent: () => {},
    onStatus: () => {},
    onGone: () => {},
  });
  t.after(() => replica.abandon());
  const serves = async (lowest: number, highest: number): Promise<void> => {
    engine.values = { control_lowest: String(lowest), control_highest: String(highest) };
    // The status is read again after each order.
    await replica.request('close');
    await replica.request('verify');
  };
  await replica.start();
  await replica.request('verify');
  await serves(9, 99);
  await assert.rejects(serves(98, 99), /the running engine of db is too new/);
  await assert.rejects(serves(0, 0), /the running engine of db is too old/);
  assert.equal(await replica.end(), null);
  const verbs = engine.requests.map(({ verb }) => verb);
  assert.deepEqual(verbs, ['verify', 'close', 'verify', 'close', 'close', 'close', 'quit']);
});

const about = { signature: '', macs: {}, modules: {} };

test('agents speak the lower version, and an alert says if there is none', (t) => {
  const { config } = parseClusterConfig(`<cluster><lans><lan name="net1">
    <node name="n1" addr="10.0.0.1"/><node name="n2" addr="10.0.0.2"/></lan></lans></cluster>`);
  assert.ok(config !== null);
  const alerts = new Alerts(Date.now, () => undefined);
  const table = new PeerTable(config, 0, alerts, new MacFile(temporaryPaths(t).run));
  const own = ownHello(
    { version: 2, heartbeats: [1, 1] },
    { ...about, signature: config.signature },
  );
  const greets = (change: object): string => {
    table.onHello(1, helloSchema.parse({ ...own, version: '9.0.0', ...change }), [1, 1]);
    const alert = alerts.get('peer.1.version');
    return `${table.callVersion(1)} ${alert?.severity} ${alert?.message}`;
  };
  assert.match(greets({ calls: undefined, heartbeats: undefined }), /^1 warning/);
  assert.match(greets({ calls: [1, 9], heartbeats: [1, 9], unknown: true }), /^4 warning/);
  assert.match(greets({ calls: [8, 9] }), /^null critical .*n2 is too new.*Update the older/);
  assert.match(greets({ calls: [0, 0] }), /^null critical .*n2 is too old/);
  assert.match(greets({ heartbeats: [8, 9] }), /^4 critical .*versions 8 to 9 of the heartbeats/);
  assert.match(greets({}), /^4 warning/);
});

test('under the first holdfastd, an agent does not offer to stand in for heartbeats', () => {
  assert.equal(ownHello({ version: 1, heartbeats: [1, 1] }, about).answers, false);
  assert.equal(ownHello({ version: 2, heartbeats: [1, 1] }, about).answers, true);
});
