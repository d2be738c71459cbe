/** Tests that a backup starts beside production, leaves that alone, and is rehearsed. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { BackupProof } from '../../../src/contract/backup.ts';
import { setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { sharing } from '../../support/backup/sharing-host.ts';
import { dir, Pair } from '../../support/lab/pair-support.ts';
import { bin, nothingLeft, patient, until } from '../../support/lab/rehearsal.ts';
import { sh, World } from '../../support/lab/spoiled/world.ts';
import { skip as noLab } from '../../support/lab/support.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const missing = ['/usr/bin/restic', '/usr/lib/postgresql'].find((path) => !existsSync(path));
const skip = missing === undefined ? noLab : `needs ${missing}`;

const psql = (query: string) => `psql -XAtqc "${query}"`;
const ask = (host: Host, query: string) => sh(host, `runuser -u postgres -- ${psql(query)}`);
/** Unlike a login, a command of the lab begins outside its server's cgroup namespace. */
const holdfast = 'nsenter --target 1 --cgroup holdfast';
/** Returns all output, and the exit code. */
const start = (host: Host, words: string) =>
  sh(host, `${holdfast} backup start ${words} 2>&1 && echo exit 0 || echo exit $?`);
const rehearse = async (host: Host) =>
  JSON.parse(await sh(host, 'holdfast backup rehearse --json', false)) as BackupProof;
const extracted = (host: Host) => sh(host, 'ls -d /var/lib/holdfast/holdfast-partial-*', false);

/** Resolves with the pid of the command or probe that waits in a sandbox. */
async function held(host: Host): Promise<string> {
  const find = () => sh(host, "pgrep -xf 'sleep 4242'", false);
  await until('the sandbox to wait', async () => (await find()) !== '');
  return find();
}

describe('a backup of PostgreSQL', { skip, timeout: 1_200_000 }, () => {
  let pair: Pair;
  const hasAlert = async () => (await sh(pair.a, 'holdfast alert list')).includes('HF-ALERT-333');

  before(async () => {
    const edit = (xml: string) => patient(xml).replace('<drill ', '<drill memory="128m" ');
    pair = await Pair.up({ folder: 'modules/postgresql', edit });
    await pair.ready();
    await ask(pair.a, "CREATE TABLE t AS SELECT 'then' v");
    const repository = join(pair.lab.dir, 'repository');
    await sh(pair.a, `holdfast backup set db ${repository} --every off --rehearse off`);
    await sh(pair.a, 'holdfast backup now');
    await ask(pair.a, "UPDATE t SET v = 'now'");
  });
  after(() => pair?.down());

  test('gives a command the old data, its streams and its exit code', async () => {
    const probed = "SELECT 'probed' FROM pg_namespace WHERE nspname = 'holdfast_probe'";
    const script = `${psql('SELECT v FROM t')} >&2; ${psql(probed)} template1 >&2
      fallocate -l 150M ${dir}/data/large && cat; exit 7`;
    pair.b.writeFile('/run/script', script, 0o755);
    const said = await sh(
      pair.b,
      `cd /run; head -c 1M /dev/urandom >in
      cat in | { holdfast backup start db --at now -u postgres -- sh script 2>said || echo $? >>said; } | cmp - in >>said || true
      cat said`,
    );
    assert.match(said, /^"now" means .* UTC.*Using backup[^]*discarded.\nthen\n7$/);
    assert.equal(await extracted(pair.b), '');
    assert.match(await start(pair.b, 'db -u nemo -- true'), /HF-BACKUP-316[^]*exit 125$/);
  });

  test('leaves Ctrl-C to a command on a terminal, and reports a lost sandbox', async () => {
    pair.b.writeFile('/run/keys', 'trap : INT; sleep 4242; read -r word; echo got $word', 0o755);
    const keys = `until pgrep -xf 'sleep 4242' >/dev/null; do sleep 0.1; done; printf '\\003on\\n'`;
    const terminal = "script -qec 'exec holdfast backup start db -- sh /run/keys' /dev/null";
    assert.match(await sh(pair.b, `{ ${keys}; } | ${terminal}`), /extracting[^]*got on$/);
    assert.match(
      await start(pair.b, "db -- sh -c 'kill -KILL $(pgrep -o -P 1); sleep 9'"),
      /HF-BACKUP-315/,
    );
  });

  test('leaves the primary alone', async () => {
    const script = `runuser -u postgres -- ${psql('DROP TABLE t')}; touch ${dir}/mark /run/mark
      mount -t tmpfs none /run/lock 2>/dev/null && echo it mounts
      HOLDFAST_MODULE=db sleep 4242 7>>${dir}/data/PG_VERSION; exit 0`;
    const said = start(pair.a, `db -- sh -c '${script}'`);
    const pid = await held(pair.a);
    const risks = await sh(pair.a, 'holdfast risk list db', false);
    await sh(pair.a, `kill ${pid}`);
    assert.match(await said, /discarded.\nTerminated\nexit 0$/);
    assert.doesNotMatch(risks, /holdfast-rehearsal/);
    assert.equal(await ask(pair.a, 'SELECT v FROM t'), 'now');
    assert.equal(await sh(pair.a, `ls ${dir}/mark /run/mark`, false), '');
  });

  test('is discarded before its disk is full', async () => {
    await sh(pair.b, 'mkdir /run/small; mount -t tmpfs -o size=100m small /run/small');
    const fill = `sh -c 'cat /dev/zero >${dir}/large; sleep 10'`;
    assert.match(await start(pair.b, `db --scratch /run/small -- ${fill}`), /HF-BACKUP-310/);
    assert.equal(await sh(pair.b, 'ls /run/small; umount /run/small'), '');
    assert.match(await start(pair.a, `db --scratch ${dir} -- true`), /it is replicated/);
  });

  test('leaves nothing behind after a signal', async () => {
    for (const [signal, end] of [
      ['KILL', /exit 137$/],
      ['TERM', /HF-BACKUP-317/],
    ] as const) {
      const said = start(pair.b, 'db -- sleep 4242');
      const pid = await held(pair.b);
      await sh(pair.b, `kill -${signal} $(ps -o ppid= $(ps -o ppid= ${pid}))`);
      assert.match(await said, end);
      await nothingLeft(pair.b);
    }
    assert.equal(await extracted(pair.b), '');
  });

  test('is rehearsed on schedule, and alerts for as long as it does not start', async () => {
    await sh(pair.a, 'holdfast backup set db --rehearse 1m');
    const proof = async () => (await pair.status(pair.a)).backup?.lastProof ?? null;
    await until('a rehearsal', async () => (await proof()) !== null);
    assert.deepEqual([(await proof())?.node, (await proof())?.error], ['s2', null]);
    const broken = `${dir}/data/postgresql.auto.conf`;
    await sh(pair.a, `echo nonsense >${broken}; sync ${broken}; holdfast backup now`);
    await sh(pair.a, `: >${broken}; sync ${broken}`);
    const { outcome, error } = await rehearse(pair.a);
    assert.deepEqual([outcome, error?.code], ['failed', 'HF-BACKUP-313']);
    await until('the alert', hasAlert);
    assert.match(await start(pair.b, 'db -- true'), /syntax error[^]*HF-BACKUP-313[^]*exit 125$/);
    const file = 'holdfast backup extract db --into /run/out data/postgresql.auto.conf';
    assert.equal(await sh(pair.a, `cat $(${file})`), 'nonsense');
    await sh(pair.a, 'holdfast backup now; holdfast backup rehearse');
    await until('the end of the alert', async () => !(await hasAlert()));
    await sh(pair.a, 'holdfast backup set db --rehearse off');
  });

  test('gives way to a takeover', async () => {
    pair.b.writeFile(`${bin}/probe`, '#!/bin/sh\ntimeout 25 sleep 4242\n', 0o755);
    const proof = rehearse(pair.b);
    await held(pair.b);
    await pair.a.power();
    assert.equal((await proof).outcome, 'interrupted');
    await pair.becomes(pair.b, 'ALONE Ready', 120_000);
    assert.equal(await extracted(pair.b), '');
  });

  test('starts although the mirror is stopped and its data are gone', async () => {
    await sh(pair.b, `holdfast stop db; rm -r ${dir}/data`);
    const said = await start(pair.b, `db -u postgres -- ${psql('SELECT count(*) FROM t')}`);
    assert.match(said, /\n1\nexit 0$/);
  });
});

const others = [
  { name: 'redis', client: 'redis-cli', store: 'SET v then', take: 'GETDEL v' },
  {
    name: 'mariadb',
    client: 'mariadb',
    store: `-e "CREATE DATABASE s; CREATE TABLE s.t AS SELECT 'then' v"`,
    take: '-Ne "DELETE FROM s.t RETURNING v"',
  },
];

for (const { name, client, store, take } of others) {
  const options = { skip: existsSync(`/usr/bin/${client}`) ? skip : `needs ${client}` };
  test(`a backup of ${name} starts beside the running one`, options, async (t) => {
    const edit = (xml: string) => patient(setMacros(xml, { PASSWORD: 'secret' }));
    const pair = await Pair.up({ folder: `modules/${name}`, edit });
    t.after(() => pair.down());
    await pair.ready();
    const said = await sh(
      pair.a,
      `export REDISCLI_AUTH=secret; ${client} ${store}
      holdfast backup set db ${join(pair.lab.dir, 'repository')} --every off --rehearse off
      holdfast backup now; holdfast backup rehearse
      holdfast backup start db -- ${client} ${take}; ${client} ${take}`,
    );
    assert.match(said, /on s2: passed.*\nthen\nthen$/);
  });
}

describe('a backup of units', { skip: skip || lacksForSystemd(), timeout: 900_000 }, () => {
  test('starts on both servers, and passes its rehearsal', async (t) => {
    const world = new World();
    t.after(() => world.down());
    await world.up({ front: true, system: sharing() });
    const { primary, standby } = world;
    await world.onBoth(`rm -rf /var/lib/postgresql/* /etc/postgresql/*
      pg_createcluster -d /srv/pg -o 'listen_addresses=*' $(ls /usr/lib/postgresql | tail -n 1) main -- -N
      systemctl daemon-reload`);
    await sh(standby, 'rm -r /srv/pg/*');
    await sh(primary, 'systemctl enable --now postgresql');
    await ask(primary, "CREATE TABLE t AS SELECT 'then' v");
    await sh(primary, 'holdfast protect postgresql --vip 10.50.1.1 --timing vm');
    await sh(primary, 'holdfast backup set postgresql /mnt/backups/pg --every off --rehearse off');
    await sh(primary, 'holdfast backup now');
    await ask(primary, "UPDATE t SET v = 'now'");
    for (const host of [primary, standby]) {
      const said = await start(
        host,
        `postgresql -u postgres -- ${psql('DELETE FROM t RETURNING v')}`,
      );
      assert.match(said, /ago\).\n.*discarded.\nthen\nexit 0$/);
    }
    assert.equal(await ask(primary, 'SELECT v FROM t'), 'now');
    assert.equal((await rehearse(primary)).error, null);
  });
});
