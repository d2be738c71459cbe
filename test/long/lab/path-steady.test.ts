/**
 * Tests that the probes leave a healthy cluster alone, under load and with the default timing.
 * `npm run soak -- MINUTES --steady` runs it for longer than 2 minutes.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import {
  clientCount,
  database,
  directed,
  farm,
  float,
  Site,
  unprotected,
} from '../../../bench/path/site.ts';
import type { EventRecord } from '../../../src/contract/agent.ts';
import type { Host } from '../../../src/lab/host.ts';
import { assertUnharmed, onAll, skip, stopAll } from '../../support/lab/support.ts';

const minutes = Number(process.env['HOLDFAST_SOAK_MINUTES'] ?? 2);
const websites = [float, farm, directed];
const maxConnectErrors = 3;
const login = `mariadb --no-defaults -h ${database.vip} -u app -N`;
const moves: readonly unknown[] = ['phase', 'role', 'view', 'tookOver', 'opened', 'action'];

const sh = async (host: Host, script: string) =>
  (await host.exec(['bash', '-ec', script])).stdout.trim();

const isAlertOrMove = ({ data }: EventRecord) =>
  data['raised'] === true || moves.includes(data['event']);

/** MariaDB counts the errors of a host only if it resolves names. */
async function resolveNames(site: Site, host: Host): Promise<void> {
  const names = [...site.lab.hosts, site.gateway].map((one) => `${one.address()} ${one.name}\n`);
  host.writeFile('/run/hosts', `127.0.0.1 localhost\n${names.join('')}`);
  host.writeFile('/run/nsswitch.conf', 'passwd: files\ngroup: files\nhosts: files\n');
  await sh(host, 'for file in hosts nsswitch.conf; do mount --bind /run/$file /etc/$file; done');
  const file = `/etc/holdfast/modules/${database.name}/conf/my.cnf`;
  const limit = `max_connect_errors = ${maxConnectErrors}`;
  host.writeFile(file, host.readFile(file).replace('skip-name-resolve', limit));
}

describe('a healthy cluster under load', { skip }, () => {
  let site: Site;
  const sql = (text: string) => sh(site.lab.host('s1'), `mariadb --no-defaults -Ne "${text}"`);

  before(async () => {
    site = await Site.up([database, ...websites]);
    for (const host of site.hostsOf(database)) await resolveNames(site, host);
    await site.start();
    await sql(`CREATE DATABASE shop; CREATE TABLE shop.orders (id SERIAL);
      CREATE USER app@'%'; GRANT ALL ON shop.* TO app@'%'`);
  });
  after(() => site?.lab.down());

  test('stays protected, without a move or an alert', async (t) => {
    const journals = await onAll(site.cluster.hosts, async (host) => {
      const agent = site.cluster.client(host);
      return { agent, after: (await agent.events({ limit: 1 }))[0]?.seq ?? 0 };
    });
    const clients = { kind: 'tcp', count: clientCount, intervalMs: 50, timeoutMs: 0 } as const;
    const loads = await onAll(websites, ({ vip, port }) =>
      site.lab.load({ ...clients, server: vip, port }),
    );
    const orders = `yes 'INSERT INTO shop.orders VALUES (); DO SLEEP(0.005);' | ${login}`;
    const writer = await site.gateway.spawn(['sh', '-c', `${orders} --skip-reconnect`]);

    const problems = new Set<string>();
    let samples = 0;
    for (const endMs = performance.now() + minutes * 60_000; performance.now() < endMs; samples++) {
      await delay(500);
      const statuses = await site.statuses();
      for (const text of unprotected(statuses)) problems.add(text);
      for (const { message } of statuses.flatMap(({ alerts }) => alerts)) problems.add(message);
    }
    for (const { agent, after } of journals) {
      const records = await agent.events({ after, limit: 1000 });
      assert.ok(records.length < 1000, `the journal is flooded: ${records[0]?.text}`);
      for (const { module, text } of records.filter(isAlertOrMove))
        problems.add(`${module}: ${text}`);
    }
    const seen = await stopAll(loads);
    assert.deepEqual([...problems], []);
    const rows = Number(await sql('SELECT count(*) FROM shop.orders'));
    t.diagnostic(
      `${samples} samples, ${rows} commits, ${seen.map((one) => one.answers).join(' + ')} pages`,
    );
    assert.ok(rows > 0 && writer.child.exitCode === null, 'the writer has kept its connection');
    for (const stats of seen) {
      assertUnharmed(stats);
      assert.ok(stats.answers > 0 && stats.moves === 0, JSON.stringify(stats));
    }
  });

  test('MariaDB has counted no aborted connection, and blocks no server', async () => {
    assert.equal(await sql("SHOW GLOBAL STATUS LIKE 'Aborted_connects'"), 'Aborted_connects\t0');
    for (const host of site.cluster.hosts)
      assert.equal(await sh(host, `${login} -e 'SELECT 1'`), '1');
  });

  test('it does block a machine that reads its greeting and hangs up', async () => {
    const stranger = site.lab.host('stranger');
    for (let count = 0; count < 2 * maxConnectErrors; count++)
      await sh(stranger, `head -c 1 </dev/tcp/${database.vip}/${database.port}`);
    await assert.rejects(sh(stranger, `${login} -e 'SELECT 1'`), /is blocked/);
  });
});
