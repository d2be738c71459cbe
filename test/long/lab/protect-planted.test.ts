/** Tests that the tests of `protect` fail if one of its safety rules is broken. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { packageRoot } from '../../../src/system/version.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';
import { assertFound, inPrograms, type PlantedBug } from '../../support/planted.ts';

const programs = readdirSync(join(packageRoot, 'dist/programs'));
const protector = `dist/programs/${programs.find((name) => /^protector-.*\.js$/.test(name))}`;
const chunkOf = (source: string): string =>
  programs
    .map((name) => `dist/programs/${name}`)
    .find(
      (file) =>
        file.endsWith('.js') &&
        readFileSync(join(packageRoot, file)).includes(`// dist/src/${source}.js`),
    ) ?? '';
const localServer = chunkOf('protect/local-server');

const bugs: readonly PlantedBug[] = [
  {
    name: 'a shutdown stops the application at once',
    edit: inPrograms('this.#shutdownDelay?.impose(', 'void ('),
    test: ['long/lab/orderly-reboot', 'ten reboots'],
    seen: /refused: [1-9]/,
  },
  {
    name: 'an alias is lost',
    edit: [
      localServer,
      'await addLinks(keptLinks);',
      "await addLinks(keptLinks.filter((one) => one.path.includes('.wants/')));",
    ],
    test: ['long/lab/protect', 'keeps its worker and an alias'],
    seen: /is-active stove/,
  },
  {
    name: "the other server's data wins",
    edit: [protector, 'again?.source ?? agent.node', "again?.source ?? 's2'"],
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
  {
    name: 'the secondary runs the jobs too',
    edit: [chunkOf('agent/mirror/automatic/runner'), 'this.#mark.set(', 'this.#mark.set(true || '],
    test: ['long/lab/protect-jobs', 'jobs run on the primary only'],
    seen: /a secondary runs no job/,
  },
  {
    name: "a job's edit on the secondary is overwritten",
    edit: [chunkOf('machine/jobs/cron-jobs'), 'edited.includes(path) && !force', 'false'],
    test: ['long/lab/protect-jobs', 'jobs run on the primary only'],
    seen: /an edit must not be overwritten/,
  },
  {
    name: 'a generated unit stays in the boot',
    edit: [chunkOf('protect/unit-links'), 'return [...masks];', 'return [];'],
    test: ['long/lab/protect-jobs', 'after a power cut'],
    seen: /mill must leave the boot/,
  },
  {
    name: 'unprotect takes the host name away from the data',
    edit: [localServer, '&& isNameFile(', '&& false && isNameFile('],
    test: ['long/lab/protect-jobs', 'after a power cut'],
    seen: /needs the host name s1/,
  },
  {
    name: 'a failed extension stays',
    edit: [chunkOf('protect/extension-steps'), 'async takeBack() {', 'async takeBack() { return;'],
    test: ['long/lab/protect-again', 'gets its first directory'],
    seen: /the change must be undone/,
  },
  {
    name: 'a late extension replaces newer data',
    edit: ['dist/src/protect/extension.js', '=== other.status?.signature', '!== null'],
    test: ['unit/protect/extension', 'never replaces data'],
    seen: /takeBack/,
  },
  {
    name: 'any open UDP socket counts as evidence',
    edit: ['dist/src/core/path/assess.js', '!outcome && hasRightSource', '!outcome'],
    test: ['unit/core/path', 'listens on all addresses'],
    seen: /unobserved/,
  },
];

describe('planted bugs of protect', { skip: lacksForSystemd('cron') }, () => {
  for (const bug of bugs) test(bug.name, (t) => assertFound(t, bug));
});
