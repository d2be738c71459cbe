/** Tests that the tests of the databases' presets fail if a check of durability is left out. */
import { describe, test } from 'node:test';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';
import { assertFound } from '../../support/planted.ts';

const bugs = [
  ['postgresql', 'pg_judge "$facts" now', 'commits are not synced, although'],
  ['mariadb', 'mariadb_judge "$facts"', 'commits are not written, although'],
  ['mariadb', '$(value_of log_bin "$1")', 'a binary log is not synced'],
  ['redis', 'redis_judge "$facts"', 'writes are not synced, although'],
  ['redis', 'redis_judge "$configuration"', 'without CONFIG REWRITE'],
] as const;

const skip = lacksForSystemd('postgresql', 'mariadb-server', 'redis-server');

describe('planted bugs in the presets of databases', { skip }, () => {
  for (const [preset, check, situation] of bugs) {
    const name = `${preset} lacks ${check}`;
    test(name, { timeout: 300_000 }, (t) =>
      assertFound(t, {
        name,
        edit: [`presets/${preset}/functions.sh`, check, ':'],
        // The situations build on each other, so the whole suite runs.
        test: ['long/lab/database-findings', `(?:^the preset ${preset}|${situation})`],
        seen: /actual: ''/,
      }),
    );
  }
});
