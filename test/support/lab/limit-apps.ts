/** Describes how a client uses each ready-made module, and how it takes all its connections. `$AT` is the address of the module. */

export interface LimitApp {
  readonly module: string;
  readonly mode: 'mirror' | 'farm' | 'light';
  readonly port: number;
  /** More connections than it accepts, and what each of them sends in order to stay. */
  readonly crowd: number;
  readonly hello: string;
  /** Shell code that runs in the folder of the module on each server, before the start. */
  readonly edit?: string;
  /** Shell code that runs on the first server after the start. */
  readonly prepare?: string;
  /** Shell code that stores the number `$i`, and succeeds if that was acknowledged. */
  readonly write?: string;
  /** Shell code that makes an application write to its disk what it has acknowledged from its memory. */
  readonly save?: string;
  /** Shell code that succeeds if the application serves, and prints the stored numbers. */
  readonly read: string;
}

export const disk = '/srv/disk';

const psql = 'psql -h $AT -U postgres -XAtqc';
const mariadb = 'mariadb --no-defaults -h $AT -u app -Ne';
const redis = 'redis-cli -e --no-auth-warning -a secret -h $AT';
const curl = 'curl -fsSk --noproxy "*"';
/** The writes are large, so that they soon use up what a database has allocated in advance. */
const padding = '$(printf %050000d 0)';
const nginx = {
  crowd: 150,
  hello: 'GET / HTTP/1.1\r\n',
  edit: "sed -i 's/worker_connections .*/worker_connections 32;/' conf/nginx.conf",
};

/** A module for any application. It gets a Redis that saves snapshots, and would lose data in a restart. */
function general(mode: LimitApp['mode'], port: number): LimitApp {
  const role = mode === 'mirror' ? 'prim' : 'both';
  const pid = `/run/${mode}.pid`;
  const start = `redis-server --port ${port} --dir ${disk}/${mode} --save 5 1 --maxclients 20 --requirepass secret --daemonize yes --pidfile ${pid}`;
  return {
    ...{ module: mode, mode, port, crowd: 30, hello: '' },
    edit: `printf '#!/bin/sh\\n${start}\\n' >bin/start_${role}
      printf '#!/bin/sh\\npkill -KILL -F ${pid}; exit 0\\n' >bin/stop_${role}`,
    // The servers of a farm share no data.
    ...(mode !== 'farm' && { write: `${redis} -p ${port} RPUSH list $i` }),
    ...(mode === 'mirror' && { save: `${redis} -p ${port} SAVE` }),
    read: `${redis} -p ${port} LRANGE list 0 -1`,
  };
}

export const limitApps: readonly LimitApp[] = [
  {
    ...{ module: 'postgresql', mode: 'mirror', port: 5432, crowd: 110 },
    hello: '\0\0\0\x17\0\x03\0\0user\0postgres\0\0',
    prepare: `echo 'host all all 10.0.0.0/8 trust' >>${disk}/postgresql/data/pg_hba.conf
      runuser -u postgres -- psql -c 'SELECT pg_reload_conf(); CREATE TABLE t (v int, p text); ALTER TABLE t ALTER p SET STORAGE EXTERNAL'`,
    write: `${psql} "INSERT INTO t VALUES ($i, repeat('x', 500000))"`,
    read: `${psql} 'SELECT v FROM t'`,
  },
  {
    ...{ module: 'mariadb', mode: 'mirror', port: 3306, crowd: 40, hello: '' },
    edit: "printf 'max_connections = 20\\nconnect_timeout = 300\\n' >>conf/my.cnf",
    prepare: `mariadb -e 'CREATE DATABASE s; CREATE TABLE s.t (v INT, p LONGTEXT); CREATE USER app; GRANT ALL ON s.* TO app'`,
    write: `${mariadb} "INSERT INTO s.t VALUES ($i, repeat('x', 500000))"`,
    read: `${mariadb} 'SELECT v FROM s.t'`,
  },
  {
    ...{ module: 'redis', mode: 'mirror', port: 6379, crowd: 30, hello: '' },
    edit: "echo 'maxclients 20' >>conf/redis.conf",
    write: `${redis} HSET numbers $i ${padding}`,
    read: `${redis} HKEYS numbers`,
  },
  {
    ...{ module: 'nginx_sqlite', mode: 'mirror', port: 80, ...nginx },
    write: `${curl} -d "$i ${padding}" http://$AT/notes`,
    read: `${curl} http://$AT/notes | cut -d' ' -f2`,
  },
  { module: 'nginx_farm', mode: 'farm', port: 8080, ...nginx, read: `${curl} http://$AT:8080/` },
  general('mirror', 7001),
  general('farm', 7002),
  general('light', 7003),
];
