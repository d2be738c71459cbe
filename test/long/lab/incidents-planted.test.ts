/** Tests that the tests of incidents fail if the folding hides something from people. */
import { test } from 'node:test';
import { assertFound, type PlantedBug } from '../../support/planted.ts';
import { lacksForLab } from '../../support/privileges.ts';

const composer = 'dist/src/alerts/compose.js';
const of = (name: string) => ['unit/alerts/compose', name] as const;

const bugs: readonly PlantedBug[] = [
  {
    name: 'a consequence stays folded after its cause has ended',
    edit: [composer, ': this.#release(one, one.sent)', ': null'],
    test: of('outlasts its cause'),
    seen: /begin cluster\/module\.db\.arbiter/,
  },
  {
    name: 'a consequence that takes a service down stays folded',
    edit: [composer, 'isDown === true', 'false'],
    test: of('takes a service down'),
    seen: /1 !== 2/,
  },
  {
    name: 'a consequence waits for its cause without a limit',
    edit: [composer, 'waitedMs < patienceMs &&', ''],
    test: of('silenced, held back'),
    seen: /holdDownMs/,
  },
  {
    name: 'the end leaves out what came after the message',
    edit: [composer, 'this.#ledger.addLater(one, late)', 'void 0'],
    test: of('a pulled cable'),
    seen: /Meanwhile/,
  },
  {
    name: 'a fault of another module is folded',
    edit: ['dist/src/alerts/causes.js', 'cause.module === effect.module', 'true'],
    test: of('another module'),
    seen: /begin s0\/module\.db\.link/,
  },
  {
    name: 'an evacuation excuses a lost server for ever',
    edit: ['dist/src/alerts/planned.js', 'wallMs - fact.sinceWallMs < evacuationMs', 'true'],
    test: of('stays away for an hour'),
    seen: /begin s0\/silent/,
  },
];

for (const bug of bugs) test(bug.name, { skip: lacksForLab() }, (t) => assertFound(t, bug));
