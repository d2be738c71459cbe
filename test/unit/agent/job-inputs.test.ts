/** Tests which programs and settings are found in the text of a job. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inputsOf } from '../../../src/machine/jobs/inputs.ts';

const callsSort = (command: string): boolean =>
  inputsOf([command], []).some((path) => path.endsWith('/sort'));

test('a program is found wherever a shell would run it', () => {
  const commands = [
    'LANG=C sort',
    '/bin/sort -u',
    'flock -n /run/x sort',
    '/usr/bin/nice -n 19 sort',
    'if ! sort; then :; fi',
    'a >/dev/null; sort',
    'a 2>&1|sort',
    'x=$(sort)',
    '#!/usr/bin/env sort',
  ];
  assert.deepEqual(commands.filter(callsSort), commands);
});

test('arguments, comments and outputs are no inputs', () => {
  assert.deepEqual(['echo sort', '# a; sort', 'a >>/usr/bin/sort'].filter(callsSort), []);
});
