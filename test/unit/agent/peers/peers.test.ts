import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type ClusterConfig, parseClusterConfig } from '../../../../src/config/index.ts';
import { Alerts } from '../../../../src/agent/alerts/active-alerts.ts';
import { PeerTable, reachText } from '../../../../src/agent/peers/peers.ts';
import { MacFile } from '../../../../src/agent/state/runtime.ts';
import { version } from '../../../../src/system/version.ts';

test('another configuration of a module on another server is an alert once it lasts', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const run = mkdtempSync(join(tmpdir(), 'hf-peers-'));
  t.after(() => rmSync(run, { recursive: true }));
  const { config } = parseClusterConfig(`<cluster><lans><lan name="net1">
    <node name="n1" addr="10.0.0.1"/><node name="n2" addr="10.0.0.2"/></lan></lans></cluster>`);
  const [me, other] = config?.nodes ?? [];
  assert.ok(config !== null && me !== undefined && other !== undefined);
  const alerts = new Alerts(
    () => 0,
    () => undefined,
  );
  const table = new PeerTable(config, me.id, alerts, new MacFile(run));
  const { signature } = config;
  const says = (modules: Readonly<Record<string, string>>): void =>
    table.onHello(other.id, { kind: 'hello', version, signature, macs: {}, modules });
  const after = (ms: number): readonly string[] => {
    t.mock.timers.tick(ms);
    return alerts.list().map(({ message }) => message);
  };

  table.setModules({ db: 'new', web: 'one' });
  says({ db: 'old', far: 'two' });
  assert.deepEqual(after(9000), []);
  says({ db: 'new' });
  assert.deepEqual(after(60_000), []);
  says({ db: 'old' });
  assert.deepEqual(after(10_000), ['n2 has a different configuration of db than this server']);
  table.setModules({ web: 'one' });
  assert.deepEqual(after(10_000), []);
});

test('a peer whose former boot is heard again is there twice', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const run = mkdtempSync(join(tmpdir(), 'hf-peers-'));
  t.after(() => rmSync(run, { recursive: true }));
  const { config } = parseClusterConfig(`<cluster><lans><lan name="net1">
    <node name="n1" addr="10.0.0.1"/><node name="n2" addr="10.0.0.2"/></lan></lans></cluster>`);
  assert.ok(config !== null);
  const alerts = new Alerts(
    () => 0,
    () => undefined,
  );
  const table = new PeerTable(config, 0, alerts, new MacFile(run));
  const heard = (boot: bigint): string => {
    const news = { reach: 'both', hung: false, heardMs: 1, atMs: 1 } as const;
    table.onBeat({ kind: 'peer', node: 1, boot, ...news });
    return alerts
      .list()
      .map(({ message }) => message)
      .filter((message) => message.startsWith('two servers'))
      .join();
  };
  // The server was restarted twice.
  for (const boot of [11n, 11n, 12n, 13n]) assert.equal(heard(boot), '');
  assert.match(heard(12n), /^two servers use the name n2/);
  t.mock.timers.tick(59_000);
  assert.notEqual(heard(13n), '');
  t.mock.timers.tick(60_000);
  assert.equal(heard(13n), '');
});

const clusterOf = (lans: Readonly<Record<string, readonly string[]>>): ClusterConfig => {
  const text = Object.entries(lans).map(([lan, nodes], net) => {
    const all = nodes.map((name) => `<node name="${name}" addr="10.${net}.0.${name.slice(1)}"/>`);
    return `<lan name="${lan}">${all.join('')}</lan>`;
  });
  const { config } = parseClusterConfig(`<cluster><lans>${text.join('')}</lans></cluster>`);
  assert.ok(config !== null);
  return config;
};

function tableOf(t: TestContext, cluster: ClusterConfig) {
  const run = mkdtempSync(join(tmpdir(), 'hf-peers-'));
  t.after(() => rmSync(run, { recursive: true }));
  const alerts = new Alerts(
    () => 0,
    () => undefined,
  );
  const table = new PeerTable(cluster, 0, alerts, new MacFile(run));
  const lan = (index: number, up: boolean): void => {
    table.onBeat({ kind: 'lan', node: 1, lan: index, up, atMs: 0 });
    table.onBeat({
      kind: 'peer',
      node: 1,
      reach: 'both',
      boot: 1n,
      hung: false,
      heardMs: 0,
      atMs: 0,
    });
  };
  return { table, alerts, lan, said: () => alerts.list().map(({ id }) => id) };
}

test('a network that is down is no alert once it is not shared any more, whatever its number', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const { table, lan, said } = tableOf(
    t,
    clusterOf({ back: ['n1', 'n2'], front: ['n1', 'n2', 'n3'], far: ['n1', 'n2'] }),
  );
  lan(0, true);
  lan(1, true);
  lan(2, false);
  t.mock.timers.tick(1000);
  assert.deepEqual(said(), ['lan.far.1']);
  // The network has another number but is still the same one.
  table.setCluster(clusterOf({ front: ['n1', 'n2', 'n3'], far: ['n1', 'n2'] }));
  assert.deepEqual(said(), ['lan.far.1']);
  table.setCluster(clusterOf({ front: ['n1', 'n2', 'n3'], far: ['n1', 'n3'] }));
  assert.deepEqual(said(), []);
  table.setCluster(clusterOf({ front: ['n1', 'n2', 'n3'], far: ['n1', 'n2'] }));
  assert.deepEqual(said(), []);
});

test('networks that fall silent one after the other raise no alert about the first', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const { lan, said } = tableOf(t, clusterOf({ back: ['n1', 'n2'], front: ['n1', 'n2'] }));
  lan(0, false);
  t.mock.timers.tick(50);
  assert.deepEqual(said(), []);
  lan(1, false);
  t.mock.timers.tick(5000);
  assert.deepEqual(said(), []);
  lan(1, true);
  t.mock.timers.tick(1000);
  assert.deepEqual(said(), ['lan.back.1']);
});

test('another cluster.xml ends no alert about an own address', (t) => {
  const { table, alerts, said } = tableOf(
    t,
    clusterOf({ back: ['n1', 'n2'], front: ['n1', 'n2'] }),
  );
  alerts.raise('lan.front.address', 'critical', 'it is on no device');
  table.setCluster(clusterOf({ front: ['n1', 'n2'] }));
  assert.deepEqual(said(), ['lan.front.address']);
});

test('a peer is shown with the networks that this server shares with it', (t) => {
  const { table } = tableOf(
    t,
    clusterOf({ front: ['n1', 'n2', 'n3'], one: ['n1', 'n3'], two: ['n2', 'n3'] }),
  );
  const shown = table.status(null).map(({ lans }) => lans.map(({ name }) => name));
  assert.deepEqual(shown, [['front', 'one'], ['front'], ['front', 'one']]);
});

test('another cluster.xml is an alert once it lasts, until the peer shows the same one', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const former = clusterOf({ front: ['n1', 'n2'] });
  const next = clusterOf({ front: ['n1', 'n2'], back: ['n1', 'n2'] });
  const { table, said } = tableOf(t, former);
  const hello = { kind: 'hello', version, macs: {}, modules: {} } as const;
  table.onHello(1, { ...hello, signature: former.signature });
  // The configuration changes on all servers, and the others soon report that they have it.
  table.setCluster(next);
  t.mock.timers.tick(4000);
  assert.deepEqual(said(), []);
  table.onSignature(1, next.signature);
  t.mock.timers.tick(60_000);
  assert.deepEqual(said(), []);

  table.setCluster(former);
  t.mock.timers.tick(30_000);
  assert.deepEqual(said(), ['peer.1.config']);
  table.setCluster(next);
  // A greeting that was sent before the change.
  table.onHello(1, { ...hello, signature: former.signature });
  assert.deepEqual(said(), []);
  assert.equal(table.status(null)[1]?.sameConfig, true);
});

test('servers that join one after the other raise no alert, even if a peer stays a step behind', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const names = ['n1', 'n2'];
  const { table, said } = tableOf(t, clusterOf({ front: names }));
  for (const name of ['n3', 'n4', 'n5']) {
    const { signature } = clusterOf({ front: names });
    names.push(name);
    table.setCluster(clusterOf({ front: names }));
    table.onSignature(1, signature);
    table.onBeat({
      kind: 'peer',
      node: names.length - 1,
      reach: 'silent',
      boot: 0n,
      hung: false,
      heardMs: -1,
      atMs: 0,
    });
    t.mock.timers.tick(15_000);
    assert.deepEqual(said(), []);
  }
});

test('another version on a peer is an alert, until that peer is updated or removed', (t) => {
  const cluster = clusterOf({ front: ['n1', 'n2', 'n3'] });
  const { table, said } = tableOf(t, cluster);
  const hello = { kind: 'hello', signature: cluster.signature, macs: {}, modules: {} } as const;
  for (const node of [1, 2]) table.onHello(node, { ...hello, version: '0.0.1' });
  assert.deepEqual(said(), ['peer.1.version', 'peer.2.version']);
  table.onHello(1, { ...hello, version });
  assert.deepEqual(said(), ['peer.2.version']);
  table.setCluster(clusterOf({ front: ['n1', 'n2'] }));
  assert.deepEqual(said(), []);
});

test('what is said of a node or a module ends with it', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const { table, said } = tableOf(t, clusterOf({ front: ['n1', 'n2', 'n3'] }));
  const heard = {
    kind: 'peer',
    node: 2,
    reach: 'heard',
    boot: 1n,
    hung: false,
    heardMs: 0,
  } as const;
  table.onBeat({ ...heard, atMs: 0 });
  table.setCluster(clusterOf({ front: ['n1', 'n2'] }));
  t.mock.timers.tick(60_000);
  assert.deepEqual(said(), []);

  const alerts = new Alerts(
    () => 0,
    () => undefined,
  );
  const ofDb = ['cluster', 'lease', 'duplicate.10.0.0.1', 'distant.n3.lost'];
  for (const id of [...ofDb.map((what) => `module.db.${what}`), 'module.db.old.cluster']) {
    alerts.raise(id, 'warning', 'former reason');
    alerts.raise(id, 'warning', 'reason');
  }
  alerts.clearModule('db', ['db.old', 'web']);
  assert.deepEqual(
    alerts.list().map(({ id, message }) => [id, message]),
    [['module.db.old.cluster', 'reason']],
  );
});

test('the journal tells the four states of a peer apart, in sentences', () => {
  assert.equal(reachText('n2', { reach: 'silent', hung: true }), 'n2 is silent');
  assert.match(reachText('n2', { reach: 'heard', hung: false }), /does not hear this server$/);
  assert.match(reachText('n2', { reach: 'both', hung: false }), /heartbeats with this server$/);
  assert.match(reachText('n2', { reach: 'both', hung: true }), /its agent does not respond$/);
});
