/** Tests that the tests of routed addresses fail if clients stay without a route, or move for nothing. */
import { test } from 'node:test';
import { skip } from '../../support/lab/support.ts';
import { assertFound, inPrograms, type PlantedBug } from '../../support/planted.ts';

const fitness = 'dist/src/core/network/route-fitness.js';

const bugs: readonly PlantedBug[] = [
  {
    name: 'a server yields to one that has no session either',
    edit: [fitness, 'hasStandIn(facts.lacks - 1)', 'hasStandIn(facts.lacks)'],
    test: ['unit/core/route-fitness', 'restart of the router'],
    seen: /s1 out/,
  },
  {
    name: 'a session counts as soon as it returns',
    edit: [fitness, '< routeTiming.steadyMs', '< 0'],
    test: ['unit/core/route-fitness', 'restart of the router'],
    seen: /s1 out/,
  },
  {
    name: 'a daemon gets no time to restart',
    edit: [fitness, '? routeTiming.restartMs', '? routeTiming.graceMs'],
    test: ['unit/core/route-fitness', 'restart of the daemon'],
    seen: /s1 out/,
  },
  {
    name: 'any session counts',
    edit: ['dist/src/agent/route/session.js', '/holdfast/i', '/./'],
    test: ['unit/agent/route/survey', 'unrelated'],
    seen: /HF-ROUTE-003/,
  },
  {
    name: 'a farm reads the connections of another module',
    edit: [
      'dist/src/agent/network/device.js',
      'maps.slice(first,',
      'maps.slice(this.#places.get(module).table,',
    ],
    test: ['system/native/device', 'during the count'],
    seen: /deep-equal/,
  },
  {
    name: 'a primary without a session keeps its role',
    edit: inPrograms('onUnrouted?.(yields ||', 'onUnrouted?.(false ||'),
    test: ['long/lab/routes', 'lost its session: bird'],
    seen: /answers of db from s2/,
  },
  {
    name: 'FRR sees the address on the card',
    edit: inPrograms('isRouted: true', 'isRouted: false'),
    test: ['long/lab/routes', 'lost its session: frr'],
    seen: /answers of \w+ from s1/,
  },
];

for (const bug of bugs) test(bug.name, { skip }, (t) => assertFound(t, bug));
