import assert from 'node:assert/strict';
import { test } from 'node:test';
import { orderToFollow, restoringServer } from '../../../src/operations/backup/restore-roles.ts';
import type { ModuleStatus } from '../../../src/contract/agent.ts';

function server(node: string, phase: string, epoch = 1, inSync = ['s1', 's2']) {
  const role = phase.startsWith('prim') ? 'primary' : 'none';
  const shown = phase === 'stopped' ? { state: 'STOP', readiness: 'NotReady' } : {};
  const pair = { role, phase, record: { incarnation: 1, epoch, inSync } };
  return { node, status: { ...shown, pair } as unknown as ModuleStatus };
}

test('a primary restores, unless it is just losing its role', () => {
  const own = server('s1', 'second');
  assert.equal(restoringServer(own, [server('s2', 'prim')]), 's2');
  assert.equal(restoringServer(own, [server('s2', 'primResting')]), 's2');
  assert.equal(restoringServer(own, [server('s2', 'primStopping')]), 's1');
});

test('without a primary, a server with the latest data restores', () => {
  const own = server('s1', 'stopped');
  assert.equal(restoringServer(own, [server('s2', 'stopped', 2, ['s2'])]), 's2');
  assert.equal(restoringServer(own, [server('s2', 'stopped')]), 's1');
});

test('a standby that was stopped on purpose stays stopped', () => {
  const { status } = server('s2', 'stopped');
  assert.equal(orderToFollow(status, true), null);
  assert.equal(orderToFollow({ ...status, evacuated: true }, false), null);
  assert.equal(orderToFollow(status, false), 'start');
  assert.equal(orderToFollow({ ...status, pair: null }, false), 'second');
});
