/** Judges the backups of a busy PostgreSQL by what its own programs find in them. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Invitation } from '../../../src/contract/answers/users.ts';
import type { Backup } from '../../../src/contract/backup.ts';
import type { Host } from '../../../src/lab/host.ts';
import { assertLooksWell } from '../../support/console/looks.ts';
import { accept, Visitor } from '../../support/console/visitor.ts';
import { dir, Pair } from '../../support/lab/pair-support.ts';
import { Pgbench } from '../../support/lab/pgbench.ts';
import { patient, until } from '../../support/lab/rehearsal.ts';
import { mountDisk, pullPower } from '../../support/lab/rows/disks.ts';
import { sh } from '../../support/lab/spoiled/world.ts';
import { skip } from '../../support/lab/support.ts';
import { assertMetrics } from '../../support/prometheus.ts';

const missing = ['/usr/lib/postgresql', '/usr/bin/restic'].find((path) => !existsSync(path));

/** Returns the number of transactions if the books balance, and nothing otherwise. */
const audit = `SELECT count(*) FROM pgbench_history HAVING sum(delta) = ALL (VALUES
  ((SELECT sum(abalance) FROM pgbench_accounts)),
  ((SELECT sum(tbalance) FROM pgbench_tellers)),
  ((SELECT sum(bbalance) FROM pgbench_branches)))`;
const amcheck = `$(ls /usr/lib/postgresql/*/bin/pg_amcheck | tail -n 1) \
  --install-missing --heapallindexed --parent-check postgres`;

describe('backups of PostgreSQL', {
  skip: missing === undefined ? skip : `needs ${missing}`,
  timeout: 1_800_000,
}, () => {
  let pair: Pair;
  let db: Pgbench;
  const repository = () => join(pair.lab.dir, 'repository');
  const backUp = async (host: Host) =>
    JSON.parse(await sh(host, 'holdfast backup now db --json')) as Backup;

  /** Makes a backup, and checks that it is sound, and neither older nor newer than it should be. */
  async function backUpAndCheck(): Promise<number> {
    const least = await db.commits();
    const { id, node } = await backUp(pair.a);
    const most = await db.commits();
    const found = await sh(
      pair.lab.host(node),
      `holdfast backup start db --at ${id} --user postgres -- \
        sh -ec '${amcheck}; psql -XAtc "${audit}"'`,
    );
    assert.match(found, /^\d+$/, 'the accounts must balance');
    assert.ok(least <= Number(found) && Number(found) <= most, `${least}, ${found}, ${most}`);
    return Number(found);
  }

  before(async () => {
    pair = await Pair.up({
      folder: 'modules/postgresql',
      edit: patient,
      mount: (own, host) => mountDisk(own, host, '4G'),
    });
    await pair.ready();
    db = await Pgbench.prepare(pair, 'local all all peer');
    await sh(pair.a, `holdfast backup set db ${repository()} --every off --rehearse off`);
  });
  after(() => pair?.down());

  test('20 in a row under pgbench start, pass pg_amcheck and have balanced accounts', async (t) => {
    const end = await db.start(200);
    t.after(end);
    // Otherwise, the tables would rarely change while restic reads them, and any copy would pass.
    const loop = `exec psql -Xq ${db.login} >/dev/null <<<'CHECKPOINT \\watch 0.01'`;
    const checkpoints = await pair.lab.host('wit').spawn(['bash', '-c', loop]);
    t.after(() => checkpoints.kill('SIGKILL'));
    const counts = [];
    while (counts.length < 20) counts.push(await backUpAndCheck());
    t.diagnostic(`transactions in each backup: ${counts.join(' ')}`);
    assert.equal(new Set(counts).size, 20);
    assert.equal(checkpoints.child.exitCode, null);
    const summary = await end();
    assert.match(summary, /number of failed transactions: 0 /);
    assert.doesNotMatch(summary, /aborted|error/);
  });

  test('a dropped table comes back, while later rows of other tables stay', async () => {
    const orders = () => db.ask("SELECT md5(string_agg(o::text, '' ORDER BY id)) FROM orders o");
    await db.ask(`CREATE TABLE orders (id int PRIMARY KEY, item text);
      INSERT INTO orders SELECT n, 'café ' || random() FROM generate_series(1, 20000) n;
      CREATE TABLE payments AS SELECT 1 id`);
    const [wanted, started] = [await orders(), await db.ask('SELECT pg_postmaster_start_time()')];
    await backUp(pair.a);
    const time = await sh(pair.a, "date '+%F %T'; sleep 1");
    await db.ask('DROP TABLE orders; INSERT INTO payments VALUES (2)');
    // The latest backup already lacks the table.
    await backUp(pair.a);
    await sh(
      pair.a,
      `holdfast backup start db --at '${time}' --user postgres -- pg_dump -Fc -t orders >/run/dump
      runuser -u postgres -- pg_restore -d postgres </run/dump`,
    );
    assert.equal(await orders(), wanted);
    assert.equal(await db.ask('SELECT id FROM payments ORDER BY id'), '1\n2');
    assert.equal(await db.ask('SELECT pg_postmaster_start_time()'), started);
  });

  test('the console makes and rehearses one, and both servers report that', async (t) => {
    const { secret } = await pair.cluster.client(pair.a).ask<Invitation>({
      method: 'POST',
      path: '/people/anna/invitation',
      json: { role: 'control' },
    });
    const visitor = await Visitor.open(pair.lab.clients[0] ?? assert.fail());
    t.after(() => visitor.close());
    const page = await (await visitor.newPerson()).newPage();
    page.setDefaultTimeout(60_000);
    const url = `https://${pair.a.address()}:9443/`;
    await accept(page, `${url}#invite=${secret}`, 'a horse that staples');
    await page.goto(`${url}#/modules/db/backups`);
    await page.getByRole('button', { name: 'Back up now' }).click();
    await page.getByText('s2 is making a backup').waitFor();
    await page.getByText('db: backup done').waitFor();
    await page.getByRole('button', { name: 'Rehearse the latest' }).click();
    await page.getByText('is rehearsing a backup').waitFor();
    await page.getByRole('row').nth(1).getByText('Rehearsal passed').waitFor();
    await assertLooksWell(page, 'backups-rehearsed');
    for (const host of [pair.a, pair.b]) {
      assert.match(await sh(host, 'holdfast status'), /backup is .* old\n.*last started on a/);
      const metrics = await pair.cluster.client(host).metrics();
      assert.match(metrics, /^holdfast_backup_rehearsal_passed_timestamp_seconds\S+ [1-9]/m);
      assertMetrics([metrics], 'backup');
    }
  });

  for (const role of ['secondary', 'primary']) {
    test(`a power pull of the ${role} during one loses no confirmed write`, async (t) => {
      const [victim, survivor] = role === 'primary' ? [pair.a, pair.b] : [pair.b, pair.a];
      const snapshots = () => readdirSync(join(repository(), 'snapshots'));
      const [complete, earlier] = [snapshots(), await db.commits()];
      // This keeps restic reading long enough to be caught at it.
      await sh(pair.a, `truncate -s 64G ${dir}/ballast; sync ${dir}/ballast`);
      const end = await db.start(200);
      t.after(end);
      const refused = assert.rejects(backUp(survivor), /"code":"HF-/);
      const readers = `find /proc/[0-9]*/fd -lname ${dir}/ballast`;
      await until('restic to read', async () => {
        const pids = (await sh(pair.b, 'pgrep -x restic', false)).split('\n');
        const open = await sh(pair.b, readers, false);
        return pids.some((pid) => open.includes(`/proc/${pid}/`));
      });
      await sh(pair.a, `rm ${dir}/ballast`);
      await db.ask('CHECKPOINT');
      await db.moreCommits();

      await pullPower(victim);
      await pair.becomes(survivor, 'ALONE Ready', 120_000);
      const confirmed = Number(/actually processed: (\d+)/.exec(await end())?.[1]);
      const kept = Number(await db.ask(audit)) - earlier;
      t.diagnostic(`${confirmed} transactions were confirmed, and ${kept} are there`);
      assert.ok(confirmed >= 100 && kept >= confirmed);
      await refused;
      assert.deepEqual(snapshots(), complete, 'an interrupted backup must leave no snapshot');

      await pair.boot(victim);
      await pair.settled(120_000);
      await backUpAndCheck();
      assert.equal((await pair.cluster.client(survivor).verify('db')).differing, 0);
    });
  }
});
