/**
 * Tests which configuration of a module is in force after cluster.xml has changed, and after a
 * restart of the agent.
 */
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { parseClusterConfig } from '../../../../src/config/cluster.ts';
import type { ModuleConfig } from '../../../../src/config/model.ts';
import { HoldfastError } from '../../../../src/errors.ts';
import { Alerts } from '../../../../src/agent/alerts/active-alerts.ts';
import { Configured, type Entry } from '../../../../src/agent/installed/active-config.ts';
import { type Hosted, withoutConfig } from '../../../../src/agent/hosted-module.ts';
import { placesOf } from '../../../../src/agent/policy/mirror-endpoints.ts';
import { RecordFile } from '../../../../src/agent/state/module-record.ts';
import { config } from '../../../support/config/fixtures.ts';
import { temporaryPaths } from '../../../support/module/helpers.ts';

const db = `<safe><service mode="mirror"><heart><heartbeat name="net"/></heart>
  <rfs><replicated dir="/srv/db"/></rfs><user/></service></safe>`;
const clusterOf = (...names: readonly string[]): string =>
  `<cluster><lans><lan name="net">${names
    .map((name, i) => `<node name="${name}" addr="10.0.0.${i + 1}"/>`)
    .join('')}</lan></lans></cluster>`;
const two = clusterOf('a', 'b');
const three = clusterOf('a', 'b', 'c');

/** A module as the agent sees it. `left` is true if a previous agent has left it running. */
class FakeHosted {
  readonly name = 'db';
  readonly farm = null;
  readonly pair = null;
  config: ModuleConfig;
  stopped = true;
  left = false;
  adopted = false;
  /** The number of configurations that it has accepted while it was running. */
  taken = 0;

  constructor(first: ModuleConfig) {
    this.config = first;
  }
  async findFormer(): Promise<boolean> {
    return this.left;
  }
  adopt(): void {
    this.adopted = true;
    this.stopped = false;
  }
  stopNeeded(next: ModuleConfig): string | null {
    const dirs = (one: ModuleConfig): string =>
      JSON.stringify(one.rfs?.directories.map(({ dir }) => dir));
    return this.stopped || dirs(next) === dirs(this.config) ? null : '<rfs>';
  }
  setConfig(next: ModuleConfig): void {
    const isOther = next.servers.join() !== this.config.servers.join();
    if (isOther && !this.stopped) {
      throw new HoldfastError('HF-AGENT-006', { module: this.name, what: '<rfs>' });
    }
    this.taken += 1;
    this.config = next;
  }
  abandon(): void {}
}

/** Starts an agent on a server where db is installed. */
async function agent(t: TestContext, state: string, xml: string, left = false) {
  const alerts = new Alerts(
    () => 0,
    () => undefined,
  );
  mkdirSync(state, { recursive: true });
  const record = await RecordFile.open(join(state, 'active.json'), () => undefined);
  const entry: Entry = { record, hosted: null, installed: '' };
  const modules = new Map([['db', entry]]);
  let cluster = xml;
  const disk = { text: '', isFull: false };
  const configured = new Configured({
    node: 'a',
    modules,
    cluster: () => ({ xml: cluster, config: config(parseClusterConfig(cluster)) }),
    addresses: () => [{ device: 'eth0', addr: '10.0.0.1', prefix: 24 }],
    scripts: () => [],
    store: async (_module, text) => {
      if (disk.isFull) throw new HoldfastError('HF-MODULE-020', { name: 'db', reason: 'ENOSPC' });
      disk.text = text;
    },
    alerts,
    host: async (first) => {
      const hosted = new FakeHosted(first);
      hosted.left = left;
      return hosted as unknown as Hosted;
    },
    isOther: () => false,
    record: () => undefined,
  });
  t.after(() => modules.clear());
  await configured.restore('db', entry);
  if ((await entry.hosted?.findFormer()) === true) entry.hosted?.adopt();
  await configured.renew('db', entry);
  return {
    configured,
    entry,
    hosted: () => entry.hosted as unknown as FakeHosted | null,
    said: () => alerts.list().map(({ id, severity }) => `${severity} ${id}`),
    change: async (next: string) => {
      cluster = next;
      await configured.renew('db', entry);
    },
    accept: async (text: string) => {
      const { config: parsed } = configured.parse('db', text);
      assert.ok(parsed !== null);
      await configured.order('db', entry, parsed, { text, installed: disk.text });
    },
    disk,
  };
}

test('a module that is not valid in the new cluster goes on as it was, also after restarts', async (t) => {
  const { state } = temporaryPaths(t);
  const first = await agent(t, state, two);
  await first.accept(db);
  assert.deepEqual(first.hosted()?.config.servers, [0, 1]);
  assert.deepEqual(
    first.configured
      .lossesIn(config(parseClusterConfig(three)))
      .map(({ module, error }) => [module, error.code]),
    [['db', 'HF-CONFIG-117']],
  );
  await first.change(three);
  assert.deepEqual(first.said(), ['warning module.db.cluster']);

  for (const left of [false, true]) {
    const next = await agent(t, state, three, left);
    assert.deepEqual(next.hosted()?.config.servers, [0, 1]);
    assert.equal(next.hosted()?.adopted, left);
    assert.deepEqual(next.said(), ['warning module.db.cluster']);
  }

  const mended = await agent(t, state, three);
  await mended.accept(
    db
      .replace('</heart>', '</heart>')
      .replace('mode="mirror"', 'mode="farm"')
      .replace(/<heart>[^]*<\/rfs>/, ''),
  );
  assert.deepEqual(mended.said(), []);
  const after = await agent(t, state, three);
  assert.equal(after.hosted()?.config.service.mode, 'farm');
  assert.deepEqual(after.said(), []);
});

test('a review says all that an order would be refused for, or warned of', async (t) => {
  const { state } = temporaryPaths(t);
  const { configured, accept, hosted } = await agent(t, state, two);
  const review = (xml: string) => {
    const { config: taken, errors, warnings } = configured.review('db', xml);
    assert.equal(taken === null, errors.length > 0);
    return [errors, warnings].map((list) => list.map(({ code }) => code));
  };
  await accept(db);
  const [none, usual = []] = review(db);
  assert.deepEqual(none, []);
  const vip = (addr: string): string =>
    db.replace(
      '<user/>',
      `<vip><interface_list><interface><real_interface><virtual_addr addr="${addr}"/>
        </real_interface></interface></interface_list></vip><user/>`,
    );
  assert.deepEqual(review(vip('10.0.0.100'))[0], []);
  assert.deepEqual(review(vip('10.0.0.255'))[0], ['HF-CONFIG-083']);
  const [errors, warnings] = review(vip('172.16.0.9'));
  assert.deepEqual(errors, []);
  assert.ok(warnings?.includes('HF-CONFIG-141') && !usual.includes('HF-CONFIG-141'));
  const running = hosted();
  if (running !== null) running.stopped = false;
  assert.deepEqual(review(db)[0], []);
  assert.deepEqual(review(db.replace('"/srv/db"', '"/srv/other"'))[0], ['HF-AGENT-006']);
});

test('a module without a valid configuration has the mode that its file names', () => {
  const modeOf = (xml: string): string => withoutConfig('db', [], xml).mode;
  assert.equal(modeOf(db.replace('"net"', '"nowhere"')), 'mirror');
  assert.equal(modeOf(`<!-- <service mode="farm"> -->${db}`), 'mirror');
  assert.equal(modeOf('<safe><service mode="light"/></safe>'), 'light');
});

test('a configuration is stored and in force, or neither', async (t) => {
  const { state } = temporaryPaths(t);
  const { accept, hosted, disk } = await agent(t, state, two);
  await accept(db);
  const dirs = () => [
    hosted()?.config.rfs?.directories[0]?.dir,
    /dir="(.*?)"/.exec(disk.text)?.[1],
  ];
  const moved = db.replace('/srv/db', '/srv/moved');
  disk.isFull = true;
  await assert.rejects(accept(moved), { code: 'HF-MODULE-020' });
  assert.deepEqual(dirs(), ['/srv/db', '/srv/db']);
  disk.isFull = false;
  const running = hosted();
  if (running !== null) running.setConfig = () => assert.fail('the engine says no');
  await assert.rejects(accept(moved), /the engine says no/);
  assert.deepEqual(dirs(), ['/srv/db', '/srv/db']);
});

test('the alert ends when cluster.xml is as it was', async (t) => {
  const { state } = temporaryPaths(t);
  const { accept, change, said, hosted } = await agent(t, state, two);
  await accept(db);
  await change(three);
  await change(two);
  assert.deepEqual(said(), []);
  assert.deepEqual(hosted()?.config.servers, [0, 1]);
});

test('a former configuration keeps the addresses of networks that were renamed', async (t) => {
  const { state } = temporaryPaths(t);
  const far = clusterOf('a', 'b', 'c').replace('"net"', '"wan"').replaceAll('10.0.', '10.1.');
  const [wan = ''] = /<lan .*<\/lan>/.exec(far) ?? [];
  const former = two.replace('</lans>', `${wan}</lans>`);
  const copied = db.replace('</rfs>', '<distant node="c" lan="wan"/></rfs>');
  const { accept, change, configured, hosted, said } = await agent(t, state, former);
  await accept(copied);
  const places = () => {
    const running = hosted();
    assert.ok(running !== null);
    return placesOf(running.config, configured.clusterOf('db'), 0, null);
  };
  const before = {
    listen: '10.0.0.1',
    peer: '10.0.0.2',
    distant: ['10.1.0.3'],
    from: ['10.0.0.1', '10.1.0.1'],
  };
  assert.deepEqual(places(), before);

  const renamed = former.replace('"net"', '"back"').replace('"wan"', '"far"');
  await change(renamed);
  assert.deepEqual(said(), ['warning module.db.cluster']);
  assert.deepEqual(places(), before);
  const { configured: next } = await agent(t, state, renamed);
  assert.deepEqual(next.clusterOf('db'), configured.clusterOf('db'));

  // If the network still exists, its current addresses are used.
  await change(renamed.replace('"back"', '"net"').replace('10.0.0.2', '10.0.0.22'));
  assert.deepEqual(places(), { ...before, peer: '10.0.0.22' });

  // A server that has left the cluster does not prevent the others from starting.
  const withoutPeer = former
    .replace(/<lan name="net">.*?<\/lan>/, '')
    .replace(/<node name="b"[^>]*>/, '')
    .replace('"c"', '"c" id="2"');
  for (const fewer of [former.replace(/<node name="c"[^>]*>/, ''), withoutPeer]) {
    await change(fewer);
    assert.deepEqual(places(), before);
  }

  await change(former);
  assert.deepEqual(said(), []);
  assert.deepEqual(configured.clusterOf('db'), config(parseClusterConfig(former)));
});

test('what needs a stop waits for one', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const { state } = temporaryPaths(t);
  const { accept, change, said, hosted, entry } = await agent(t, state, two);
  await accept(db);
  const running = hosted();
  assert.ok(running !== null);
  running.stopped = false;
  const other = two.replace(
    '<lan name="net">',
    '<lan name="net0"><node name="c" addr="10.9.0.1"/><node name="a" addr="10.9.0.2"/><node name="b" addr="10.9.0.3"/></lan><lan name="net">',
  );
  await change(other);
  await change(other);
  assert.deepEqual(said(), ['warning module.db.cluster']);
  assert.deepEqual(running.config.servers, [0, 1]);
  t.mock.timers.tick(1000);
  running.stopped = true;
  t.mock.timers.tick(1000);
  while (said().length > 0) await new Promise((resolve) => setImmediate(resolve));
  assert.deepEqual(running.config.servers, [1, 2]);
  assert.equal(running.taken, 1);
  assert.equal(entry.record.value.cluster, other);
});

test('without any valid configuration an operator is told; a mended one takes over what runs', async (t) => {
  const { state } = temporaryPaths(t);
  mkdirSync(state, { recursive: true });
  const record = await RecordFile.open(join(state, 'active.json'), () => undefined);
  // The record of an earlier version, which did not store the cluster.xml that belongs to the
  // configuration.
  await record.change({ xml: db, cluster: null });
  const { accept, said, hosted } = await agent(t, state, three, true);
  assert.equal(hosted(), null);
  assert.deepEqual(said(), ['critical module.db.config']);
  await accept(db.replace(/<heart>[^]*<\/rfs>/, '').replace('"mirror"', '"farm"'));
  assert.equal(hosted()?.adopted, true);
  assert.deepEqual(said(), []);
});
