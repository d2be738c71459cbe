/** What people are told about failing applications, two faults at once, and planned work. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Host } from '../../../src/lab/host.ts';
import { consequencesMs, testIncidents } from '../../support/lab/incidents.ts';
import { said } from '../../support/lab/protect.ts';
import { sh } from '../../support/lab/spoiled/world.ts';

const postgres = '/usr/lib/postgresql/*/bin/postgres';
const breakPostgres = (host: Host) => sh(host, `chmod -x ${postgres}; pkill -9 postgres`);
const mendPostgres = (host: Host) => sh(host, `chmod +x ${postgres}; holdfast start -m db`);
const breakNginx = (host: Host) => sh(host, 'chmod -x /usr/sbin/nginx; pkill -9 nginx');
const mendNginx = (host: Host) => sh(host, 'chmod +x /usr/sbin/nginx');

testIncidents(
  [
    {
      name: 'nginx dies on one server, and cannot start',
      on: 'standby',
      begin: (_, host) => breakNginx(host),
      end: (_, host) => mendNginx(host),
      cause: /the application of web has failed on HOST/,
      says: /Clients of web are served/,
    },
    {
      name: 'PostgreSQL dies on the primary, and cannot start there',
      on: 'primary',
      begin: (_, host) => breakPostgres(host),
      end: (_, host) => mendPostgres(host),
      cause: /the application of db has failed on HOST/,
      says: /Clients of db are served[^]*db: s\d handed the service over/,
    },
    {
      name: 'somebody stops PostgreSQL with systemctl',
      on: 'primary',
      begin: (_, host) => sh(host, 'systemctl stop postgresql'),
      end: (_, host) => sh(host, 'systemctl start postgresql'),
      isBrief: true,
      cause: /it was stopped with systemctl/,
      says: /Clients of db get no answer/,
    },
  ],
  (world) => {
    test('two unrelated faults are two incidents, even on one server', async (t) => {
      const host = world.primary;
      world.hook.length = 0;
      await Promise.all([breakNginx(host), breakPostgres(host)]);
      await sleep(consequencesMs);
      await world.until(async () => assert.equal(world.chat.length, 2));
      assert.equal((await world.status()).incidents?.length, 2);
      await world.assertNoneIsLost(host);
      await Promise.all([mendNginx(host), mendPostgres(host)]);
      const heads = (await world.settled(t)).map(
        (text) => /(Critical|Resolved): .*?(\w+ has failed)/.exec(text)?.slice(1).join(' ') ?? text,
      );
      assert.deepEqual(heads.toSorted(), [
        'Critical db has failed',
        'Critical web has failed',
        'Resolved db has failed',
        'Resolved web has failed',
      ]);
    });

    test('planned work wakes nobody, even if an evacuated server is switched off', async (t) => {
      world.hook.length = 0;
      const { primary, standby } = world;
      await sh(primary, 'holdfast swap db; holdfast swap shop; holdfast restart -m web');
      await sh(primary, 'holdfast maintenance on web; sleep 12; holdfast maintenance off web');
      await sh(standby, `holdfast evacuate ${standby.name}`);
      await sleep(consequencesMs);
      await standby.power();
      await sleep(15_000);
      assert.match(await said(primary, 'status'), /^planned:\n(.*\n)*.* is silent/m);
      assert.deepEqual((await world.status(primary)).incidents, []);
      await world.boot(standby);
      await sh(standby, `holdfast evacuate ${standby.name} --undo`);
      assert.deepEqual(await world.settled(t), []);
      const begins = world.hook.filter(({ kind }) => kind === 'begin').map(({ key }) => key);
      assert.deepEqual(
        begins.filter((key) => !key.endsWith('.maintenance')),
        [],
      );
    });
  },
);
