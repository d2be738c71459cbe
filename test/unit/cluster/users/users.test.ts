/** Tests who may use the console, on three servers with real connections between them. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, rmdirSync, statSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { join } from 'node:path';
import { after, before, beforeEach, describe, test } from 'node:test';
import type { ConsoleAccess } from '../../../../src/contract/answers/access.ts';
import type { Invitation, Person } from '../../../../src/contract/answers/users.ts';
import { type Call, exchange } from '../../../../src/client/client.ts';
import { emptyState } from '../../../../src/cluster/users/merge.ts';
import { People } from '../../../../src/cluster/users/users.ts';
import { ConsoleStore } from '../../../../src/cluster/users/store.ts';
import { clusterKeys } from '../../../../src/cluster/certificates/pki.ts';
import { coded, TestCluster } from '../../../support/api/fixture.ts';

let cluster: TestCluster;
before(async () => {
  cluster = await TestCluster.make(['a', 'b', 'c']);
});
after(() => cluster.close());

async function ask<T>(
  node: number,
  method: Call['method'],
  path: string,
  json?: unknown,
): Promise<T> {
  const { agentSocket, consoleSocket } = cluster.node(node).paths;
  // These routes are for the console's process only.
  const socketPath = path.startsWith('/console/') ? consoleSocket : agentSocket;
  const body = json === undefined ? {} : { json };
  const answer = await exchange({ socketPath }, { method, path: `/api/v1${path}`, ...body });
  return JSON.parse(answer.toString()) as T;
}

const at = (name: string): string => `/people/${encodeURIComponent(name)}`;
const access = (node: number): Promise<ConsoleAccess> => ask(node, 'GET', '/console/access');
const people = (node: number): Promise<readonly Person[]> => ask(node, 'GET', '/people');
const remove = (node: number, name: string): Promise<unknown> => ask(node, 'DELETE', at(name));
const invite = (node: number, name: string, role: string | null = null): Promise<Invitation> =>
  ask(node, 'POST', `${at(name)}/invitation`, { role });
const setPassword = (
  node: number,
  name: string,
  password: string,
  invitation: string | null,
): Promise<unknown> => ask(node, 'PUT', '/console/password', { name, password, invitation });

/** Returns what a server tells its console about a person. */
async function person(node: number, name: string) {
  const found = (await access(node)).people.find((one) => one.name === name);
  assert.ok(found !== undefined, `${name} is unknown`);
  return found;
}

beforeEach(async () => {
  for (const { name } of await people(0)) await remove(0, name);
});

test('a former role does not bring back its sessions', async () => {
  await invite(0, 'ida', 'admin');
  const { generation } = await person(1, 'ida');
  for (const role of ['monitor', 'admin']) await ask(0, 'PUT', at('ida'), { role });
  assert.notEqual((await person(1, 'ida')).generation, generation);
});

describe('an invitation', () => {
  test('makes the first person an administrator, on all servers, and the next one a reader', async () => {
    const { role, links, secret, fingerprint, pending } = await invite(0, ' Anna  Berg');
    assert.equal(role, 'admin');
    assert.deepEqual(pending, []);
    const addrs = ['127.0.0.1', '127.0.0.2', '127.0.0.3'];
    assert.deepEqual(
      links,
      addrs.map((addr) => `https://${addr}:9443/#invite=${secret}`),
    );
    for (const node of [0, 1, 2]) {
      const { people: known, invitations } = await access(node);
      assert.deepEqual([known[0]?.name, known[0]?.password], ['Anna Berg', null]);
      assert.equal(cluster.node(node).people.people.certificate().fingerprint, fingerprint);
      const hashes = invitations.map(({ secretHash }) => secretHash);
      assert.deepEqual(hashes, [createHash('sha256').update(secret).digest('hex')]);
    }
    assert.equal((await invite(1, 'Ole')).role, 'monitor');
  });

  test('can be accepted once, whichever server is asked', async () => {
    const { secret } = await invite(0, 'anna');
    await setPassword(1, 'anna', 'hash', secret);
    for (const node of [0, 1, 2]) {
      await assert.rejects(setPassword(node, 'anna', 'other', secret), coded('HF-PEOPLE-004'));
      assert.equal((await person(node, 'anna')).password, 'hash');
      assert.deepEqual((await access(node)).invitations, []);
    }
  });

  test('belongs to one person', async () => {
    const { secret } = await invite(0, 'anna');
    await invite(0, 'ole');
    await assert.rejects(setPassword(0, 'ole', 'hash', secret), coded('HF-PEOPLE-004'));
    await remove(0, 'anna');
    await assert.rejects(setPassword(0, 'anna', 'hash', secret), coded('HF-PEOPLE-002'));
    await invite(0, 'anna');
    await assert.rejects(setPassword(0, 'anna', 'hash', secret), coded('HF-PEOPLE-004'));
  });

  test('replaces a forgotten password, and an earlier invitation', async () => {
    await setPassword(0, 'anna', 'forgotten', (await invite(0, 'anna', 'control')).secret);
    const { generation } = await person(0, 'anna');
    const lost = await invite(0, 'Anna');
    assert.equal(lost.role, 'control');
    assert.equal((await person(1, 'Anna')).password, 'forgotten');
    const { secret } = await invite(1, 'anna');
    await assert.rejects(setPassword(2, 'anna', 'new', lost.secret), coded('HF-PEOPLE-004'));
    await setPassword(2, 'anna', 'new', secret);
    const after = await person(0, 'anna');
    assert.equal(after.password, 'new');
    assert.notEqual(after.generation, generation);
    assert.equal((await people(0)).length, 1);
  });
});

describe('on both sides of a cut network', () => {
  test('changes of different people are kept, and a removed person stays removed', async () => {
    for (const name of ['anna', 'ole', 'kim']) await invite(0, name);
    cluster.network.cut('c');
    assert.deepEqual(await remove(0, 'anna'), { pending: ['c'] });
    await ask(0, 'PUT', at('ole'), { role: 'control' });
    await setPassword(2, 'anna', 'late', null);
    await setPassword(2, 'ole', 'hash', null);
    await invite(2, 'eva');
    assert.equal((await access(2)).people.length, 4);
    cluster.network.heal('c');
    // Whoever changes something next also waits for what the others are sending.
    await ask(0, 'POST', `${at('kim')}/logout`, {});
    for (const node of [0, 1, 2]) {
      const names = (await access(node)).people.map(({ name }) => name);
      assert.deepEqual(names, ['eva', 'kim', 'ole']);
      const { role, password } = await person(node, 'ole');
      assert.deepEqual([role, password], ['control', 'hash']);
    }
  });

  test('links for a lost password do not give back a role that was taken away', async () => {
    await invite(0, 'kim');
    await invite(0, 'anna', 'admin');
    cluster.network.cut('c');
    await ask(0, 'PUT', at('anna'), { role: 'monitor' });
    for (let link = 0; link < 3; link += 1) await invite(2, 'anna');
    cluster.network.heal('c');
    await ask(0, 'POST', `${at('kim')}/logout`, {});
    for (const node of [0, 1, 2]) assert.equal((await person(node, 'anna')).role, 'monitor');
  });

  test('an invitation that was used on both sides leaves one password, and no session of the other one', async () => {
    const { secret } = await invite(0, 'anna');
    cluster.network.cut('c');
    await setPassword(0, 'anna', 'one', secret);
    await setPassword(2, 'anna', 'two', secret);
    const before = [await person(0, 'anna'), await person(2, 'anna')];
    assert.notEqual(before[0]?.generation, before[1]?.generation);
    cluster.network.heal('c');
    await invite(0, 'kim');
    const [one, two] = [await person(0, 'anna'), await person(2, 'anna')];
    assert.deepEqual(one, two);
    const lost = before.find(({ password }) => password !== one.password);
    assert.notEqual(lost?.generation, one.generation);
  });
});

describe('the console', () => {
  test('is told of a change at once', async () => {
    await invite(0, 'anna');
    const { revision } = await access(1);
    const next = ask<ConsoleAccess>(1, 'GET', `/console/access?after=${revision}`);
    await ask(0, 'PUT', at('anna'), { role: 'monitor' });
    const { people: known, revision: later } = await next;
    assert.equal(known[0]?.role, 'monitor');
    assert.notEqual(later, revision);
  });

  test('gets the same key for sessions on all servers, which no other purpose uses', async () => {
    await invite(0, 'anna');
    const keys = await Promise.all([0, 1, 2].map(async (node) => (await access(node)).sessionKey));
    assert.equal(new Set(keys).size, 1);
    assert.equal(keys[0]?.length, 64);
    assert.notEqual(keys[0], Buffer.from(cluster.node(0).keys.secret).toString('hex'));
  });

  test('gets another key for sessions on all servers with another certificate', async () => {
    await invite(0, 'anna');
    const { sessionKey } = await access(0);
    await ask(1, 'POST', '/cluster/console/certificate', {});
    const keys = await Promise.all([0, 1, 2].map(async (node) => (await access(node)).sessionKey));
    assert.equal(new Set(keys).size, 1);
    assert.notEqual(keys[0], sessionKey);
  });

  test('gets another certificate if a server made the present one while its clock was ahead', async () => {
    const store = await ConsoleStore.open(cluster.node(0).paths.run, 'clock');
    const aDayMs = 24 * 3600_000;
    const peopleAt = (wallMs: number): People =>
      new People({
        store,
        me: 0,
        cluster: () => cluster.node(0).agent.cluster().config,
        operators: () => null,
        spread: () => Promise.resolve([]),
        wallMs: () => wallMs,
      });
    await peopleAt(Date.now() + 10 * aDayMs).renewCertificate();
    const made = peopleAt(0).certificate().fingerprint;
    await peopleAt(Date.now()).upkeep();
    const { fingerprint } = peopleAt(0).certificate();
    assert.notEqual(fingerprint, made);
    await peopleAt(Date.now()).upkeep();
    assert.equal(peopleAt(0).certificate().fingerprint, fingerprint);
  });
});

test('no person gets the keys and hashes that servers exchange', async () => {
  const { consoleSocket } = cluster.node(0).paths;
  const body = JSON.stringify(emptyState);
  const headers = {
    'content-type': 'application/json',
    'content-length': body.length,
    'holdfast-person': 'anna',
    'holdfast-role': 'admin',
  };
  const path = '/api/v1/cluster/console/state';
  const outgoing = request({ socketPath: consoleSocket, method: 'PUT', path, headers });
  outgoing.end(body);
  const [answer] = (await once(outgoing, 'response')) as [IncomingMessage];
  answer.resume();
  assert.equal(answer.statusCode, 401);
});

test('a person is out everywhere even if the server that was asked cannot store it', async () => {
  await invite(0, 'anna');
  await invite(0, 'ole');
  const { state } = cluster.node(0).paths;
  // Nothing can be written under the name of a folder.
  const obstacle = join(state, 'console.json.new');
  mkdirSync(obstacle);
  await assert.rejects(remove(0, 'anna'), coded('HF-AGENT-100'));
  for (const node of [0, 1, 2]) {
    assert.deepEqual(
      (await access(node)).people.map(({ name }) => name),
      ['ole'],
    );
  }
  rmdirSync(obstacle);
  // The next exchange stores it, although it brings nothing.
  const { store } = cluster.node(0).people;
  await store.take({});
  const { clusterId } = clusterKeys(cluster.node(0).keys.secret);
  assert.equal((await ConsoleStore.open(state, clusterId)).text, store.text);
});

test('what a server remembers can be read by root only, and survives its agent', async () => {
  await invite(0, 'anna');
  const { paths, addr } = cluster.node(1);
  assert.equal(statSync(join(paths.state, 'console.json')).mode & 0o777, 0o600);
  await cluster.node(1).api.close();
  const again = await cluster.serve(paths, addr);
  assert.deepEqual(
    again.people.people.list().map(({ name }) => name),
    ['anna'],
  );
});

test('a server that joins another cluster does not bring its people there', async () => {
  await invite(0, 'anna');
  const { state } = cluster.node(1).paths;
  const { clusterId } = clusterKeys(cluster.node(1).keys.secret);
  assert.equal((await ConsoleStore.open(state, clusterId)).state.people.length > 0, true);
  assert.equal((await ConsoleStore.open(state, 'another')).isEmpty, true);
});

test('names that nobody could read or type are refused, and so is the 201st person', async () => {
  for (const name of ['', ' ', 'a\u0000b', 'a\u202eb', 'x'.repeat(65)]) {
    const { people: service } = cluster.node(0).people;
    await assert.rejects(service.invite(name, null), coded('HF-PEOPLE-001'));
  }
  await invite(0, '漢'.repeat(64));
  const { people: service, store } = cluster.node(0).people;
  await service.invite('anna', null);
  const [entry] = store.state.people.filter(({ key }) => key === 'anna');
  assert.ok(entry !== undefined);
  await store.take({ people: Array.from({ length: 198 }, (_, i) => ({ ...entry, key: `p${i}` })) });
  await assert.rejects(invite(0, 'one too many'), coded('HF-PEOPLE-003'));
  assert.equal((await invite(0, 'Anna')).name, 'Anna');
});
