/** Tests whom a real witness admits, and the renewal of the keys on both sides of its connections. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createPublicKey } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { connect } from 'node:tls';
import type { Register } from '../../../src/arbiter/register.ts';
import {
  installWitnessCert,
  NotListedByWitness,
  prepareWitnessKey,
  tellMembers,
} from '../../../src/arbiter/witness-keys.ts';
import { encodeOrder } from '../../../src/arbiter/witness-wire.ts';
import { signRenamed, signRequest } from '../../../src/cluster/certificates/pki.ts';
import { builtFile } from '../../../src/native/load.ts';
import { certifiedKey, keyFingerprint } from '../../../src/system/member-list.ts';
import { first, next } from '../../support/arbiter/contract.ts';
import {
  clusterId,
  type KeyFiles,
  makeAuthority,
  sharedAuthority,
  WitnessWorld,
  writeKeyFiles,
} from '../../support/arbiter/witness-world.ts';
import { firstToGo, keyOf, listOf, writeList } from '../../support/members.ts';

async function setUp(t: TestContext) {
  const world = await WitnessWorld.make(t);
  const authority = await sharedAuthority();
  const [a, b] = [world.filesOf(0), world.filesOf(1)];
  const options = world.optionsOf(a);
  const kept = (name: string) => join(world.state, clusterId, name);
  return {
    world,
    authority,
    a,
    b,
    options,
    kept,
    tell: async (serial: number, ...others: string[]) =>
      (await tellMembers(options, listOf(serial, `server a ${keyOf(a)}`, ...others))).outcome,
    heardBy: (keyFiles: KeyFiles) => heard(world.client({ keyFiles })),
    certifyNext: (name = 'w1', { ca } = authority) => {
      const words = [
        'req',
        '-new',
        '-key',
        kept('witness.key.next'),
        '-subj',
        `/CN=witness:${name}`,
      ];
      return signRequest(ca, String(execFileSync('openssl', words)), name, [], 'witness');
    },
  };
}

async function heard(register: Register): Promise<string> {
  const answer = await register.read('db');
  return answer.outcome === 'unreachable' ? answer.why : answer.outcome;
}

const unlisted = /its member list lacks this server's key/;

test('a witness never admits the certificate of a witness', async (t) => {
  const { a, kept, tell, heardBy } = await setUp(t);
  const own = { ...a, cert: kept('witness.crt'), key: kept('witness.key') };
  assert.notEqual(await heardBy(own), 'record', 'a witness was admitted');
  await tell(1, `server w1 ${keyOf(own)}`, 'server witness:w1 *');
  assert.notEqual(await heardBy(own), 'record', 'a witness was admitted');
});

test('a witness admits only listed keys, and names whose key is not known yet', async (t) => {
  const { world, authority, a, b, tell, heardBy } = await setUp(t);
  const cert = readFileSync(b.cert, 'utf8');
  const renamed = await signRenamed({ ca: authority.ca, cert, from: 'b', to: 'c', addrs: [] });
  writeFileSync(b.cert, renamed.both);
  for (const line of [`server other ${keyOf(b)}`, 'server b *', 'server c *']) {
    await tell(1, 'a line of a later version', line);
    assert.equal(await heardBy(b), 'record', line);
  }
  for (const line of [
    `server c ${keyOf(a)}`,
    'server d *',
    'former c *',
    `server c *\nformer c ${keyOf(b)}`,
  ]) {
    await tell(1, line);
    assert.match(await heardBy(b), unlisted, `admitted by ${line}`);
  }
  await world.crash();
  assert.equal((await world.open(1).swap('db', null, first)).outcome, 'unreachable');
  await assert.rejects(
    tellMembers(world.optionsOf(b), listOf(9, 'server c *')),
    NotListedByWitness,
  );
  await assert.rejects(prepareWitnessKey(world.optionsOf(b)), NotListedByWitness);
  const shown = String(
    execFileSync(builtFile('holdfast-witness'), ['list', '--state', world.state]),
  );
  assert.match(
    shown,
    new RegExp(`^no records\n[^]*\n  a  ${keyOf(a)}\n  c  any key\nthis witness `),
  );
});

test('a witness ends the connections of a removed server', { timeout: 60_000 }, async (t) => {
  const { world, b, tell } = await setUp(t);
  const [cert, key] = [readFileSync(b.cert), readFileSync(b.key)];
  const to = { host: '127.0.0.1', port: world.port, servername: clusterId };
  const idle = connect({ ...to, cert, key, rejectUnauthorized: false });
  idle.write(encodeOrder('prepareKey', ''));
  await once(idle, 'data');
  const closed = once(idle, 'close');
  const busy = world.open(1);
  assert.equal(await heard(busy), 'record');
  await tell(1);
  assert.notEqual((await busy.swap('db', null, first)).outcome, 'won', 'a removed server has won');
  await closed;
});

test('a witness keeps its list against an older, a faulty or the same one', async (t) => {
  const { options, kept, tell } = await setUp(t);
  const many = Array.from({ length: 800 }, (_, n) => `former n${n} ${'0'.repeat(64)}`);
  assert.equal(await tell(5, ...many), 'stored');
  const { ino } = statSync(kept('members'));
  assert.equal(await tell(4, 'server b *'), 'outdated', 'an older list was stored');
  await assert.rejects(
    tellMembers(options, listOf(6, 'server b *')),
    /lacks the server that has sent/,
  );
  await assert.rejects(tell(6, 'server b 12'), /not a valid member list/);
  await assert.rejects(tell(2 ** 53), /not a valid member list/);
  assert.equal(await tell(5, ...many), 'stored');
  assert.equal(statSync(kept('members')).ino, ino);
});

test('a damaged list admits nobody, until it is deleted', async (t) => {
  const { world, b, kept, heardBy } = await setUp(t);
  const open = world.open(0);
  assert.equal(await heard(open), 'record');
  const good = listOf(1, 'server b *');
  for (const text of ['', good.trim(), good.replace('1', '2'), good + '\n'.repeat(65_536), null]) {
    if (text === null) mkdirSync(kept('members'));
    else writeFileSync(kept('members'), text);
    assert.match(await heardBy(b), /its member list is damaged/, 'a damaged list admits');
    assert.equal(await heard(open), 'record');
    rmSync(kept('members'), { recursive: true });
  }
  assert.equal(await heardBy(b), 'record');
});

test('a witness renews its key in steps that survive crashes', async (t) => {
  const { world, options, kept, certifyNext } = await setUp(t);
  const prepared = await prepareWitnessKey(options);
  await world.crash();
  const foreign = await certifyNext('w1', await makeAuthority('other'));
  const other = await writeKeyFiles(
    join(world.folder, 'w'),
    await sharedAuthority(),
    'w1',
    'witness',
  );
  for (const wrong of ['', foreign, await certifyNext('w2'), readFileSync(other.cert, 'utf8')])
    await assert.rejects(installWitnessCert(options, wrong), /cannot renew its key: .*certificate/);
  assert.deepEqual(await prepareWitnessKey(options), prepared);
  const cert = await certifyNext();
  await installWitnessCert(options, cert);
  await installWitnessCert(options, cert);
  const second = await prepareWitnessKey(options);
  assert.equal(second.key, keyFingerprint(createPublicKey(prepared.next)));
  // This is what a crash between the two renames leaves.
  writeFileSync(kept('witness.crt'), await certifyNext());
  await world.crash();
  assert.equal(
    (await prepareWitnessKey(options)).key,
    keyFingerprint(createPublicKey(second.next)),
  );
});

test('no question fails while both sides renew their keys', async (t) => {
  const { world, authority, a, options, tell, certifyNext } = await setUp(t);
  const register = world.open(0);
  let record = first;
  await register.swap('db', null, record);
  /** One swap is under way at the change, and another one follows it at once. */
  const swapAround = async (change: () => unknown) => {
    const before = register.swap('db', record, next(record));
    await change();
    const after = register.swap('db', next(record), next(next(record)));
    record = next(next(record));
    const outcomes = [(await before).outcome, (await after).outcome];
    assert.deepEqual(outcomes, ['won', 'won'], 'a question has failed');
  };
  const renewed = await writeKeyFiles(join(world.folder, 'next'), authority, 'a', 'node');
  await tell(1, `server a ${keyOf(renewed)}`);
  await swapAround(() => copyFileSync(renewed.cert, a.cert));
  await swapAround(() => copyFileSync(renewed.key, a.key));
  await swapAround(() => tell(2));
  await prepareWitnessKey(options);
  const cert = await certifyNext();
  await swapAround(() => installWitnessCert(options, cert));
  await swapAround(() => writeList(a, `witness w1 ${certifiedKey(cert)}`));
});

test('a server stops asking a witness that was replaced', async (t) => {
  const { world, a, b, tell } = await setUp(t);
  const register = world.open(0);
  assert.equal(await heard(register), 'record');
  writeList(a, `witness w1 ${keyOf(b)}`);
  assert.match(await heard(register), /its key is not the one/, 'it was asked');
  await assert.rejects(tell(1), /its key is not the one/);
});

test('an order to a silent or absent witness fails with the reason', async (t) => {
  const { world, options } = await setUp(t);
  await world.hang();
  await assert.rejects(prepareWitnessKey({ ...options, timeLimitMs: 100 }), /w1 .* within 100 ms/);
  await world.down();
  await assert.rejects(prepareWitnessKey(options), /ECONNREFUSED/);
});

test('a crowd of strangers displaces only itself', async (t) => {
  const { world, a, heardBy } = await setUp(t);
  assert.equal(await firstToGo(t, world.port, 300), 'the crowd');
  assert.equal(await heardBy(a), 'record');
});
