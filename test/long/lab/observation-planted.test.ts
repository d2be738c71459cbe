/** Tests that the tests of observation fail if one of its rules is broken. */
import { describe, test } from 'node:test';
import { assertFound, type PlantedBug } from '../../support/planted.ts';
import { lacksForLab } from '../../support/privileges.ts';

const program = 'native/observer/observer.bpf.c';
const usage = 'dist/src/machine/observation/usage.js';

const bugs: readonly PlantedBug[] = [
  {
    name: 'the processes of a rehearsal count',
    edit: [program, 'if (suffix !=', 'if (!unit && suffix !='],
    rebuilds: 'observer.bpf.o',
    test: ['system/native/observer', 'no rehearsal'],
    seen: /rehearsed/,
  },
  {
    name: 'lost events are not counted',
    edit: [program, '&state.lost, 1', '&state.lost, 0'],
    rebuilds: 'observer.bpf.o',
    test: ['system/native/observer', 'admits the loss'],
    seen: /the loss is hidden/,
  },
  {
    name: "a server's identity is kept equal",
    edit: ['dist/src/machine/observation/rules.js', 'identity.test(path)', 'false'],
    test: ['system/agent/usage', 'identity is never kept equal'],
    seen: /\/etc\/shadow/,
  },
  {
    name: 'the links to a certificate are forgotten',
    edit: [usage, 'links.push(next)', ''],
    test: ['system/agent/usage', 'a renewed certificate'],
    seen: /live\/cert/,
  },
  {
    name: 'a write counts only while its file exists',
    edit: [usage, 'existsSync(folder)', 'existsSync(path)'],
    test: ['system/agent/usage', 'what is written is data'],
    seen: /queue/,
  },
  {
    name: 'an edited file of a package counts as shipped',
    edit: [usage, 'dpkg.isChanged(path, owner)', 'false'],
    test: ['system/agent/usage', 'only if it has been changed'],
    seen: /edited/,
  },
  {
    name: 'servers that have compared different lists count as equal',
    edit: ['dist/src/core/protection/verdict.js', '...(haveOneScope(servers)', '...(true'],
    test: ['unit/agent/observation', 'different lists'],
    seen: /HF-RISK-106/,
  },
  {
    name: 'a takeover waits for the observer',
    edit: [
      'dist/src/agent/observation/service.js',
      'this.#recorder.noteStart(',
      'await this.#recorder.update(',
    ],
    test: ['unit/agent/observation', 'does not wait'],
    seen: /it waits/,
  },
];

describe('planted bugs of observation', { skip: lacksForLab() }, () => {
  for (const bug of bugs) test(bug.name, { timeout: 120_000 }, (t) => assertFound(t, bug));
});
