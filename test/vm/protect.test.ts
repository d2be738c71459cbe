/** Protects an existing PostgreSQL on Debian's kernel: observation, sync and the rehearsal all depend on it. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { GuestCluster } from './cluster.ts';
import { limitMs } from './guest.ts';

const module = 'db';
const configuration = '/etc/postgresql/15/main';

describe('protect on Linux 6.1', () => {
  let cluster: GuestCluster;
  const query = (sql: string): Promise<string> =>
    cluster.ask(`PGCONNECT_TIMEOUT=30 psql -h ${cluster.lab.vip(1)} -U postgres -qAtc '${sql}'`);

  before(async () => {
    cluster = await GuestCluster.up();
    // Only observation can tell that the file in /opt belongs to the database.
    await cluster.guests[0].sh(`
      echo "work_mem = 7MB" >/opt/tuning.conf
      printf '%s\\n' "listen_addresses = '*'" "include '/opt/tuning.conf'" >${configuration}/conf.d/own.conf
      echo 'host all all 10.50.0.0/16 trust' >>${configuration}/pg_hba.conf
      systemctl enable --now postgresql`);
  });
  after(() => cluster?.lab.down());

  test('protect and sync end with the verdict "protected"', async (t) => {
    const said = await cluster.guests[0].sh(
      `holdfast protect postgresql --vip ${cluster.lab.vip(1)} --timing vm -m ${module}`,
      '',
      // Without hardware virtualisation, each of its many subprocesses takes seconds to start.
      2 * limitMs,
    );
    t.diagnostic(said);
    const synced = await cluster.guests[0].sh(`holdfast sync ${module}`, '', 2 * limitMs);
    assert.match(synced, /keep \/opt\/tuning.conf equal[^]*^db is protected/m);
  });

  test('after a power cut, clients get their rows and the same settings', async () => {
    await query('create table fruit as select 42 as plums');
    await cluster.guests[0].cutPower();
    await cluster.until('the takeover', async () => (await query('select 1')) === '1');
    assert.equal(await query('select plums from fruit'), '42');
    assert.equal(await query('show work_mem'), '7MB');
  });
});
