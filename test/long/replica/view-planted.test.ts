/** Tests that the tests of views fail if one of their safety rules is broken. */
import { describe, test } from 'node:test';
import { assertFound, type PlantedBug } from '../../support/planted.ts';
import { cannotRun } from '../../support/replica/pair.ts';

const client = 'dist/src/native/view.js';
const bugs: readonly PlantedBug[] = [
  {
    name: 'a view outlasts a resync',
    engine: 'view_outlasts_resync',
    test: ['long/replica/view', 'ends at a resync'],
    seen: /its program is killed/,
  },
  {
    name: 'an early end counts as success',
    edit: [client, 'if (cause === ', 'if ('],
    test: ['long/replica/view', 'ends at a resync'],
    seen: /Missing expected rejection/,
  },
  {
    name: 'a reader outlives its view',
    edit: [client, 'sigkill = 9', 'sigkill = 0'],
    test: ['long/replica/view', 'reader sees an error'],
    seen: /committed/,
  },
];

describe('planted bugs of views', { skip: cannotRun }, () => {
  for (const bug of bugs) test(bug.name, { timeout: 120_000 }, (t) => assertFound(t, bug));
});
