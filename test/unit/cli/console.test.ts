/** Tests `holdfast console` against a server with a real API. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import type { Invitation, Person } from '../../../src/contract/answers/users.ts';
import { main } from '../../../src/cli/program.ts';
import { TestCluster, type TestNode } from '../../support/api/fixture.ts';
import { fakeIo } from '../../support/cli/fake.ts';

let cluster: TestCluster;
let node: TestNode;
before(async () => {
  cluster = await TestCluster.make(['a', 'b']);
  node = cluster.node(0);
});
after(() => cluster.close());

/** Runs a command on the first server, and returns what it printed. */
async function holdfast(...args: readonly string[]) {
  const { io, text } = fakeIo(node.local);
  const code = await main(['console', ...args], { ...io, nowMs: Date.now });
  return { code, ...text };
}

test('invites people, changes their roles, logs them out and removes them', async () => {
  assert.match((await holdfast('people')).out, /nobody has been invited yet/);
  const invited = await holdfast('invite', 'Anna Berg');
  assert.equal(invited.code, 0);
  const fingerprint = node.people.people.certificate().fingerprint;
  for (const part of [
    /^Anna Berg \(admin\) can log in/,
    /https:\/\/127\.0\.0\.1:9443\/#invite=\S{32}\n/,
    /https:\/\/127\.0\.0\.2:9443\/#invite=/,
    /The browser will warn/,
    new RegExp(fingerprint),
  ]) {
    assert.match(invited.out, part);
  }
  const { out } = await holdfast('invite', 'ole', '--role', 'control', '--json');
  assert.equal((JSON.parse(out) as Invitation).role, 'control');
  assert.equal((await holdfast('role', 'Ole', 'monitor')).out, 'Ole is monitor\n');
  assert.match((await holdfast('people')).out, /ole +monitor +no +for 30/);
  assert.equal((await holdfast('logout', 'ole')).out, 'ole has been logged out\n');
  assert.match((await holdfast('remove', 'ole')).out, /^ole can no longer use the console/);
  const people = JSON.parse((await holdfast('people', '--json')).out) as readonly Person[];
  assert.deepEqual(
    people.map(({ name }) => name),
    ['Anna Berg'],
  );
});

test('says how to get back in after the last administrator has gone', async () => {
  await holdfast('invite', 'Anna Berg');
  await holdfast('invite', 'ole');
  const advice = /None of the people .* `holdfast console invite NAME --role admin`/;
  assert.match((await holdfast('role', 'Anna Berg', 'control')).out, advice);
  assert.match((await holdfast('remove', 'Anna Berg')).out, advice);
  assert.match(
    (await holdfast('invite', 'Anna Berg', '--role', 'admin')).out,
    /^Anna Berg \(admin\)/,
  );
  assert.doesNotMatch((await holdfast('remove', 'ole')).out, advice);
});

test('says what is wrong with an order', async () => {
  const unknown = await holdfast('remove', 'nobody');
  assert.notEqual(unknown.code, 0);
  assert.match(unknown.err, /HF-PEOPLE-002/);
  assert.match((await holdfast('role', 'Anna Berg', 'root')).err, /HF-CLI-005/);
  assert.match((await holdfast('oidc', 'https://id.example')).err, /--client-id/);
});

test('shows the certificate, and replaces it on all servers', async () => {
  await holdfast('invite', 'Anna Berg');
  const { fingerprint } = node.people.people.certificate();
  assert.match((await holdfast('certificate')).out, new RegExp(`^SHA-256 +${fingerprint}\n`));
  await holdfast('certificate', '--renew');
  const renewed = node.people.people.certificate();
  assert.notEqual(renewed.fingerprint, fingerprint);
  assert.deepEqual(renewed.missing, []);
  assert.deepEqual(cluster.node(1).people.people.certificate(), renewed);
});

test('lets a provider vouch for people, without showing its secret', async () => {
  const file = join(node.paths.state, 'secret');
  writeFileSync(file, 'hidden\n');
  const id = ['--client-id', 'ha', '--client-secret-file', file];
  const set = await holdfast('oidc', 'https://id.example', ...id, '--role', 'ops=control');
  assert.equal(set.out, 'https://id.example vouches for people in 1 group\n');
  assert.equal(cluster.node(1).people.people.oidc?.clientSecret, 'hidden');
  const shown = await holdfast('oidc');
  assert.match(shown.out, /ops +control/);
  assert.doesNotMatch(shown.out + (await holdfast('oidc', '--json')).out, /hidden/);
  await holdfast('oidc', 'off');
  assert.equal(cluster.node(1).people.people.oidc, null);
});
