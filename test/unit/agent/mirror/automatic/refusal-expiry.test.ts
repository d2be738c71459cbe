import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { Journal } from '../../../../../src/agent/journal/journal.ts';
import { withoutOldRefusals } from '../../../../../src/agent/mirror/automatic/refusal-expiry.ts';
import { reason, type Why } from '../../../../../src/messages/reason.ts';
import { sentenceOf } from '../../../../../src/messages/wording.ts';

test('a refused order is a reason for a minute after its last refusal, and a lasting refusal stays', async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'holdfast-refused-'));
  let nowMs = 0;
  const clocks = { wallMs: () => nowMs, bootMs: () => nowMs };
  const journal = await Journal.open({ folder, node: 'n1', ...clocks, onTrouble: () => {} });
  t.after(() => journal.close().then(() => rm(folder, { recursive: true })));
  const order = reason('orderRefused', {
    verb: 'swap',
    reason: reason('peerUnreachable', { node: 'n2' }),
  });
  const lasting = reason('noFailover');
  const refuse = (why: Why, module = 'db') =>
    journal.append({ kind: 'refusal', module, text: sentenceOf(why) });
  const shownAt = (ms: number): readonly Why[] => {
    nowMs = ms;
    return withoutOldRefusals([order, lasting], 'db', { journal, beat: { nowMs: () => nowMs } });
  };
  refuse(order);
  refuse(lasting);
  assert.deepEqual(shownAt(59_000), [order, lasting]);
  refuse(order, 'other');
  assert.deepEqual(shownAt(61_000), [lasting]);
  refuse(order);
  assert.deepEqual(shownAt(120_000), [order, lasting]);
});
