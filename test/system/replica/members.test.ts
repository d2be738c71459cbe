/** Tests whom real engines admit, and that strangers and new keys do not disturb them. */
import assert from 'node:assert/strict';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { memberListFile } from '../../../src/system/member-list.ts';
import {
  type KeyFiles,
  sharedAuthority,
  writeKeyFiles,
} from '../../support/arbiter/witness-world.ts';
import { firstToGo, keepStrangers, keyOf, writeList } from '../../support/members.ts';
import {
  cannotRun,
  Engine,
  endWorld,
  makeWorld,
  settled,
  until,
} from '../../support/native/replica-engine.ts';

/** An engine reads its list twice in this time. */
const twoLooksMs = 1200;
const sides = [
  ['prim', 'second'],
  ['second', 'prim'],
] as const;

async function setUp(t: TestContext) {
  const world = await makeWorld();
  t.after(() => endWorld(world));
  const keysOf = async (name: string, role: 'node' | 'witness' = 'node') =>
    writeKeyFiles(join(world.folder, 'keys', name), await sharedAuthority(), name, role);
  const keys = { prim: await keysOf('a'), second: await keysOf('b') };
  const engines = { prim: await Engine.start(world, 'a'), second: await Engine.start(world, 'b') };
  const { prim, second } = engines;
  const open = (role: keyof typeof keys) =>
    engines[role].open({ role, cert: keys[role].cert, key: keys[role].key, ca: keys[role].caCert });
  const count = (value: string) =>
    prim.events.filter(
      ({ name, values }) => name === 'peer' && Object.values(values).includes(value),
    ).length;
  const connected = (times: number) =>
    until(`connection ${times}`, async () => count('connected') >= times);
  return {
    port: world.port,
    keys,
    keysOf,
    open,
    count,
    connected,
    start: async () => {
      await open('second');
      await open('prim');
    },
    refused: () => until('a refusal', async () => count('certificate') > 0),
    reconnect: async () => {
      const before = count('connected');
      await prim.request('cut', { ms: 100 });
      await connected(before + 1);
    },
    assertReplicates: async () => {
      await prim.run(`echo ${count('connected')} >${prim.dir}/file`);
      await settled(prim, second);
      assert.equal(await second.run(`cat ${second.dir}/file`), `${count('connected')}\n`);
    },
  };
}

const listing = (files: KeyFiles): string => `server peer ${keyOf(files)}`;

describe('the members of a mirror', { skip: cannotRun }, () => {
  for (const [own, peer] of sides) {
    test(`a ${own} shuts out a peer that leaves its list`, async (t) => {
      const { keys, start, connected, refused, count, assertReplicates } = await setUp(t);
      await start();
      await connected(1);
      writeList(keys[own], listing(keys[own]));
      await refused();
      assert.equal(count('connected'), 1);
      writeList(keys[own], listing(keys[peer]));
      await connected(2);
      await assertReplicates();
    });

    test(`a ${own} refuses a witness, even without a list`, async (t) => {
      const { keys, keysOf, start, refused, count } = await setUp(t);
      keys[peer] = await keysOf('w1', 'witness');
      await start();
      await refused();
      assert.equal(count('connected'), 0);
    });

    test(`a ${own} uses its renewed key for the next connection`, async (t) => {
      const { keys, keysOf, start, connected, reconnect, count, assertReplicates } = await setUp(t);
      const [former, renewed] = [keyOf(keys[own]), await keysOf('renewed')];
      await start();
      await connected(1);
      copyFileSync(renewed.key, keys[own].key);
      await reconnect();
      copyFileSync(renewed.cert, keys[own].cert);
      writeList(keys[peer], listing(renewed), `former peer ${former}`);
      await delay(twoLooksMs);
      await assertReplicates();
      assert.equal(count('connected'), 2, 'the stream was interrupted');
      await reconnect();
    });
  }

  test('a former key and a damaged list open no connection', async (t) => {
    for (const isDamaged of [false, true]) {
      const { keys, start, refused, count } = await setUp(t);
      if (isDamaged) writeFileSync(memberListFile(keys.second.caCert), '');
      else writeList(keys.second, `former a ${keyOf(keys.prim)}`);
      await start();
      await refused();
      assert.equal(count('connected'), 0);
    }
  });

  test('an engine that starts between the two renames waits for the second', async (t) => {
    const { keys, keysOf, open } = await setUp(t);
    const renewed = await keysOf('renewed');
    copyFileSync(renewed.key, keys.second.key);
    await Promise.all([
      open('second'),
      delay(200).then(() => copyFileSync(renewed.cert, keys.second.cert)),
    ]);
  });

  test('strangers keep no primary away, and disturb no stream', async (t) => {
    const { port, open, connected, count, assertReplicates } = await setUp(t);
    await open('second');
    assert.equal(await firstToGo(t, port, 100), 'the crowd');
    await open('prim');
    await connected(1);
    keepStrangers(t, port, 100);
    await assertReplicates();
    assert.equal(count('connected'), 1);
  });
});
