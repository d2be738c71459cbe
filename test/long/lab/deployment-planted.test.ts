/** Tests that the tests of deployments fail if one of the rules of an undo is broken. */
import { describe, test } from 'node:test';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';
import { assertFound, inPrograms, type PlantedBug } from '../../support/planted.ts';

const file = 'system/lab/deployment';
const bugs: readonly PlantedBug[] = [
  {
    name: 'a new module stays after a failure',
    edit: inPrograms('remove: before === null', 'remove: false'),
    test: [file, 'a failed start removes'],
    seen: /the module must be gone/,
  },
  {
    name: 'an undo removes a module that was there before',
    edit: inPrograms('remove: before === null', 'remove: true'),
    test: [file, 'was there before'],
    seen: /the former module must stay/,
  },
  {
    name: 'replaced files are not restored',
    edit: inPrograms('change.former !== null', 'false'),
    test: [file, 'was there before'],
    seen: /the former files must be back/,
  },
  {
    name: 'an undo forgets which copy of a mirror is newer',
    edit: inPrograms('async keepInstalled() {', 'async keepInstalled() { return;'),
    test: [file, 'the manual mirror'],
    seen: /the history must stay/,
  },
  {
    name: "an undo removes somebody else's work",
    edit: inPrograms('change.configs.includes(', 'Boolean('),
    test: [file, 'edited meanwhile'],
    seen: /the edited module must stay/,
  },
  {
    name: 'the undo log is not written',
    edit: inPrograms('await this.#ports.save?.(this.#list());', ''),
    test: [file, 'the next agent undoes'],
    seen: /the module must be gone/,
  },
  {
    name: 'a late undo takes a module out of service',
    edit: inPrograms('> absenceMs', '> Infinity'),
    test: [file, 'away for long'],
    seen: /must stay in service/,
  },
  {
    name: 'a failed watch stops its service',
    edit: inPrograms('start: () => leave(true)', 'start: () => leave(false)'),
    test: ['long/lab/watch', 'a failed start leaves'],
    seen: /the service must keep running/,
  },
];

describe('planted bugs of deployments', { skip: lacksForSystemd('nginx') }, () => {
  for (const bug of bugs) test(bug.name, (t) => assertFound(t, bug));
});
