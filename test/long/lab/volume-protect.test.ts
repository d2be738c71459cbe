/** `protect --volume` with PostgreSQL on two servers with a real systemd. The tests build on each other. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Host } from '../../../src/lab/host.ts';
import { sharing } from '../../support/backup/sharing-host.ts';
import { ProtectWorld, said, stateOf, unitFile } from '../../support/lab/protect.ts';
import { sh } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const world = new ProtectWorld();
const dir = '/srv/books';
const store = '/srv/holdfast-volumes/srv-books';
const bin = '$(ls -d /usr/lib/postgresql/*/bin | head -n 1)';
const psql = `psql -h 127.0.0.1 -p 5440 -U postgres -qAt`;
const sql = (host: Host, text: string) => sh(host, `${psql} -c '${text}'`);
const rows = async (host: Host) => Number(await sql(host, 'select count(*) from t'));
/** Lists what a careless copy would lose. */
const oddities = (host: Host) =>
  sh(
    host,
    `cd ${dir}; stat -c '%n %U %a %h %s %N' . odd/*; getfattr -d odd/a; getfacl -c odd/a; ls -A`,
  );

describe('protect --volume', { skip: lacksForSystemd('postgresql'), timeout: 1_200_000 }, () => {
  let former = '';
  before(async () => {
    await world.up({ system: sharing() });
    const start = `ExecStart=/bin/sh -c 'exec ${bin.replace('$', '$$$$')}/postgres -D ${dir}/pg -p 5440 -h "*" -k ""'`;
    await world.onBoth('useradd -u 4001 -d /nonexistent books');
    await world.onBoth(
      unitFile('books.service', '[Service]', 'User=books', 'KillSignal=SIGINT', start),
    );
    await sh(
      world.primary,
      `install -d -o books -m 750 ${dir}; cd ${dir}; runuser -u books -- ${bin}/initdb -U postgres -N -D pg -A trust >/dev/null
      mkdir odd; echo 1 >odd/a; ln odd/a odd/b; ln -s /etc/hostname odd/link; mkfifo odd/pipe; truncate -s 20M odd/sparse
      setfattr -n user.kind -v odd odd/a; setfacl -m u:4000:r odd/a; systemctl enable --now books`,
    );
    await world.until(async () => void (await sql(world.primary, 'create table t (n int)')));
    former = await oddities(world.primary);
  });
  after(() => world.down());

  test('a size that does not fit is refused before anything changes', async () => {
    const plan = await world.protect(`books --volume ${dir} --volume-size 15T`, 1);
    assert.match(plan, /HF-VOLUME-003.*needs 15\.0 TiB/);
    assert.equal(await stateOf(world.primary, 'books'), 'enabled active');
  });

  test('a copy that fails leaves the application and its files as they were', async () => {
    await sh(world.primary, `head -c 80M /dev/urandom >${dir}/ballast`);
    const plan = await world.protect(`books --volume ${dir} --volume-size 64M`, 1);
    await sh(world.primary, `rm ${dir}/ballast`);
    assert.match(plan, /HF-PROTECT-020.*do not fit into a volume of 64/);
    assert.equal(await stateOf(world.primary, 'books'), 'enabled active');
    assert.equal(await oddities(world.primary), former);
    assert.equal(await sh(world.primary, 'ls -A /srv/holdfast-volumes'), '');
  });

  test('one command moves a busy database into a volume, and proves it', async () => {
    const insert = `while [ ! -e /run/enough ]; do ${psql} -c 'insert into t values (1)' && echo; sleep 0.05; done 2>/dev/null | wc -l`;
    const confirmed = sh(world.primary, insert);
    const plan = await world.protect(`books --volume ${dir} --volume-size 512M`, 1);
    await sh(world.primary, 'touch /run/enough');
    assert.match(plan, /books is protected/);
    assert.ok((await rows(world.primary)) >= Number(await confirmed), 'confirmed rows are lost');
    assert.equal(await oddities(world.primary), former);
    assert.match(await said(world.primary, 'status books'), /volume +\/srv\/books: .* free/);
    assert.match(await world.protect(`books --volume ${dir}`, 1), /nothing was changed/);
    const left = () => sh(world.primary, 'ls -A /srv/holdfast-volumes');
    await world.until(async () => assert.equal(await left(), 'srv-books'));
  });

  test('a backup has the files, and restores them', async () => {
    const count = await rows(world.primary);
    assert.doesNotMatch(await said(world.primary, 'backup set books /mnt/backups/books'), /error/);
    assert.doesNotMatch(await said(world.standby, 'backup now books'), /error/);
    await sql(world.primary, 'delete from t');
    assert.doesNotMatch(
      await said(world.primary, 'backup restore books --at latest --yes'),
      /error/,
    );
    await world.until(async () => assert.equal(await rows(world.primary), count));
  });

  test('after a power pull, unprotect gives the other server a plain directory', async () => {
    const { primary, standby } = world;
    await world.until(async () => assert.match(await said(primary, 'why books'), /PRIM \(Ready/));
    await sql(primary, 'insert into t values (2)');
    const count = await rows(primary);
    await primary.power();
    await world.until(async () => assert.equal(await rows(standby), count));
    await primary.boot();
    await world.rejoin(primary);
    await world.until(async () => assert.match(await said(standby, 'why books'), /PRIM \(Ready/));
    assert.match(await said(standby, 'unprotect books'), /books is removed/);
    await world.until(async () => assert.equal(await rows(standby), count));
    assert.equal(await oddities(standby), former);
    assert.equal(
      await sh(standby, `findmnt ${dir}; ls ${store}/volume.img 2>/dev/null`, false),
      '',
    );
  });
});
