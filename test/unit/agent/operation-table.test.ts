import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inOrderOf } from '../../../src/agent/journal/order-context.ts';
import { checkIdle, OperationTable } from '../../../src/agent/operation-table.ts';
import { busyWith, neededBy } from '../../../src/agent/upgrade/replacement-readiness.ts';
import { nodeText } from '../../../src/cli/status-text.ts';
import type { OperationKind } from '../../../src/contract/running-operations.ts';
import { paths } from '../../../src/system/paths.ts';
import { moduleStatus, nodeStatus } from '../../support/cli/fake.ts';

const of = (kind: OperationKind, module = 'db') => ({ kind, modules: [module] });
const busy = { code: 'HF-DRILL-050' };

function tableWith(kind: OperationKind): OperationTable {
  const table = new OperationTable('n1');
  table.begin(of(kind));
  return table;
}

test('a move excludes other moves and set-ups of its module, whichever comes first', () => {
  const pairs = [
    ['restore', 'liveDrill'],
    ['restore', 'evacuation'],
    ['protect', 'evacuation'],
    ['protect', 'upgrade'],
    ['sync', 'liveDrill'],
    ['unprotect', 'restore'],
  ] as const;
  for (const [first, second] of pairs.flatMap(([a, b]) => [[a, b] as const, [b, a] as const])) {
    assert.throws(() => tableWith(first).begin(of(second)), busy, `${second} during ${first}`);
    tableWith(first).begin(of(second, 'web'));
  }
  assert.throws(() => tableWith('sync').begin({ kind: 'upgrade', modules: null }), {
    message: 'a sync is under way for db on n1',
  });
});

test('orders and backups are never refused, and a rehearsal gives way', () => {
  for (const kind of ['order', 'backup'] as const) tableWith('liveDrill').begin(of(kind));
  // `protect` and `sync` end with a rehearsal.
  tableWith('protect').begin(of('rehearsal'));
  assert.throws(() => tableWith('restore').begin(of('rehearsal')), busy);
  const table = tableWith('rehearsal');
  assert.throws(() => table.begin(of('rehearsal')), busy);
  const drill = table.begin(of('liveDrill'));
  assert.equal(table.activityOf('db'), 'liveDrill');
  drill.end();
  assert.equal(table.activityOf('db'), 'rehearsal');
});

test('of two servers that begin at once, at least one is refused, and leaves nothing behind', async () => {
  const [one, other] = [new OperationTable('n1'), new OperationTable('n2')];
  one.others = async () => [{ node: 'n2', modules: [], operations: other.list() }];
  other.others = async () => [{ node: 'n1', modules: [], operations: one.list() }];
  const outcomes = await Promise.allSettled([
    one.run({ kind: 'protect', modules: [] }, (operation) => operation.claim(['db'])),
    other.run({ kind: 'evacuation', modules: null }, (operation) => operation.claim(null)),
  ]);
  assert.ok(outcomes.some(({ status }) => status === 'rejected'));
  assert.deepEqual([one.list(), other.list()], [[], []]);
});

test('older servers are understood, and are told only the activities that they know', () => {
  const older = { node: 'n2', modules: [{ name: 'db', activity: 'liveDrill' as const }] };
  assert.throws(() => checkIdle([older], of('sync')), busy);
  checkIdle([older], of('sync', 'web'));
  assert.equal(tableWith('protect').activityOf('db'), undefined);
});

test('the replacement of the agent waits for a set-up on any of its servers, but not for a backup', () => {
  const status = (kind: OperationKind) => ({
    ...nodeStatus('n1', []),
    operations: tableWith(kind).list(),
  });
  assert.equal(busyWith(paths(), status('protect')), 'the order protect for db is under way');
  assert.equal(busyWith(paths(), status('backup')), null);
  const standby = nodeStatus('n2', [moduleStatus({ name: 'db' })]);
  assert.match(neededBy([status('protect')], standby) ?? '', /under way on n1/);
  assert.equal(neededBy([status('protect')], nodeStatus('n3', [])), null);
});

test('the status shows an operation once, with its progress and who has ordered it', async () => {
  const table = new OperationTable('n1');
  const caller = { person: 'ann', from: '' };
  table.track(of('order'), { caller });
  const { report } = await inOrderOf(caller, () => table.begin(of('protect')));
  report({ step: 'copying to n2', doneBytes: 25, totalBytes: 100 });
  const text = nodeText({ ...nodeStatus('n1', []), operations: table.list() }, Date.now(), false);
  assert.match(
    text,
    /under way:\n {2}the order protect for db, begun by ann .* ago: copying to n2 \(25 %\)\n(\n|$)/,
  );
});
