/** Tests that records name who gave an order, and that nothing else does. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { EventRecord } from '../../../../src/contract/agent.ts';
import { Journal } from '../../../../src/agent/journal/journal.ts';
import { inOrderOf, orderer, unordered } from '../../../../src/agent/journal/order-context.ts';
import { makeRoot } from '../../../support/api/fixture.ts';

const ann = { person: 'ann', from: '192.0.2.7' };

describe('a record', () => {
  const { paths, remove } = makeRoot();
  let journal: Journal;
  before(async () => {
    journal = await Journal.open({
      folder: paths.state,
      node: 'a',
      wallMs: () => 0,
      bootMs: () => 0,
      onTrouble: (message) => assert.equal(message, null),
    });
  });
  after(async () => {
    await journal.close();
    remove();
  });
  const write = (kind: EventRecord['kind'] = 'command'): EventRecord['data'] =>
    journal.append({ kind, text: 'stop', data: { verb: 'stop' } }).data;

  test('names who gave the order that it reports', async () => {
    await inOrderOf(ann, async () => {
      assert.deepEqual(write(), { verb: 'stop', by: 'ann', from: '192.0.2.7' });
      await new Promise((resolve) => setImmediate(resolve));
      assert.deepEqual(write('config'), { verb: 'stop', by: 'ann', from: '192.0.2.7' });
    });
    const there = await inOrderOf({ person: 'bob', from: '' }, () => write());
    assert.deepEqual(there, { verb: 'stop', by: 'bob' });
  });

  test('names nobody if it reports what happened, or what the agent has decided', async () => {
    await inOrderOf(ann, () => {
      for (const kind of ['transition', 'script', 'alert', 'refusal'] as const) {
        assert.deepEqual(write(kind), { verb: 'stop' }, kind);
      }
      assert.deepEqual(
        unordered(() => write()),
        { verb: 'stop' },
      );
    });
    assert.deepEqual(write(), { verb: 'stop' });
  });

  test('names nobody after the end of the order, even if the order has caused it', async () => {
    const later: Promise<EventRecord['data']>[] = [];
    const cause = (): void => {
      later.push(new Promise((resolve) => setTimeout(() => resolve(write()), 1)));
    };
    await inOrderOf(ann, cause);
    const failed = inOrderOf(ann, () => {
      cause();
      throw new Error('no luck');
    });
    await assert.rejects(failed, /no luck/);
    assert.deepEqual(await Promise.all(later), [{ verb: 'stop' }, { verb: 'stop' }]);
    assert.equal(orderer(), null);
  });
});
