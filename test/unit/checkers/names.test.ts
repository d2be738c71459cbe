import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Names, probeHost } from '../../../src/system/names.ts';

/** Host names whose lookups the test answers. */
function names() {
  const world = {
    nowMs: 0,
    lookups: 0,
    answer: (): Promise<readonly string[]> => Promise.reject(new Error('EAI_AGAIN')),
  };
  const found = new Names(
    () => world.nowMs,
    () => {
      world.lookups++;
      return world.answer();
    },
  );
  return { world, find: (name: string) => found.find(name), found };
}

test('addresses and localhost need no lookup', async () => {
  const { world, find } = names();
  assert.deepEqual(await find('10.0.0.1'), ['10.0.0.1']);
  assert.deepEqual(await find('Localhost'), ['127.0.0.1', '::1']);
  assert.equal(world.lookups, 0);
});

test('what was found last counts while the name cannot be resolved', async () => {
  const { world, find } = names();
  assert.equal(await find('db2'), null);
  world.answer = () => Promise.resolve(['10.0.0.2']);
  assert.deepEqual(await find('db2'), ['10.0.0.2']);
  assert.deepEqual(await find('db2'), ['10.0.0.2']);
  assert.equal(world.lookups, 2);
  world.nowMs = 31_000;
  world.answer = () => Promise.reject(new Error('EAI_AGAIN'));
  assert.deepEqual(await find('db2'), ['10.0.0.2']);
  assert.equal(world.lookups, 3);
  assert.deepEqual(await find('db2'), ['10.0.0.2']);
});

test('a lookup that hangs keeps no check waiting, and no second one begins', async () => {
  const { world, find } = names();
  world.answer = () => new Promise(() => undefined);
  assert.equal(await find('db2'), null);
  assert.equal(await find('db2'), null);
  assert.equal(await find('db3'), null);
  assert.equal(world.lookups, 1);
});

test('one of the addresses of a name must answer; without any, nothing is said', async () => {
  const { world, found } = names();
  const ask = (addr: string) => Promise.resolve(addr === '10.0.0.3' ? null : `${addr} is silent`);
  assert.equal(await probeHost(found, 'db', ask), undefined);
  world.answer = () => Promise.resolve(['10.0.0.2', '10.0.0.3']);
  assert.equal(await probeHost(found, 'db', ask), null);
  assert.equal(await probeHost(found, '10.0.0.2', ask), '10.0.0.2 is silent');
});
