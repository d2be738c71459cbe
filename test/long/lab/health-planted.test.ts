/** Tests that the tests of `protect` fail if it takes no answer for a good one. */
import { test } from 'node:test';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';
import { assertFound, type PlantedBug } from '../../support/planted.ts';

const bugs: readonly PlantedBug[] = [
  {
    name: 'the plan accepts a preset that prints nothing',
    edit: ['dist/src/presets/ask.js', ' && !isSilent', ''],
    test: ['system/presets/folders', 'prints nothing'],
    seen: /did not match the regular expression .printed nothing/,
  },
  {
    name: 'an inspection accepts a preset that prints nothing',
    edit: ['presets/common.sh', 'elif [ -z "$lines" ]', 'elif false'],
    test: ['system/lab/protect-health', "manual's preset"],
    seen: /did not match the regular expression .the preset shop printed nothing/,
  },
  {
    name: 'a gate fails open beside a healthy member',
    edit: ['dist/src/agent/farm/member-health.js', "resolve('well')", "resolve('failing')"],
    test: ['system/checkers/fail-open', 'beside a healthy one'],
    seen: /'alert,up'/,
  },
  {
    name: 'a member answers with a success from before the question',
    edit: ['dist/src/checkers/fail-open.js', "this.#health !== 'well'", 'true'],
    test: ['system/checkers/fail-open', 'closes none: 502'],
    seen: /'closed,up'/,
  },
  {
    name: 'an update overwrites an edited script',
    edit: ['dist/src/agent/templates/preset-update.js', 'await isOriginal(path, own)', 'true'],
    test: ['system/versions/preset-update', 'redis'],
    seen: /'bin\/inspect'/,
  },
];

const skip = lacksForSystemd('nginx', 'busybox-static');
for (const bug of bugs) test(bug.name, { skip }, (t) => assertFound(t, bug));
