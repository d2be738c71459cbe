import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { UnitStarts } from '../../../src/agent/app/unit-starts.ts';

test('a start is ruled out only while the runs are watched, and none has appeared', async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'holdfast-runs-'));
  const starts = new UnitStarts(join(root, 'units'));
  t.after(() => {
    starts.close();
    rmSync(root, { recursive: true });
  });
  assert.deepEqual([starts.take(), starts.take()], [true, true]);
  mkdirSync(join(root, 'units'));
  assert.deepEqual([starts.take(), starts.take()], [true, false]);
  symlinkSync('id', join(root, 'units/invocation:db.service'));
  for (let tries = 0; !starts.take(); await delay(10))
    assert.ok(++tries < 1000, 'the start is missed');
});
