/** Tests that the tests of `protect` fail if one of its safety rules is broken. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { packageRoot } from '../../../src/system/version.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';
import { assertFound, type PlantedBug } from '../../support/planted.ts';

const programs = readdirSync(join(packageRoot, 'dist/programs'));
const protector = `dist/programs/${programs.find((name) => /^protector-.*\.js$/.test(name))}`;
const localServer =
  programs
    .map((name) => `dist/programs/${name}`)
    .find(
      (file) =>
        file.endsWith('.js') &&
        readFileSync(join(packageRoot, file)).includes('// dist/src/protect/local-server.js'),
    ) ?? '';

const bugs: readonly PlantedBug[] = [
  {
    name: 'an alias is lost',
    edit: [
      localServer,
      'await addLinks(keptLinks);',
      "await addLinks(keptLinks.filter((one) => one.path.includes('.wants/')));",
    ],
    test: ['long/lab/protect', 'keeps its worker and an alias'],
    seen: /is-active oven/,
  },
  {
    name: "the other server's data wins",
    edit: [
      protector,
      'const { app, lans } = design;',
      'const { app, lans } = design; servers.reverse();',
    ],
    test: ['long/lab/protect', 'data wins'],
    seen: /the data of s1 must be served/,
  },
  {
    name: 'the service stays stopped after a failure',
    edit: [localServer, 'await systemctl("start", active)', ''],
    test: ['long/lab/protect', 'a failed start is undone'],
    seen: /picky must run as before/,
  },
  {
    name: 'inspections do not repeat the checks of a preset',
    edit: [
      'modules/mirror/bin/prerequisites',
      '"$HOLDFAST_ACTION" != inspect ] || [ !',
      '1 ] || [ !',
    ],
    test: ['long/lab/spoiled-presets', 'a new share'],
    seen: /did not match the regular expression .data in/,
  },
  {
    name: 'unprotect keeps the older data',
    edit: ['dist/src/protect/ending.js', 'b.epoch - a.epoch', 'a.epoch - b.epoch'],
    test: ['unit/protect/protect', 'the server with the newest data'],
    seen: /a,quarantined/,
  },
];

describe('planted bugs of protect', { skip: lacksForSystemd() }, () => {
  for (const bug of bugs) test(bug.name, (t) => assertFound(t, bug));
});
