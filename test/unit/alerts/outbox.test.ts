/** How messages wait for their receivers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { Envelope } from '../../../src/alerts/forms.ts';
import { DeliveryError, type Message } from '../../../src/alerts/message.ts';
import { Outbox, type OutboxPorts } from '../../../src/alerts/outbox.ts';

const envelope = (id: string, ...to: string[]): Envelope => ({
  ...{ message: { id } as Message, to, covers: [], origin: 'own' },
});

function open(change: Partial<OutboxPorts>): Outbox {
  const outbox = new Outbox({
    ...{ deliver: async () => 'ok', batchOf: () => 1, stored: async () => null },
    ...{
      isRelayed: () => false,
      onAttempt: () => null,
      onLost: () => null,
      onProgress: () => null,
    },
    ...{ pausesMs: [1], collectMs: 1, ...change },
  });
  outbox.setChannels(['a', 'b']);
  return outbox;
}

async function until(isSo: () => boolean): Promise<void> {
  while (!isSo()) await delay(2);
}

test('a channel that fails keeps its cursor and its order, and holds up no other', async () => {
  const arrived: string[] = [];
  let isDown = true;
  const outbox = open({
    deliver: async (channel, [message]) => {
      if (channel === 'a' && isDown) throw new DeliveryError('500');
      return String(arrived.push(`${channel}${message?.id}`));
    },
  });
  for (const seq of [5, 7, 9]) outbox.add(seq, envelope(String(seq), 'a', 'b'));
  outbox.pump();
  await until(() => outbox.state('a').failures > 3 && outbox.state('b').waiting === 0);
  assert.deepEqual(Object.fromEntries(outbox.cursors(12)), { a: 4, b: 12 });
  assert.deepEqual(
    outbox.waiting(2).map(({ to }) => to),
    [['a'], ['a']],
  );
  isDown = false;
  await until(() => outbox.state('a').waiting === 0);
  assert.deepEqual(arrived, ['b5', 'b7', 'b9', 'a5', 'a7', 'a9']);
});

test('nothing leaves before the journal has it, and the cursor moves only after the answer', async () => {
  const gates: (() => void)[] = [];
  const gate = () => new Promise<string>((resolve) => gates.push(() => resolve('ok')));
  let sent = 0;
  const outbox = open({ stored: gate, deliver: () => (sent++, gate()) });
  outbox.add(3, envelope('m', 'a'));
  outbox.pump();
  await delay(5);
  assert.equal(sent, 0);
  gates.shift()?.();
  await until(() => sent === 1);
  assert.deepEqual(outbox.cursors(3)[0], ['a', 2]);
  gates.shift()?.();
  await until(() => outbox.state('a').waiting === 0);
  assert.deepEqual(outbox.cursors(3)[0], ['a', 3]);
});

test('a receiver that asks for a pause gets it, until somebody changes something', async () => {
  let tries = 0;
  const outbox = open({
    deliver: async () => {
      if (++tries === 1) throw new DeliveryError('429', { retryAfterMs: 600_000 });
      return 'ok';
    },
  });
  outbox.add(1, envelope('m', 'a'));
  outbox.pump();
  await delay(30);
  outbox.pump();
  assert.equal(tries, 1);
  outbox.pump(true);
  await until(() => tries === 2);
});

test('of several messages that are refused together, only the one at fault is given up', async () => {
  const arrived: string[] = [];
  const outbox = open({
    batchOf: () => 10,
    deliver: async (_channel, messages) => {
      const ids = messages.map(({ id }) => id);
      if (ids.includes('bad')) throw new DeliveryError('400', { isFinal: true });
      return String(arrived.push(ids.join('+')));
    },
  });
  for (const [at, id] of ['1', 'bad', '3'].entries()) outbox.add(at + 1, envelope(id, 'a'));
  outbox.pump();
  await until(() => outbox.state('a').waiting === 0);
  assert.deepEqual(arrived, ['1', '3']);
});

test('when too many wait, the oldest are dropped and counted', () => {
  const lost: number[] = [];
  const outbox = open({ waitingMax: 10, onLost: (_channel, count) => lost.push(count) });
  for (let seq = 1; seq <= 12; seq++) outbox.add(seq, envelope(String(seq), 'a'));
  assert.deepEqual([lost, outbox.state('a').waiting, outbox.cursors(12)[0]], [[5], 7, ['a', 5]]);
});

test('a channel whose messages another server has delivered does not count as failing', async () => {
  let isRelayed = false;
  const outbox = open({
    deliver: () => Promise.reject(new DeliveryError('refused')),
    isRelayed: () => isRelayed,
  });
  outbox.add(1, envelope('m', 'a'));
  outbox.pump();
  await until(() => outbox.state('a').failures > 3);
  isRelayed = true;
  await until(() => outbox.state('a').failures === 0);
  assert.deepEqual(outbox.state('a'), { waiting: 0, failures: 0, error: null });
});

test('whoever has repeated a relayed begin also repeats its end', async () => {
  const arrived: string[] = [];
  const outbox = open({
    deliver: async (_channel, [message]) => String(arrived.push(message?.id ?? '')),
    isRelayed: () => arrived.length > 0,
  });
  outbox.add(1, envelope('begin', 'a'));
  outbox.add(2, envelope('end', 'a'));
  outbox.pump();
  await until(() => outbox.state('a').waiting === 0);
  assert.deepEqual(arrived, ['begin', 'end']);
});
