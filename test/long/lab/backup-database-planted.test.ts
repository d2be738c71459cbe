/** Shows that the database in backup-database.test.ts is too busy for a mere copy of its files. */
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { skip as noLab } from '../../support/lab/support.ts';
import { assertFound, inPrograms } from '../../support/planted.ts';

const missing = ['/usr/lib/postgresql', '/usr/bin/restic'].find((path) => !existsSync(path));
const skip = missing === undefined ? noLab : `needs ${missing}`;
const name = 'restic reads the live directories instead of a view';

test(name, { skip, timeout: 900_000 }, (t) =>
  assertFound(t, {
    name,
    edit: inPrograms('{ view, isBackground: true }', '{ isBackground: true }'),
    test: ['long/lab/backup-database', '20 in a row'],
    // pg_amcheck or the start fails, the audit does, or a file vanishes before restic reads it.
    seen: /holdfast backup start db|must balance|HF-BACKUP-207/,
  }),
);
