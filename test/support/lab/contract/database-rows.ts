/** Rows of the contract test for databases with a second instance, whose data is not in the usual place. */
import type { Row } from './row.ts';
import { presetRows } from './rows.ts';

const { postgresql, mariadb, redis } = presetRows;

/** Returns a client that stores each number in both instances, and lists those that both have. */
function inBoth({ request, stored = '' }: Row, portOption: string) {
  const second = (script: string): string => script.replace('$HOST', `$& ${portOption}`);
  return {
    request: `${request} && ${second(request)}`,
    stored: `one=$(${stored}) && two=$(${second(stored)}) && echo "$one" | grep -Fxe "$two"`,
  };
}

/** Returns the row for Redis or Valkey. Its unit may write only where a drop-in allows it. */
export const secondStore = (name: 'redis' | 'valkey'): Row => ({
  ...redis,
  ...inBoth(redis, '-p 6380'),
  given: `${redis.given.replaceAll('redis', name)}
    install -d -o ${name} /srv/${name}-two; mkdir /etc/systemd/system/${name}-server@two.service.d
    printf '%s\\n' [Service] ReadWritePaths=/srv/${name}-two >/etc/systemd/system/${name}-server@two.service.d/site.conf
    printf '%s\\n' 'include /etc/${name}/${name}.conf' 'port 6380' 'dir /srv/${name}-two' 'pidfile ""' >/etc/${name}/${name}-two.conf`,
  onDisk: `/var/lib/${name}`,
  running: `${name}-server ${name}-server@two`,
  command: redis.command.replace('redis-server', `${name}-server ${name}-server@two`),
  processes: /-server \S+:6380/,
});

/** They fill the first instance again, so they need a lab in which its own row has not run. */
export const databaseRows = {
  'postgresql-second': {
    ...postgresql,
    ...inBoth(postgresql, '-p 5433'),
    given: `${postgresql.given}; version=$(ls /etc/postgresql); install -d -o postgres /srv/pg-wal
      pg_createcluster $version two -p 5433 -d /srv/pg-two -o 'listen_addresses=*' --locale C.UTF-8 -- -N -X /srv/pg-wal
      cp /etc/postgresql/$version/main/pg_hba.conf /etc/postgresql/$version/two; systemctl daemon-reload`,
    fill: `${postgresql.fill}; ${postgresql.fill} -p 5433`,
    processes: /postgres -D \/srv\/pg-two|^postgres: \d+\/two/,
  },
  // The binary log is not synced, so only ack="strict" keeps its commits.
  'mariadb-second': {
    ...mariadb,
    ...inBoth(mariadb, '-P 3307'),
    // The second instance is installed beforehand, because a starting MariaDB deletes the temporary tables of others.
    given: `${mariadb.given}; install -d -o mysql /srv/maria-two /srv/maria-binary
      printf '%s\\n' [mariadbd.two] datadir=/srv/maria-two log_bin=/srv/maria-binary/bin port=3307 \
        socket=/run/mysqld/two.sock pid-file=/run/mysqld/two.pid innodb_log_file_size=8M >/etc/mysql/mariadb.conf.d/91-two.cnf
      mariadb-install-db --defaults-group-suffix=.two --user=mysql --rpm`,
    running: 'mariadb mariadb@two',
    fill: `${mariadb.fill}; ${mariadb.fill} -S /run/mysqld/two.sock`,
    command: mariadb.command.replace('mariadb', 'mariadb mariadb@two'),
    processes: /^\S*mariadbd.*\.two/,
  },
  'redis-second': secondStore('redis'),
} satisfies Record<string, Row>;
