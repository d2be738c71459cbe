import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { Journal } from '../../../../../src/agent/history/journal.ts';
import { withoutOldRefusals } from '../../../../../src/agent/mirror/automatic/refusal-expiry.ts';

test('a refused order is a reason for a minute after its last refusal, and a lasting refusal stays', async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'holdfast-refused-'));
  let nowMs = 0;
  const clocks = { wallMs: () => nowMs, bootMs: () => nowMs };
  const journal = await Journal.open({ folder, node: 'n1', ...clocks, onTrouble: () => {} });
  t.after(() => journal.close().then(() => rm(folder, { recursive: true })));
  const order = 'not carrying out swap: n2 cannot be reached';
  const lasting = 'not taking over from n2: this copy is not up to date';
  const refuse = (text: string, module = 'db') => journal.append({ kind: 'refusal', module, text });
  const shownAt = (ms: number): readonly string[] => {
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
