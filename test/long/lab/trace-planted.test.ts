/** Tests that the tests of `trace` fail if it disturbs a server, or concludes without evidence. */
import { test } from 'node:test';
import { skip } from '../../support/lab/support.ts';
import { assertFound, type PlantedBug } from '../../support/planted.ts';

const bugs: readonly PlantedBug[] = [
  {
    name: 'a trace makes the device promiscuous',
    edit: ['dist/src/native/capture.js', ' | RTLD_GLOBAL', ''],
    test: ['system/native/capture', 'promiscuous'],
    seen: /promiscuity 1/,
  },
  {
    name: 'a lost frame counts as a missing answer',
    edit: ['dist/src/trace/fate.js', 'capture.lost === 0', 'true'],
    test: ['unit/trace/trace', 'lost nothing'],
    seen: /fault 012/,
  },
  {
    name: 'an answer to a probe counts as one to a client',
    edit: ['dist/src/trace/conclusion.js', 'clusterAddrs.includes(flow.peer)', 'false'],
    test: ['unit/trace/trace', 'probe'],
    seen: /answered 010/,
  },
];

for (const bug of bugs) test(bug.name, { skip }, (t) => assertFound(t, bug));
