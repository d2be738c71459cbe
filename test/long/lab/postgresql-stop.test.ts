/** Tests that a PostgreSQL whose stop hangs does not hold up its module. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { said } from '../../support/lab/protect.ts';
import { sh, World } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

test('a PostgreSQL that refuses its clients and does not end is killed', {
  skip: lacksForSystemd('postgresql'),
  timeout: 600_000,
}, async (t) => {
  const world = new World();
  t.after(() => world.down());
  await world.up({ front: true });
  const { primary } = world;
  await world.onBoth(`rm -rf /var/lib/postgresql/* /etc/postgresql/*
    pg_createcluster -d /srv/pg -o 'listen_addresses=*' $(ls /usr/lib/postgresql | tail -n 1) main -- -N
    systemctl daemon-reload`);
  await sh(primary, 'systemctl enable --now postgresql');
  await sh(primary, 'holdfast protect postgresql --vip 10.50.1.1 --timing vm');

  // It now waits for its checkpointer, as it may after a stop in the middle of a recovery.
  assert.equal(primary.kill(/^postgres: .*checkpointer/, 'SIGSTOP'), 1);
  await sh(primary, 'kill -INT $(head -n 1 /srv/pg/postmaster.pid)');
  await said(primary, 'restart postgresql');
  await world.until(async () =>
    assert.match(await said(primary, 'log postgresql'), /killing postgresql@/),
  );
  await world.untilProtected('postgresql');
});
