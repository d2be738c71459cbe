/** Tests that the tests of extracted and started backups fail if a safety rule is broken. */
import { existsSync } from 'node:fs';
import { describe, test } from 'node:test';
import { skip as noLab } from '../../support/lab/support.ts';
import { assertFound, inPrograms, type PlantedBug } from '../../support/planted.ts';

const lab = 'long/lab/backup-start';
const extract = 'system/backup/extract';

const bugs: readonly PlantedBug[] = [
  {
    name: 'a later backup is chosen',
    edit: ['dist/src/backup/moment.js', 'wallMs <= untilMs', 'wallMs <= untilMs + 59999'],
    test: ['unit/backup/moment', 'is never chosen'],
    seen: /Using backup bbbbbbbb/,
  },
  {
    name: 'an incomplete extraction stays',
    edit: ['dist/src/system/safe-path.js', 'await removeTree(folder);', ''],
    test: [extract, 'leaves no file'],
    seen: /holdfast-partial-/,
  },
  {
    name: 'an extraction may fill its disk',
    edit: ['dist/src/backup/scratch.js', 'free - bytes < reserve', 'false'],
    test: [extract, 'fills no disk'],
    seen: /Missing expected rejection/,
  },
  {
    name: 'the application may fill the disk',
    edit: inPrograms('if (free < reserve)', 'if (false)'),
    test: [lab, 'before its disk is full'],
    seen: /No space left on device\\n' \+\s+'exit 0/,
  },
  {
    name: 'the sandbox has the real directories',
    edit: inPrograms('dir: place, folder: join(folder, path)', 'dir: place, folder: path'),
    test: [lab, 'gives a command the old data'],
    seen: /Read-only file system|\bnow\\n/,
  },
  {
    name: 'an inspection takes the sandbox for the application',
    edit: inPrograms('if (isSandboxed(`/proc/${pid}`))', 'if (false)'),
    test: [lab, 'leaves the primary alone'],
    seen: /\/holdfast-rehearsal\/run\/data/,
  },
  {
    name: 'a rehearsal outlasts a takeover',
    edit: inPrograms('if (!this.#isStandby(state.module))', 'if (false)'),
    test: [lab, 'gives way to a takeover'],
    seen: /actual: 'failed'/,
  },
];

const missing = ['/usr/bin/restic', '/usr/lib/postgresql'].find((path) => !existsSync(path));

describe('planted bugs of started backups', { skip: missing ? `needs ${missing}` : noLab }, () => {
  for (const bug of bugs) test(bug.name, { timeout: 300_000 }, (t) => assertFound(t, bug));
});
