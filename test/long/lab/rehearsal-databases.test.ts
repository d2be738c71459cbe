/** Tests rehearsals of the ready-made PostgreSQL and MariaDB. rehearsal.test.ts uses Redis. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { after, before, describe, test } from 'node:test';
import { dir, Pair } from '../../support/lab/pair-support.ts';
import {
  assertEqualCopies,
  assertOutcome,
  holdRehearsal,
  nothingLeft,
  patient,
  rehearse,
  sh,
  until,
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
  const login = () => `-h ${pair.lab.vip(1)} -U postgres postgres`;
  const ask = (query: string) => sh(pair.lab.host('wit'), `psql -XAtqc "${query}" ${login()}`);
  const commits = async () => Number(await ask('SELECT count(*) FROM pgbench_history'));

  async function moreCommits(): Promise<void> {
    const wanted = (await commits()) + 50;
    await until('more commits', async () => (await commits()) >= wanted);
  }

  /** Starts pgbench, and returns a function that ends it and resolves with its summary. */
  async function pgbench(): Promise<() => Promise<string>> {
    const client = await pair.lab
      .host('wit')
      .spawn(['sh', '-c', `exec pgbench -n -c 4 -R 50 -T 900 ${login()} 2>&1`]);
    assert.ok(client.child.stdout !== null);
    const summary = text(client.child.stdout);
    await moreCommits();
    return () => {
      // This is how its own time limit ends it.
      client.kill('SIGALRM');
      return summary;
    };
  }

  before(async () => {
    const edit = (xml: string) => patient(xml).replace('<drill ', '<drill backlog="128m" ');
    pair = await Pair.up({ folder: 'modules/postgresql', edit });
    await pair.ready();
    // Not even the probe may log in locally.
    await sh(
      pair.a,
      `echo 'host all all 10.0.0.0/8 trust' >${dir}/data/pg_hba.conf; kill -HUP $(head -n 1 ${dir}/data/postmaster.pid)`,
    );
    await until('a login', async () => (await ask('SELECT 1').catch(String)) === '1');
    await sh(pair.lab.host('wit'), `pgbench -iq ${login()}`);
    await ask('CREATE EXTENSION hstore');
  });
  after(() => pair?.down());

  test('under pgbench fails no transaction, and leaves the copies equal', async (t) => {
    const end = await pgbench();
    const report = await rehearse(pair);
    assertOutcome(report, 'passed');
    assert.ok(report.recoveryMs !== null && report.recoveryMs > 0);
    t.diagnostic(report.log.join('; '));

    // The view has all earlier commits, and its accounts balance, while clients go on.
    const query = `SELECT count(*) >= ${await commits()} AND sum(delta) = (SELECT sum(abalance) FROM pgbench_accounts) FROM pgbench_history`;
    const held = await holdRehearsal(pair, `psql -XAtc '${query}' ${login()} | grep -x t`);
    await moreCommits();
    assertOutcome(await held.goOn(), 'passed');

    const summary = await end();
    assert.match(summary, /number of failed transactions: 0 /);
    assert.doesNotMatch(summary, /aborted|error/);
    await assertEqualCopies(pair);
  });

  test('finds a missing extension library', async () => {
    const folder = await ask("SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR'");
    const report = await rehearseWithout(pair, folder, 'hstore.so');
    assertOutcome(report, 'failed', 'HF-DRILL-008');
    assert.match(JSON.stringify(report.reason), /database postgres: .*hstore.*No such file/);
  });

  test('loses nothing if the primary loses its power in the middle', async () => {
    const earlier = await commits();
    const end = await pgbench();
    const { report } = await holdRehearsal(pair);
    await moreCommits();
    await pair.a.power();
    assertOutcome(await report, 'interrupted', 'HF-DRILL-009');
    await pair.becomes(pair.b, 'ALONE Ready', 120_000);
    await nothingLeft(pair.b);
    const acknowledged = Number(/actually processed: (\d+)/.exec(await end())?.[1]);
    assert.ok(acknowledged > 50 && (await commits()) >= earlier + acknowledged);
    assert.equal(
      await ask('SELECT sum(abalance) FROM pgbench_accounts'),
      await ask('SELECT sum(delta) FROM pgbench_history'),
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
