/** Tests that the tests of `holdfast backup restore` fail if one of its safety rules is broken. */
import { describe, test } from 'node:test';
import { skip } from '../../support/lab/support.ts';
import { assertFound, inPrograms, type PlantedBug } from '../../support/planted.ts';

const steps = 'dist/src/backup/restore.js';
const gate = 'dist/src/agent/mirror/restore-gate.js';
const unit = 'unit/backup/restore';
const lab = 'long/lab/backup-restore';

const bugs: readonly PlantedBug[] = [
  {
    name: 'the note says from the beginning that all is well',
    edit: [steps, 'isComplete: false', 'isComplete: true'],
    test: [unit, 'wherever a restore ends'],
    seen: /half-restored/,
  },
  {
    name: 'a note that returns repeats the restore',
    edit: [steps, 'isComplete: true', 'isComplete: false'],
    test: [unit, 'whose removal was lost'],
    seen: /a later write is lost/,
  },
  {
    name: 'the present is not saved',
    edit: [steps, 'if (!save)', 'if (true)'],
    test: [unit, 'the present cannot be saved'],
    seen: /the present is lost/,
  },
  {
    name: 'restic follows the links of the application',
    edit: ['dist/src/backup/restore-repository.js', ',nosymfollow', ''],
    test: ['system/backup/restore', 'a link that appears meanwhile'],
    seen: /the link was followed/,
  },
  {
    name: 'the application starts after a restore has failed',
    edit: [gate, 'isPartial ? refusalOf(error) : null', 'null'],
    test: [unit, 'a failure in the middle'],
    seen: /half-restored/,
  },
  {
    name: 'the saved present is not read back',
    edit: ['dist/src/backup/restore-repository.js', 'await copyToNowhere(', 'void ('],
    test: ['system/backup/restore', 'in a damaged repository'],
    seen: /the present is lost/,
  },
  {
    name: 'restic follows the links of the application',
    edit: ['dist/src/backup/restore-repository.js', ',nosymfollow', ''],
    test: ['system/backup/restore', 'a link that appears meanwhile'],
    seen: /the link was followed/,
  },
  {
    name: 'a takeover does not look for the note',
    edit: inPrograms(
      'this.#startGate?.pass(',
      '(arguments[0].action === "failover" ? null : this.#startGate)?.pass(',
    ),
    test: [lab, 'the standby finishes it'],
    seen: /half-restored/,
  },
  {
    name: 'the restored files are not synced',
    edit: [steps, 'flush', 'syncNote'],
    test: [unit, 'could not be synced'],
    seen: /half-restored/,
  },
];

describe('planted bugs of a restore', { skip }, () => {
  for (const bug of bugs) test(bug.name, { timeout: 300_000 }, (t) => assertFound(t, bug));
});
