/** Tests that the tests of `arrival` fail if a module is protected without evidence. */
import { test } from 'node:test';
import { skip } from '../../support/lab/support.ts';
import { assertFound, type PlantedBug } from '../../support/planted.ts';

const bugs: readonly PlantedBug[] = [
  {
    name: 'the answer of another machine counts',
    edit: ['dist/src/core/path/assess.js', 'hasArrived === false', 'false'],
    test: ['unit/core/path', 'another machine'],
    seen: /partial/,
  },
  {
    name: 'one check of a balancer counts for ever',
    edit: ['dist/src/agent/path/balancer-checks.js', '< validMs', '< Infinity'],
    test: ['unit/agent/path/carriage', 'stay away'],
    seen: /345/,
  },
  {
    name: 'the probes make a database block its proxy',
    edit: ['dist/src/agent/path/carriage.js', ': Infinity', ': 0'],
    test: ['unit/agent/path/carriage', 'greets'],
    seen: /'connection'/,
  },
  {
    name: 'the servers take the address of a proxy',
    edit: ['dist/src/config/arrival-checks.js', ', addrs: []', ''],
    test: ['unit/config/arrival', 'that of a proxy'],
    seen: /held/,
  },
];

for (const bug of bugs) test(bug.name, { skip }, (t) => assertFound(t, bug));
