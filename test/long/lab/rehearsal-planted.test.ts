/** Tests that the tests of rehearsals fail if one of their safety rules is broken. */
import { existsSync } from 'node:fs';
import { describe, test } from 'node:test';
import { packageRoot } from '../../../src/system/version.ts';
import { skip as noLab } from '../../support/lab/support.ts';
import { assertFound, type PlantedBug } from '../../support/planted.ts';

const agent = 'dist/programs/agent-main.js';
const lab = 'long/lab/rehearsal';

const outlasts = (reason: string, name: string): PlantedBug => ({
  name: `a pause ignores the reason "${reason}"`,
  engine: `pause_outlasts_${reason}`,
  test: ['long/replica/pause', name],
  seen: /the user of the pause is killed/,
});

const leaks = (what: string, name: string, seen: RegExp): PlantedBug => ({
  name: `the sandbox has the server's ${what}`,
  preload: 'test/fixtures/disk/leaky-sandbox.cc',
  // The sandbox inherits no environment.
  edit: [
    agent,
    ', LANG, HOLDFAST_ROOT }',
    `, LEAK: "${what}", LD_PRELOAD: "${packageRoot}/planted.so" }`,
  ],
  test: [lab, name],
  seen,
});

const bugs: readonly PlantedBug[] = [
  outlasts('takeover', 'ends at a takeover'),
  outlasts('journal', 'ends before the journal is full'),
  outlasts('resync', 'ends at a resync'),
  outlasts('exit', 'ends with its owner'),
  leaks('network', 'reaches nothing outside', /it reaches the primary/),
  leaks('files', 'changes no file', /var\/mark/),
  {
    name: 'a monitor counts the processes of a rehearsal',
    edit: ['dist/src/checkers/processes.js', 'root.startsWith(rehearsalRoot)', 'false'],
    test: [lab, 'is not taken for the application'],
    seen: /name: 'redis-server'/,
  },
  {
    name: 'the sandbox does not know the disk of the copy',
    edit: [agent, 'dir: options.dirs,\n    state: [options.state],', ''],
    test: [lab, 'uses a scratch folder'],
    seen: /Missing expected rejection/,
  },
];

const skip = existsSync('/usr/bin/redis-server') ? noLab : 'needs redis-server';

describe('planted bugs of rehearsals', { skip }, () => {
  for (const bug of bugs) test(bug.name, { timeout: 300_000 }, (t) => assertFound(t, bug));
});
