/** Tests the rule for other data, and when a proof holds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseCgroup } from '../../../src/core/checks/services.ts';
import { type DataUse, findSubstitute } from '../../../src/core/protection/data-use.ts';
import { isProven, needsRehearsal } from '../../../src/core/protection/proof.ts';

/** Reads words: an open file, one that a `client:` has caused, or the setting `dir=`. */
function useOf(node: string, text: string): DataUse {
  const words = text.match(/\S+/g) ?? [];
  const pathOf = (word: string): string => word.replace(/^\w+[:=]/, '').replace(/^(?!\/)/, '/d/');
  return {
    node,
    identity: [node, ''],
    files: words
      .filter((word) => !word.includes('='))
      .map((word) => ({ path: pathOf(word), isOpen: true, isEarly: !word.includes(':') })),
    settings: words
      .filter((word) => word.includes('='))
      .map((word) => ({ key: 'dir', path: pathOf(word) })),
  };
}

const substituteOf = (there: string, here: string) =>
  findSubstitute(useOf('db1', there), useOf('db2', here), {
    dirs: ['/d'],
    kindOf: (path) => (path.includes('gone') ? null : path.endsWith('data') ? 'folder' : 'file'),
  });

test('an application that starts afresh has a substitute for the data', () => {
  for (const [what, there, here] of [
    ['a folder of the host', 'a b rabbit@db1/q', 'a b rabbit@db2/q'],
    ['a file of the host', 'db1.db', 'db2.db'],
    ['a file of the host that the primary has only read', '', 'db2.db'],
    ['a folder beside the data', 'live/wal/0007', 'new/wal/0001'],
    ['a folder elsewhere', 'main.db', '/var/lib/x/main.db'],
    ['another name', 'shop.db', 'test.db'],
    ['another setting', 'dir=data', 'dir=/var/lib/x'],
  ] as const)
    assert.notEqual(substituteOf(there, here), null, what);
});

test('other differences are no alarm', () => {
  for (const [what, there, here] of [
    ['lazy opening', 'main.db dir=data', 'dir=data'],
    ['a rotated log', 'wal/00000009', 'wal/0000000A'],
    ['a new block', '01HF3K9ZQ8W7XJ5M2N4P6R8T0V/index', '01HG7B2YC4D6EK8M0N1P3Q5S7W/index'],
    ['another database', 'base/16384/1259', 'base/5/1259'],
    ['a file that has been replaced', 'gone.db', 'next.db'],
    [
      'a few files of the host',
      'ibdata1 undo t.ibd db1-bin.index',
      'ibdata1 undo t.ibd db2-bin.index',
    ],
    ['a log of the host', 'db1.log', 'db2.log'],
    ['one name on both servers', 'rabbit@db2/q', 'rabbit@db2/q rabbit@db2/r'],
    ["a client's mailbox", 'sales/index', 'client:support/index'],
    ['one more mailbox', 'sales/index info/index', 'support/index'],
    ['a local file on both', 'main.db /var/x/main.db', '/var/x/main.db'],
    ['a share less', 'dir=data dir=/pub', 'dir=/pub'],
  ] as const)
    assert.equal(substituteOf(there, here), null, what);
});

test('a proof ends with its setup, and is renewed when it is old or untried', () => {
  const setup = { configuration: 'c', packages: 'p' };
  const proof = { kind: 'service', wallMs: 1000, setup, isUntried: false } as const;
  const record = { proof, failed: null, obstacle: null };
  assert.ok(isProven(record, setup) && !needsRehearsal(record, setup, 100, 1099));
  for (const wallMs of [1100, 900]) assert.ok(needsRehearsal(record, setup, 100, wallMs));
  assert.ok(needsRehearsal({ ...record, proof: { ...proof, isUntried: true } }, setup, null, 0));
  for (const changed of [
    { ...setup, packages: 'q' },
    { ...setup, configuration: 'd' },
  ]) {
    assert.ok(!isProven(record, changed) && needsRehearsal(record, changed, null, 1000));
    assert.ok(isProven({ ...record, obstacle: 'containers' }, changed));
  }
  assert.ok(!isProven({ ...record, proof: null, obstacle: 'containers' }, setup));
});

test('a unit of a rehearsal is not taken for the real one', () => {
  const scope = '0::/system.slice/holdfast-rehearsal-1.scope';
  assert.equal(parseCgroup(`${scope}/sandbox/system.slice/shop.service\n`), null);
});
