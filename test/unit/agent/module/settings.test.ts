/** Tests how the configuration of a farm or light module becomes the settings of its life cycle. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ModuleConfig } from '../../../../src/config/model.ts';
import { settingsOf } from '../../../../src/agent/module/settings.ts';

test('start_timeout limits the start in a light module, but not in a farm', () => {
  const startMs = (mode: string): number =>
    settingsOf({ service: { mode }, ready: { startTimeoutMs: 5000 } } as ModuleConfig).startMs;
  assert.deepEqual([startMs('light'), startMs('farm')], [5000, 0]);
});
