/** Tests that one command brings a protected PostgreSQL back after `rm -rf` of its data. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Host } from '../../../src/lab/host.ts';
import { sharing } from '../../support/backup/sharing-host.ts';
import { said } from '../../support/lab/protect.ts';
import { sh, World } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const skip = lacksForSystemd('postgresql');
const ask = (host: Host, sql: string) =>
  sh(host, `cd /; runuser -u postgres -- psql -Atqc "${sql}"`);

test('PostgreSQL returns after rm -rf and a failed takeover', {
  skip,
  timeout: 600_000,
}, async (t) => {
  const world = new World();
  t.after(() => world.down());
  await world.up({ front: true, system: sharing() });
  const { primary, standby } = world;
  const statusOn = (host: Host) => world.cluster.client(host).module('postgresql');
  await world.onBoth(`rm -rf /var/lib/postgresql/* /etc/postgresql/*
    pg_createcluster -d /srv/pg -o 'listen_addresses=*' $(ls /usr/lib/postgresql | tail -n 1) main -- -N
    systemctl daemon-reload`);
  await sh(standby, 'rm -r /srv/pg/*');
  await sh(primary, 'systemctl enable --now postgresql');
  await sh(primary, 'holdfast protect postgresql --vip 10.50.1.1 --timing vm');
  await ask(primary, 'CREATE TABLE orders AS SELECT generate_series(1, 1000) n');
  await sh(primary, 'holdfast backup set postgresql /mnt/backups/pg --every off --rehearse off');
  await sh(primary, 'holdfast backup now postgresql');

  await sh(primary, 'touch /srv/pg/.unfinished-restore');
  assert.match(await said(standby, 'unprotect postgresql'), /HF-BACKUP-401/);

  await sh(primary, 'rm -rf /srv/pg', false);
  // By itself, PostgreSQL would take up to a minute to end.
  await sh(primary, "systemctl kill -s QUIT 'postgresql@*'", false);
  await world.until(async () => assert.ok((await statusOn(standby)).failure), 120_000);
  const output = await said(primary, 'backup restore postgresql --at latest --yes');
  t.diagnostic(output);
  assert.match(output, /postgresql runs on s\d/);
  const hosts = output.includes('runs on s1')
    ? ([primary, standby] as const)
    : ([standby, primary] as const);
  assert.equal(await ask(hosts[0], 'SELECT sum(n) FROM orders'), '500500');
  await world.until(() => sh(hosts[0], 'holdfast swap postgresql'), 60_000);
  assert.equal(await ask(hosts[1], 'SELECT sum(n) FROM orders'), '500500');
});
