import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  chooseNumber,
  type ModuleNumbers,
  portsDiffer,
} from '../../../../src/agent/state/module-numbers.ts';

const of = (numbers: Record<string, number>): ModuleNumbers =>
  Object.fromEntries(
    Object.entries(numbers).map(([name, number]) => [name, { number, port: 5596 + 4 * number }]),
  );

test('a new module takes the number that it has elsewhere, or one that no server uses', () => {
  const other = of({ db: 1, shop: 2 });
  assert.equal(chooseNumber('shop', {}, [other]), 2);
  assert.equal(chooseNumber('db', of({ shop: 2 }), [other]), 1);
  assert.equal(chooseNumber('mail', {}, [other]), 3);
  assert.equal(chooseNumber('db', of({ mail: 1 }), [other]), 3);
  assert.equal(chooseNumber('db', of({ mail: 1 }), []), 2);
});

test('ports differ only if both servers have named one', () => {
  assert.equal(portsDiffer('db', of({ db: 1 }), of({ db: 2 }), 's2')?.code, 'HF-MIRROR-014');
  for (const there of [of({ db: 1 }), {}, { db: { number: 2, port: null } }, undefined]) {
    assert.equal(portsDiffer('db', of({ db: 1 }), there, 's2'), null);
  }
});
