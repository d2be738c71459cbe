import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { MirrorRecord } from '../../../../src/agent/mirror/state.ts';

test('an epoch that could not be stored does not count as durable at the next attempt', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-epoch-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const open = () => MirrorRecord.open(folder, () => undefined);
  const record = await open();
  const obstacle = join(folder, 'mirror.json.new');
  mkdirSync(obstacle);
  await assert.rejects(record.raise(5), { code: 'HF-AGENT-100' });
  await assert.rejects(record.raise(5), { code: 'HF-AGENT-100' });
  rmSync(obstacle, { recursive: true });
  assert.equal(await record.raise(4), 5);
  assert.equal((await open()).epoch, 5);
});
