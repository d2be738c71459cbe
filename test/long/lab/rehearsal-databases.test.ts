/** Tests rehearsals of the ready-made PostgreSQL and MariaDB. rehearsal.test.ts uses Redis. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { Pair } from '../../support/lab/pair-support.ts';
import { Pgbench } from '../../support/lab/pgbench.ts';
import {
  assertEqualCopies,
  assertOutcome,
  holdRehearsal,
  nothingLeft,
  patient,
  rehearse,
  sh,
} from '../../support/lab/rehearsal.ts';
import { skip } from '../../support/lab/support.ts';

const needs = (path: string) => ({
  skip: existsSync(path) ? skip : `needs ${path}`,
  timeout: 900_000,
});

/** Rehearses while the secondary lacks a library. */
async function rehearseWithout(pair: Pair, folder: string, library: string) {
  await sh(
    pair.b,
    `mkdir /run/hidden; mknod /run/hidden/${library} c 0 0; mount -t overlay -o lowerdir=/run/hidden:${folder} hidden ${folder}`,
  );
  try {
    return await rehearse(pair);
  } finally {
    await sh(pair.b, `umount -l ${folder}`);
  }
}

describe('a rehearsal of PostgreSQL', needs('/usr/lib/postgresql'), () => {
  let pair: Pair;
  let db: Pgbench;

  before(async () => {
    pair = await Pair.up({ folder: 'modules/postgresql', edit: patient });
    await pair.ready();
    // Not even the probe may log in locally.
    db = await Pgbench.prepare(pair);
    await db.ask('CREATE EXTENSION hstore');
  });
  after(() => pair?.down());

  test('under pgbench fails no transaction, and leaves the copies equal', async (t) => {
    const end = await db.start();
    const report = await rehearse(pair);
    assertOutcome(report, 'passed');
    assert.ok(report.recoveryMs !== null && report.recoveryMs > 0);
    t.diagnostic(report.log.join('; '));

    // The view has all earlier commits, and its accounts balance, while clients go on.
    const query = `SELECT count(*) >= ${await db.commits()} AND sum(delta) = (SELECT sum(abalance) FROM pgbench_accounts) FROM pgbench_history`;
    const held = await holdRehearsal(pair, `psql -XAtc '${query}' ${db.login} | grep -x t`);
    await db.moreCommits();
    assertOutcome(await held.goOn(), 'passed');

    const summary = await end();
    assert.match(summary, /number of failed transactions: 0 /);
    assert.doesNotMatch(summary, /aborted|error/);
    await assertEqualCopies(pair);
  });

  test('finds a missing extension library', async () => {
    const folder = await db.ask("SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR'");
    const report = await rehearseWithout(pair, folder, 'hstore.so');
    assertOutcome(report, 'failed', 'HF-DRILL-008');
    assert.match(JSON.stringify(report.reason), /database postgres: .*hstore.*No such file/);
  });

  test('loses nothing if the primary loses its power in the middle', async () => {
    const earlier = await db.commits();
    const end = await db.start();
    const { report } = await holdRehearsal(pair);
    await db.moreCommits();
    await pair.a.power();
    assertOutcome(await report, 'interrupted', 'HF-DRILL-009');
    await pair.becomes(pair.b, 'ALONE Ready', 120_000);
    await nothingLeft(pair.b);
    const acknowledged = Number(/actually processed: (\d+)/.exec(await end())?.[1]);
    assert.ok(acknowledged > 50 && (await db.commits()) >= earlier + acknowledged);
    assert.equal(
      await db.ask('SELECT sum(abalance) FROM pgbench_accounts'),
      await db.ask('SELECT sum(delta) FROM pgbench_history'),
    );
  });
});

describe('a rehearsal of MariaDB', needs('/usr/sbin/mariadbd'), () => {
  test('passes, and finds a missing plugin', async (t) => {
    const pair = await Pair.up({ folder: 'modules/mariadb', edit: patient });
    t.after(() => pair.down());
    await pair.ready();
    const ask = (query: string) => sh(pair.a, `mariadb --no-defaults -Ne "${query}"`);
    await ask("INSTALL SONAME 'ha_archive'; CREATE DATABASE s; CREATE TABLE s.t AS SELECT 1 v");
    assertOutcome(await rehearse(pair), 'passed');
    const report = await rehearseWithout(pair, await ask('SELECT @@plugin_dir'), 'ha_archive.so');
    assertOutcome(report, 'failed', 'HF-DRILL-008');
    assert.match(JSON.stringify(report.reason), /ha_archive/);
    await assertEqualCopies(pair);
  });
});
