/** Tests that the tests of the backup job fail if one of its safety rules is broken. */
import { describe, test } from 'node:test';
import { skip } from '../../support/lab/support.ts';
import { assertFound, inPrograms, type PlantedBug } from '../../support/planted.ts';

const snapshots = 'dist/src/backup/snapshots.js';
const tests = 'long/backup/restic';

const bugs: readonly PlantedBug[] = [
  {
    name: "the inodes of the other server's backup are trusted",
    edit: [snapshots, 'one.node === node &&', ''],
    test: [tests, 'of the same server'],
    seen: /wrong parent/,
  },
  {
    name: 'restic goes on without a file',
    edit: [snapshots, 'reason !== null', 'false'],
    test: [tests, 'leaves no snapshot'],
    seen: /Missing expected rejection/,
  },
  {
    name: 'a failed attempt is listed',
    edit: [snapshots, '!isFrom(one, repository.rejected)', 'true'],
    test: [tests, 'retention counts'],
    seen: /a failure is listed/,
  },
  {
    name: 'a failed attempt displaces a good backup',
    edit: [snapshots, 'await forgetRejected(repository);', ''],
    test: [tests, 'retention counts'],
    seen: /the wrong ones stay/,
  },
  {
    name: "retention removes others' snapshots",
    edit: [snapshots, ' own, ...rules', ' ...rules'],
    test: [tests, 'retention counts'],
    seen: /the wrong ones stay/,
  },
  {
    name: 'an application is taken for the owner of a lock',
    edit: ['dist/src/backup/restic.js', 'owner !== null', 'false'],
    test: [tests, 'gets no signal'],
    seen: /received SIGHUP/,
  },
  {
    name: 'a repository is made where only one server sees it',
    edit: inPrograms('await this.#checkShared(own, others)', 'null'),
    test: ['long/lab/backup-job', 'only one server has'],
    seen: /HF-BACKUP-213/,
  },
  {
    name: 'a backup expires while it is being restored',
    edit: inPrograms('await this.#isRestoring()', 'false'),
    test: ['long/lab/backup-job', 'a restore is unfinished'],
    seen: /its backup has expired/,
  },
];

describe('planted bugs of the backup job', { skip }, () => {
  for (const bug of bugs) test(bug.name, (t) => assertFound(t, bug));
});
