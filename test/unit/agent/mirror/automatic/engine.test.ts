/** Tests how the engine's status of the peer is reported to the core of an automatic mirror. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { RfsConfig } from '../../../../../src/config/model.ts';
import { MirrorRecord } from '../../../../../src/agent/mirror/state.ts';
import {
  type EngineNews,
  AutomaticEngine,
} from '../../../../../src/agent/mirror/automatic/engine.ts';
import { moduleDirs } from '../../../../../src/module/name.ts';
import { eventually, type World, world } from '../../../../support/agent/mirror-world.ts';
import { sentenceOf } from '../../../../../src/messages/wording.ts';

interface Engine {
  readonly engine: AutomaticEngine;
  readonly heard: EngineNews[];
  /** Sets the status that the engine reports from now on. */
  readonly says: (values: Readonly<Record<string, string>>) => void;
  readonly world: World;
}

/** Creates the engine of a primary. */
async function primary(t: TestContext, times: Partial<RfsConfig>): Promise<Engine> {
  const w = world(t);
  const { rfs } = w.config;
  assert.ok(rfs !== null);
  const config = { ...w.config, rfs: { ...rfs, ...times } };
  const record = await MirrorRecord.open(moduleDirs(w.paths, 'db').state, () => undefined);
  const heard: EngineNews[] = [];
  const engine = new AutomaticEngine(() => config, record, w.ports(), 1, {
    news: (event) => heard.push(event),
    changed: () => undefined,
    mayWait: () => false,
  });
  t.after(() => engine.abandon());
  const says = (values: Readonly<Record<string, string>>): void => {
    w.engine.values = { ...w.engine.values, peer: 'connected', peer_node: '1', ...values };
    w.engine.event('looked');
  };
  engine.order(1, { what: 'prim', epoch: 1, force: false });
  await eventually(() => assert.ok(heard.some(({ kind }) => kind === 'engineDone')));
  return { engine, heard, says, world: w };
}

test('a peer that is connected, and acknowledges nothing that is waited for, is lost', async (t) => {
  const { heard, says } = await primary(t, { sendTimeoutMs: 50 });
  const peers = () => heard.flatMap((event) => (event.kind === 'enginePeer' ? [event.peer] : []));
  says({ waiters: '0', durable: '5' });
  await eventually(() => assert.equal(peers().at(-1), 'connected'));
  says({ waiters: '1', durable: '5' });
  await eventually(() => assert.equal(peers().at(-1), 'lost'));
  says({ waiters: '1', durable: '6' });
  await eventually(() => assert.equal(peers().at(-1), 'connected'));
});

test('a disk that does nothing for disktimeout is told of, until it does something', async (t) => {
  const { engine, heard, says, world: w } = await primary(t, { diskTimeoutMs: 8000 });
  const stalls = () =>
    heard.flatMap((event) => (event.kind === 'stall' ? [event.why && sentenceOf(event.why)] : []));
  const why = 'its disk has not completed any request for 8 s';
  says({ disk_wait_ms: '7999', durable: '5' });
  await eventually(() => assert.ok(heard.some(({ kind }) => kind === 'enginePeer')));
  assert.deepEqual(stalls(), []);
  says({ disk_wait_ms: '8000' });
  await eventually(() => assert.deepEqual(stalls(), [why]));
  assert.equal(w.alerts.get('module.db.disk'), `db: ${why}`);
  says({ disk_wait_ms: '0' });
  await eventually(() => assert.deepEqual(stalls(), [why, null]));
  assert.equal(w.alerts.has('module.db.disk'), false);
  // The reports about a role end with the role.
  says({ disk_wait_ms: '9000' });
  await eventually(() => assert.equal(stalls().length, 3));
  engine.order(2, { what: 'close' });
  await eventually(() => assert.deepEqual(stalls(), [why, null, why, null]));
});

test('with disktimeout="0" a primary waits for its disk', async (t) => {
  const { heard, says } = await primary(t, { diskTimeoutMs: 0 });
  says({ disk_wait_ms: '3600000' });
  await eventually(() => assert.ok(heard.some(({ kind }) => kind === 'enginePeer')));
  assert.ok(!heard.some(({ kind }) => kind === 'stall'));
});

test('while an application is ended by force, what it waits for fails, again and again', async (t) => {
  const { engine, world: w } = await primary(t, {});
  const count = () => w.engine.verbs.filter((verb) => verb === 'giveup').length;
  engine.endWaits(true);
  await eventually(() => assert.ok(count() >= 2));
});
