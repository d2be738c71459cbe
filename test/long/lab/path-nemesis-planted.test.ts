/** Tests that the nemesis of the clients' path fails if the verdict does not rest on the probe. */
import { test } from 'node:test';
import { skip } from '../../support/lab/support.ts';
import { assertFound, type PlantedBug } from '../../support/planted.ts';

const bug: PlantedBug = {
  name: 'the verdict ignores the probe',
  edit: [
    'dist/programs/agent-main.js',
    'function pathRisks(',
    'function pathRisks() { return []; }\nfunction ignoredPathRisks(',
  ],
  test: ['long/lab/path-nemesis', 'nothing is protected'],
  seen: /was protected on .* into an outage/,
};

test(bug.name, { skip, timeout: 900_000 }, (t) => assertFound(t, bug));
