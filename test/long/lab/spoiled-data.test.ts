/** Lets data escape the replication, and lets the files of two servers drift apart. */
import { spoil } from '../../support/lab/spoiled/table.ts';
import { dir, moduleFolder, psql } from '../../support/lab/spoiled/world.ts';

spoil('data and files that the secondary lacks', 'postgresql', [
  {
    name: 'a tablespace is outside',
    on: 'primary',
    given: 'install -d -o postgres -m 700 /srv/fast',
    spoil: `${psql} "CREATE TABLESPACE fast LOCATION '/srv/fast'" -c 'CREATE TABLE f TABLESPACE fast AS SELECT 1'`,
    repair: `${psql} 'DROP TABLE f' -c 'DROP TABLESPACE fast'`,
    cause: /pg_tblspc.* leads to \/srv\/fast/,
    blocks: true,
  },
  {
    name: 'a relative link leaves the directory',
    on: 'primary',
    spoil: `mkdir -p /srv/uploads; ln -s ../../uploads ${dir}/uploads`,
    repair: `rm ${dir}/uploads`,
    cause: /leads to \/srv\/uploads/,
  },
  {
    name: 'a disk is mounted inside',
    on: 'primary',
    spoil: `mkdir -p /srv/other '${dir}/new disk'; mount --bind /srv/other '${dir}/new disk'`,
    repair: `umount '${dir}/new disk'`,
    cause: /s1.*mounted at .*new disk/,
    blocks: true,
  },
  {
    name: 'the application writes elsewhere',
    on: 'primary',
    given: 'install -d -o postgres /srv/export',
    spoil: `${psql} "COPY (SELECT) TO PROGRAM 'cat; exec 9>/srv/export/orders; echo 1 >&9; sleep 600 &'"`,
    repair: 'rm /srv/export/orders',
    cause: /s1.*writes \/srv\/export\/orders/,
  },
  {
    name: 'the secondary has another major version',
    spoil: `cd /usr/lib/postgresql; mkdir -p 16; mount --bind 15 16; mount --make-private 16; mount -t tmpfs none 15`,
    repair: 'cd /usr/lib/postgresql; umount 15 16',
    cause: /s2.*PostgreSQL 15 is not installed/,
    blocks: true,
  },
  {
    name: 'a script was edited on one server',
    on: 'primary',
    spoil: `echo true >>${moduleFolder}/bin/start_prim`,
    repair: `sed -i '$d' ${moduleFolder}/bin/start_prim`,
    cause: /bin\/start_prim/,
  },
  {
    name: 'the readiness check is not executable',
    spoil: `chmod -x ${moduleFolder}/bin/ready`,
    repair: `chmod +x ${moduleFolder}/bin/ready`,
    cause: /bin\/ready/,
  },
  {
    name: 'listed configuration differs',
    spoil: 'sed -i s/hunter2/hunter3/ /etc/shop/main.cf',
    repair: 'sed -i s/hunter3/hunter2/ /etc/shop/main.cf',
    cause: /\/etc\/shop\/main.cf/,
  },
  {
    name: 'listed configuration has a file on one server only',
    on: 'primary',
    spoil: 'echo key >/etc/shop/tls.key',
    repair: 'rm /etc/shop/tls.key',
    cause: /\/etc\/shop\/tls.key/,
  },
  {
    name: 'takeovers are switched off',
    spoil: 'holdfast failover off db',
    repair: 'holdfast failover on db',
    cause: /takeovers are switched off/,
    alone: true,
  },
]);
