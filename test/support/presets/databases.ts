/** What the presets of the databases must find. */
import { unit } from '../lab/contract/row.ts';
import { onPrimary, onSecondary, type Subject } from './findings.ts';

const lines = (...all: string[]): string => `printf '%s\\n' '${all.join("' '")}'`;
const rejected = /rejects its configuration/;
const otherPort = /^risk At its next start, .* will not listen on the port.*$/;

/** `ready` must succeed without a line in the log, and must name a unit that is frozen. */
const checksHealth = (frozen: string, log: string): string =>
  `errors() { ${log} | grep -ciE 'fatal|denied|aborted|error' || true; }
  before=$(errors); $PRESET/ready >&2; $PRESET/inspect; [ $(errors) = $before ]
  systemctl kill -s STOP ${frozen}; said=$($PRESET/ready) && said=; systemctl kill -s CONT ${frozen}
  echo "$said" | grep '^${frozen} does not answer'`;

function postgresql(version: number): Subject {
  const bin = `/usr/lib/postgresql/${version}/bin`;
  const main = `/var/lib/postgresql/${version}/main`;
  const etc = `/etc/postgresql/${version}/two`;
  const second = `postgresql@${version}-two`;
  const psql = 'runuser -u postgres -- psql -v ON_ERROR_STOP=1 -p 5433';
  const set = (...all: string[]): string => `${lines(...all)} >${etc}/conf.d/site.conf`;
  const odd = `"a=b 'c' \\\\ü"`;
  const own = (...settings: string[]): string =>
    `systemctl stop own || true; ${unit('own', 'User=postgres', ...settings)}; systemctl start own`;
  return {
    packages: ['postgresql'],
    units: 'postgresql.service',
    situations: {
      'a cluster that does not run gives no answer': { problem: /-main\) does not run/ },
      'a second cluster has its data, its log and a tablespace elsewhere': {
        given: `for name in de_DE fr_FR; do cp -r /usr/lib/locale/C.utf8 /usr/lib/locale/$name.utf8; done
          install -d -o postgres /srv/wal '/srv/table space'
          pg_createcluster ${version} two -p 5433 -d /srv/two --locale C.UTF-8 -- -N -X /srv/wal
          systemctl daemon-reload; systemctl start postgresql
          ${psql} -c "CREATE TABLESPACE far LOCATION '/srv/table space'"`,
        data: [main, `${main}/pg_wal`, '/srv/two', '/srv/wal', '/srv/table space'],
        prints: new RegExp(`^same the version of PostgreSQL: ${version}$`, 'm'),
      },
      'one cluster is protected alone': {
        env: `SERVICES=postgresql@${version}-main`,
        data: [main, `${main}/pg_wal`],
      },
      'each cluster must answer': { given: checksHealth(second, 'cat /var/log/postgresql/*.log') },
      'a database with an odd name needs locales, an extension and libraries': {
        given: `export PGDATABASE=${odd}
          runuser -u postgres -- createdb -p 5433 -T template0 -l de_DE.UTF-8
          ${psql} -c 'CREATE EXTENSION hstore; CREATE TABLE t (v text COLLATE "fr_FR")' \
            -c 'ALTER SYSTEM SET shared_preload_libraries = auto_explain'`,
        prints:
          /^needs the locale:.* de_DE.utf8 fr_FR.utf8\nneeds .* hstore plpgsql\n(?=[^]*library: auto_explain$)[^]*library: hstore$/m,
      },
      'the secondary lists what it has': {
        env: onSecondary,
        data: [],
        prints: /library:.* hstore\b.*\nhas .* extension:.* hstore\b[^]*^has the locale:.* de_DE/m,
      },
      'commits will not be synced after the next start': {
        given: set('fsync = on', 'fsync = off', 'synchronous_commit = 0', 'full_page_writes = no'),
        problem: /^(missing .*-two\) has \w+=off at its next start.*\n?){3}$/,
      },
      'commits are not synced, although the file says so': {
        given: `systemctl restart ${second}; ${set('')}`,
        problem: /^(missing .*-two\) has \w+=off now.*\n?){3}$/,
      },
      'a role does not wait for its commits': {
        given: `systemctl restart ${second}
          ${psql} -c 'CREATE ROLE hasty; ALTER ROLE hasty SET synchronous_commit = off'`,
        problem: /^risk .*synchronous_commit=off for the role hasty.*$/,
      },
      'another port is pending': {
        given: `${psql} -c 'DROP ROLE hasty'; ${set('port = 5440')}`,
        env: `${onPrimary} PORT=5433`,
        problem: otherPort,
      },
      'another data directory is pending': {
        given: `echo "data_directory = '/srv/new'" >${etc}/conf.d/site.conf
          cp ${etc}/postgresql.conf /srv/kept; cat ${etc}/conf.d/site.conf >>${etc}/postgresql.conf`,
        problem: /works in \/srv\/two, but its next start would use \/srv\/new/,
      },
      'a setting is mistyped': {
        given: `cat /srv/kept >${etc}/postgresql.conf; ${set('bogus = 1')}`,
        problem: rejected,
      },
      'a password is demanded': {
        given: `${set('')}; ${psql} -c "ALTER ROLE postgres PASSWORD 'plum'"
          echo 'local all all scram-sha-256' >${etc}/pg_hba.conf; systemctl restart ${second}
          $PRESET/ready`,
        problem: /does not tell its settings.*\.pgpass.*no password supplied/,
      },
      'the password is given': {
        given: `runuser -u postgres -- sh -c 'umask 77; echo "*:*:*:*:plum" >~/.pgpass'`,
      },
      'a unit runs pg_ctl with options': {
        given: `install -d -o postgres /srv/own; runuser -u postgres -- ${bin}/initdb -N /srv/own
          ${own('Type=forking', 'Environment=PGDATA=/srv/own', `ExecStart=${bin}/pg_ctl start -w -o "-p 5500 -F"`)}`,
        env: 'SERVICES=own PORT=5500',
        data: ['/srv/own', '/srv/own/pg_wal'],
        problem: /^missing .* fsync=off now.*$/,
      },
      'a unit runs postgres itself': {
        given: own('Type=notify', `ExecStart=${bin}/postgres -D /srv/own -c port=5501`),
        env: 'SERVICES=own PORT=5501',
        data: ['/srv/own', '/srv/own/pg_wal'],
      },
      "a link names root's folder as a tablespace": {
        given: 'runuser -u postgres -- ln -s /etc/systemd /srv/own/pg_tblspc/7',
        env: 'SERVICES=own PORT=5501',
        data: ['/srv/own', '/srv/own/pg_wal'],
        problem: /^risk \S+\/7 does not count as data.*$/,
      },
      'a unit runs a script': {
        given: `rm /srv/own/pg_tblspc/7; echo '${bin}/pg_ctl start -w -D /srv/own -o -p5502' >/srv/start
          ${own('Type=oneshot', 'RemainAfterExit=yes', 'ExecStart=/bin/sh /srv/start')}; $PRESET/ready`,
        env: 'SERVICES=own PORT=5502',
        data: ['/srv/own', '/srv/own/pg_wal'],
      },
    },
  };
}

function mariadb(): Subject {
  const sql = 'mariadb -S /run/mysqld/two.sock -e';
  const base = ['datadir=/srv/two', 'port=3307', 'socket=/run/mysqld/two.sock', 'pid-file=two.pid'];
  const set = (...all: string[]): string =>
    `${lines('[mariadbd.two]', ...base, 'innodb_log_file_size=8M', ...all)} >/etc/mysql/mariadb.conf.d/90-two.cnf`;
  const runs = (...all: string[]): string => `${set(...all)}; systemctl restart mariadb@two`;
  const both = ['/var/lib/mysql', '/srv/two'];
  const unwritten = /^missing .*@two\) confirms commits before it writes.*$/;
  return {
    packages: ['mariadb-server'],
    units: 'mariadb.service,mariadb@two.service',
    situations: {
      'a server that does not run gives no answer': { problem: /\(mariadb\) does not run/ },
      'a second instance has its data elsewhere': {
        given: `install -d -o mysql /srv/two /srv/binary /srv/index /srv/relay /srv/tables
          systemctl start mariadb; ${runs()}`,
        data: both,
        prints: /^same the version of the database: 1\d\.\d+$/m,
      },
      'each instance must answer': {
        given: checksHealth('mariadb@two', 'journalctl -u "mariadb*" -t mariadbd'),
      },
      'commits are not written, although the file says so': {
        given: `${sql} 'SET GLOBAL innodb_flush_log_at_trx_commit = 0'`,
        problem: unwritten,
      },
      'commits will not be written after the next start': {
        given: `${sql} 'SET GLOBAL innodb_flush_log_at_trx_commit = 1'
          ${set('loose-innodb-flush-log-at-trx-commit = 0')}`,
        problem: unwritten,
      },
      'a binary log is not synced, and lies elsewhere': {
        given: runs(
          'log_bin=/srv/binary/b',
          'log_bin_index=/srv/index/i',
          'relay_log=/srv/relay/r',
        ),
        data: [...both, '/srv/binary', '/srv/index', '/srv/relay'],
        problem: /^unsynced .* sync_binlog=1.*$/,
      },
      'a table lies elsewhere, and a plug-in has options': {
        given: `${runs()}; ${sql} "INSTALL SONAME 'server_audit'; CREATE DATABASE d;
          CREATE TABLE d.t (v INT) DATA DIRECTORY '/srv/tables'"; ${set('server_audit_logging=0')}`,
        data: [...both, '/srv/tables/d'],
        prints: /^needs the database plug-in:.* server_audit.so/m,
      },
      'the secondary knows the options of that plug-in': {
        env: onSecondary,
        data: [],
        prints: /^has the database plug-in:.* server_audit.so/m,
      },
      'a binary log would be named after the server': {
        given: set('log_bin', 'sync_binlog=1', 'pid-file=s1.pid'),
        problem: /^missing .* Set log_bin=s1-bin.*$/,
      },
      'another port is pending': {
        given: set('port=3308'),
        env: `${onPrimary} PORT=3307`,
        problem: otherPort,
      },
      'another data directory is pending': {
        given: set('datadir="/srv/new one"'),
        problem: /its next start would use \/srv\/new one\./,
      },
      'a setting is mistyped': { given: set('bogus=1'), env: onSecondary, problem: rejected },
      'root needs a password': {
        given: `${set()}; ${sql} "CREATE USER asker@localhost IDENTIFIED BY 'plum';
          ALTER USER root@localhost IDENTIFIED BY 'pear'"; $PRESET/ready`,
        problem: /@two\) does not tell its settings.*\/root\/\.my\.cnf.*Access denied/,
      },
      'a user without privileges is given, beside an option for the interactive client': {
        given: `${lines('[client]', 'user=asker', 'password=plum', 'table')} >/root/.my.cnf
          $PRESET/ready`,
        env: 'SERVICES=mariadb@two',
        data: ['/srv/two', '/srv/tables/d'],
      },
    },
  };
}

function redis(name: 'redis' | 'valkey'): Subject {
  const second = `${name}-server@two`;
  const folder = `/var/lib/${name}/second one`;
  const cli = `REDISCLI_AUTH='plum "7\\ü' ${name}-cli -e -p 6380`;
  const durable = ['appendonly yes', 'APPENDFSYNC Always'];
  const base = [
    'port 6380',
    `dir "${folder}"`,
    'requirepass "plum \\"7\\\\\\xc3\\xbc"',
    ...durable,
  ];
  const set = (...all: string[]): string => `${lines(...base, ...all)} >/etc/${name}/site.inc`;
  const runs = (...all: string[]): string => `${set(...all)}; systemctl restart ${second}`;
  const data = [`/var/lib/${name}`, folder].flatMap((one) => [one, `${one}/appendonlydir`]);
  const noSecret = /^(?![^]*plum)/;
  return {
    packages: ['redis-server'],
    units: `${name}-server.service ${second}.service`,
    situations: {
      'as shipped, writes are not stored': {
        given: `systemctl start ${name}-server`,
        env: `SERVICES=${name}-server`,
        problem: /^missing Redis .* confirms writes before.*$/,
      },
      'the remedy was applied without CONFIG REWRITE': {
        given: `${name}-cli CONFIG SET appendonly yes appendfsync always`,
        env: `SERVICES=${name}-server`,
        problem: /^missing After its next start, .* confirms writes before.*$/,
      },
      'a second instance has an included file, a password and another directory': {
        given: `${name}-cli CONFIG REWRITE; install -d -o ${name} '${folder}'
          echo 'include /etc/${name}/*.inc' >/etc/${name}/${name}-two.conf; ${runs()}`,
        data,
        prints: noSecret,
      },
      'each instance must answer': { given: checksHealth(second, `cat /var/log/${name}/*`) },
      'writes are not synced, although the file says so': {
        given: `${cli} CONFIG SET appendfsync everysec`,
        problem: /^missing Redis .*@two\) confirms writes before.*$/,
      },
      'a later line undoes an earlier one': {
        given: `${cli} CONFIG SET appendfsync always; ${set('  appendfsync "everysec"\r')}`,
        env: onSecondary,
        problem: /^missing After its next start, .*@two\) confirms writes before.*$/,
      },
      'syncs pause during a rewrite': {
        given: set('no-appendfsync-on-rewrite yes'),
        problem: /^unsynced .*$/,
      },
      'another port is pending': {
        given: set('port 6381'),
        env: `${onPrimary} PORT=6380`,
        problem: otherPort,
      },
      'another log is pending': { given: set('appenddirname new'), problem: /not find its data/ },
      'an included file is missing': {
        given: set('include /etc/gone.conf'),
        problem: /cannot read its configuration \/etc\/gone.conf/,
      },
      'CONFIG is renamed, and there is only a socket': {
        given: runs('rename-command CONFIG plum2', 'port 0', 'unixsocket /tmp/two.sock'),
        data,
        prints: noSecret,
      },
      'only a named user may log in': {
        given: `${runs('user default off', 'user asker on >plum3 +config|get')}; $PRESET/ready`,
        problem: /does not answer CONFIG GET.*\/root\/\.redis-login/,
        prints: noSecret,
      },
      'that user is given': { given: 'echo asker plum3 >/root/.redis-login', data },
      'a unit overrides the file': {
        given: `${set()}; ${unit('own', `ExecStart=/usr/bin/${name}-server /etc/${name}/site.inc --appendfsync no`)}`,
        env: `${onSecondary} SERVICES=own`,
        problem: /\(own\) confirms writes before/,
      },
    },
  };
}

export const databaseSubjects = (debian: 12 | 13): Record<string, Subject> => ({
  postgresql: postgresql(debian === 12 ? 15 : 17),
  mariadb: mariadb(),
  redis: redis(debian === 12 ? 'redis' : 'valkey'),
});
