/** Tests that the tests of rehearsals fail if one of their safety rules is broken. */
import { existsSync } from 'node:fs';
import { describe, test } from 'node:test';
import { packageRoot } from '../../../src/system/version.ts';
import { skip as noLab } from '../../support/lab/support.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';
import { assertFound, inPrograms, type PlantedBug } from '../../support/planted.ts';

const agent = 'dist/programs/agent-main.js';
const lab = 'long/lab/rehearsal';

const leaks = (what: string, name: string, seen: RegExp): PlantedBug => ({
  name: `the sandbox has the server's ${what}`,
  preload: 'test/fixtures/disk/leaky-sandbox.cc',
  // The sandbox inherits no environment.
  edit: inPrograms(
    ', LANG, HOLDFAST_ROOT }',
    `, LEAK: "${what}", LD_PRELOAD: "${packageRoot}/planted.so" }`,
  ),
  test: [lab, name],
  seen,
});

const bugs: readonly PlantedBug[] = [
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
    edit: inPrograms('dir: options.dirs,\n    state: [options.state],', ''),
    test: [lab, 'uses a scratch folder'],
    seen: /Missing expected rejection/,
  },
];

const units = 'long/lab/rehearsal-units';
const inside = 'dist/programs/rehearsal.js';

const unitBugs: readonly PlantedBug[] = [
  {
    ...leaks('network', '', /it reaches: primary/),
    name: 'units reach the network',
    test: [units, 'has no way out'],
  },
  {
    ...leaks('files', '', /holdfast.mark/),
    name: 'units reach real files',
    test: [units, 'has no way out'],
  },
  {
    name: 'timers run',
    edit: [inside, '["timer", ...around.skipped]', 'around.skipped'],
    test: [units, 'has no way out'],
    seen: /it reaches: timer/,
  },
  {
    name: 'the whole server boots',
    edit: [inside, '  emptyBoot();', ''],
    test: [units, 'has no way out'],
    seen: /it reaches: boot/,
  },
  {
    name: "the standby's own database may answer",
    edit: [inside, 'this.#helpers.add(unit);', ''],
    test: [units, 'runs a hardened unit'],
    seen: /whose data in/,
  },
  {
    name: 'an answer suffices',
    edit: [inside, 'await units?.judge()', 'null'],
    test: [units, 'fails beside the data'],
    seen: /"kind":"rehearsal".*"outcome":"passed"/,
  },
  {
    name: 'a live drill ignores the data',
    edit: [agent, ' ?? this.#unproven', ''],
    test: [units, 'fails beside the data'],
    seen: /"kind":"live".*"outcome":"passed"/,
  },
  {
    name: 'a standby needs no proof',
    edit: [agent, '.flatMap(proofRisks)', '.slice(0, 0)'],
    test: [units, 'cannot be confined'],
    seen: /near is protected/,
  },
  {
    name: 'a sandbox outlasts a takeover',
    edit: [agent, 'cause = "takeover";', 'return;'],
    test: [units, 'ends at a takeover'],
    seen: /holdfast-rehearsal-/,
  },
];

describe('planted bugs of rehearsals with systemd', {
  skip: lacksForSystemd('busybox-static'),
}, () => {
  for (const bug of unitBugs) test(bug.name, { timeout: 300_000 }, (t) => assertFound(t, bug));
});

const skip = existsSync('/usr/bin/redis-server') ? noLab : 'needs redis-server';

describe('planted bugs of rehearsals', { skip }, () => {
  for (const bug of bugs) test(bug.name, { timeout: 300_000 }, (t) => assertFound(t, bug));
});
