/** Tests that the tests of an import fail if one of its safety rules is broken. */
import { describe, test } from 'node:test';
import { skip } from '../../support/lab/support.ts';
import { assertFound, type PlantedBug } from '../../support/planted.ts';

const agent = 'dist/programs/agent-main.js';

const bugs: readonly PlantedBug[] = [
  {
    name: 'the trial runs a check that stops keepalived',
    edit: [agent, 'isSafeToRun ?', 'true ?'],
    test: ['long/lab/import-trial', 'no dangerous script is run'],
    seen: /a dangerous script was run/,
  },
  {
    name: 'root runs a check that anybody can change',
    edit: [agent, 'secure "$HOLDFAST_PROGRAM"', 'true'],
    test: ['long/lab/import-trial', 'routes follow the address'],
    seen: /the routes after a killed agent/,
  },
];

describe('planted bugs of an import', { skip, timeout: 280_000 }, () => {
  for (const bug of bugs) test(bug.name, (t) => assertFound(t, bug));
});
