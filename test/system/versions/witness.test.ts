/** Tests the real witness with clients and files of other versions. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect } from 'node:tls';
import { answerSize, decodeAnswer, encodeQuestion } from '../../../src/arbiter/witness-wire.ts';
import { first } from '../../support/arbiter/contract.ts';
import { clusterId, WitnessWorld } from '../../support/arbiter/witness-world.ts';

const versionsAt = 11;

/** Sends a swap that names these versions, and returns the bytes of the answer. */
async function swapIn(world: WitnessWorld, version: number, highest: number): Promise<Buffer> {
  const { cert, key, caCert } = world.filesOf(0);
  const socket = connect({
    host: '127.0.0.1',
    port: world.port,
    servername: clusterId,
    cert: readFileSync(cert),
    key: readFileSync(key),
    ca: readFileSync(caCert),
    checkServerIdentity: () => undefined,
  });
  const question = encodeQuestion(1, { kind: 'swap', module: 'db', from: null, to: first });
  question.set([version, highest], versionsAt);
  socket.write(question);
  let answer = Buffer.alloc(0);
  for await (const chunk of socket) {
    answer = Buffer.concat([answer, chunk as Buffer]);
    if (answer.length >= answerSize) break;
  }
  return answer;
}

test('a witness answers in its own version, and carries out nothing in another one', async (t) => {
  const world = await WitnessWorld.make(t);
  assert.deepEqual(decodeAnswer(await swapIn(world, 8, 9)).answer, {
    outcome: 'unreachable',
    why: 'the witness is too old for this server: update the witness',
  });
  assert.deepEqual(await world.open(0).read('db'), { outcome: 'record', record: null });
  const answer = await swapIn(world, 1, 9);
  assert.deepEqual([...answer.subarray(versionsAt, versionsAt + 2)], [1, 2]);
  assert.deepEqual(decodeAnswer(answer).answer, { outcome: 'won' });

  answer.set([1, 9], versionsAt);
  assert.deepEqual(decodeAnswer(answer).answer, { outcome: 'won' });
  answer.set([8, 9], versionsAt);
  assert.throws(() => decodeAnswer(answer), /the witness is too new .* versions 8 to 9/);
});

test('a record that a newer witness wrote is neither read nor replaced', async (t) => {
  const world = await WitnessWorld.make(t);
  await world.open(0).swap('db', null, first);
  await world.down();
  const file = join(world.state, clusterId, 'records/db');
  const newer = Buffer.concat([Buffer.from('HFWTNIT2'), readFileSync(file)]);
  writeFileSync(file, newer);
  await world.up();
  const client = world.open(0);
  for (const answer of [await client.read('db'), await client.swap('db', null, first)]) {
    assert.ok(answer.outcome === 'unreachable');
    assert.match(answer.why, /a newer version .* install that version again/);
  }
  assert.deepEqual(readFileSync(file), newer);
});
