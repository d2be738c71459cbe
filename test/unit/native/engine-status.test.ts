/** Tests how the status of a replication engine is read. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  distantFields,
  engineFields,
  engineKey,
  engineStatus,
} from '../../../src/native/engine-status.ts';
import { sources } from '../../support/house/source.ts';

test('the engine writes every key that is read', () => {
  const code = sources(['native/replica'], ['.cc', '.h'])
    .map(({ text }) => text)
    .join('');
  const unwritten = (fields: object, call: string): string[] =>
    Object.keys(fields).filter((field) => !code.includes(`${call}"${engineKey(field)}",`));
  assert.deepEqual(unwritten(engineFields, '.add('), []);
  assert.deepEqual(unwritten(distantFields, '.add(name + '), []);
});

test('what the engine does not say is absent, instead of 0 or false', () => {
  assert.deepEqual(engineStatus(), { distant: [] });
  assert.deepEqual(engineStatus({ alone: '0', sync_p50_us: '0', addr_from: '', newer: '1' }), {
    alone: false,
    syncP50Us: 0,
    addrFrom: [],
    distant: [],
  });
});

test('each distant copy has its own values', () => {
  const answer = { distant0_peer: 'lost', distant1_peer: 'connected', distant1_lag_ms: '7' };
  assert.deepEqual(engineStatus(answer), {
    distant: [{ peer: 'lost' }, { peer: 'connected', lagMs: 7 }],
  });
});
