/** Presets for databases and message brokers. */
import { type Preset, soundConfiguration } from './preset.ts';

export const mosquitto: Preset = {
  name: 'mosquitto',
  units: ['mosquitto'],
  mode: 'mirror',
  directories: [
    {
      printedBy: `cat /etc/mosquitto/mosquitto.conf /etc/mosquitto/conf.d/*.conf | sed -n 's/^persistence_location\\s*//p' | tail -n 1`,
    },
  ],
  compare: ['/etc/mosquitto'],
  // Mosquitto syncs its new store, but not the renaming that puts it in place.
  ack: 'strict',
  ready: { port: 1883 },
  files: [
    {
      path: '/etc/mosquitto/conf.d/zz-holdfast.conf',
      text: 'persistence true\nautosave_on_changes true\nautosave_interval 1\n',
    },
  ],
  unitSettings: ['Environment="LD_PRELOAD=%HOLDFAST%/build/Release/holdfast-mosquitto.so"'],
  prerequisites: [
    {
      // A process that has just begun or ended has no libraries at all.
      check: `for unit in $SERVICES; do case $unit in mosquitto*) systemctl show -p Environment "$unit" | grep -q holdfast-mosquitto || exit; systemctl is-active "$unit" || continue; case $(cat "/proc/$(systemctl show -p MainPID --value "$unit")/maps") in *holdfast-mosquitto*) ;; *libssl*) exit 1 ;; esac ;; esac; done`,
      problem: 'Mosquitto lacks the library that makes it save a message before it confirms it.',
      remedy:
        'Restore holdfast.conf in the drop-in folder of its unit as the manual shows, let AppArmor allow the library, and restart the module.',
      needsCopy: true,
    },
    {
      check: `cat /etc/mosquitto/mosquitto.conf /etc/mosquitto/conf.d/*.conf | grep -E '^\\s*persistence\\s' | tail -n 1 | grep -qw true`,
      problem:
        'Mosquitto has persistence turned off, so it can confirm no message or subscription.',
      remedy: 'Set `persistence true` in /etc/mosquitto/conf.d/zz-holdfast.conf, and reload it.',
      needsCopy: true,
    },
    {
      check: `! cat /etc/mosquitto/mosquitto.conf /etc/mosquitto/conf.d/*.conf | grep -E '^\\s*memory_limit\\s' | tail -n 1 | grep -q '[1-9]'`,
      problem: 'Mosquitto has a memory limit, at which it saves only a part of its store.',
      remedy: 'Remove `memory_limit` from its configuration, and restart the module.',
      needsCopy: true,
    },
  ],
  notes: [
    'Mosquitto will save its whole store at each change and before each confirmation instead of every 30 minutes, so it will confirm far fewer messages a second.',
  ],
};

/** Returns a command that succeeds if `test` does for each cluster that the units start. It can use `setting NAME`. */
const forClusters = (test: string): string =>
  `setting() { "/usr/lib/postgresql/$version/bin/postgres" -C "$1" --config-file="$conf/postgresql.conf"; }; pg_lsclusters -h | while read -r version name _; do conf=/etc/postgresql/$version/$name; case " $SERVICES " in *" postgresql"[.\\ ]*) grep -qx auto "$conf/start.conf" ;; *"@$version-$name"[.\\ ]*) ;; *) false ;; esac || continue; ${test} || exit; done`;

export const postgresql: Preset = {
  name: 'postgresql',
  units: ['postgresql'],
  mode: 'mirror',
  directories: [
    {
      // The log and tablespaces may be links to other places.
      printedBy: `pg_lsclusters -h | while read -r version name _ state _; do case "$state $SERVICES " in online*" postgresql"[.\\ ]* | online*"@$version-$name"[.\\ ]*) data=$(pg_conftool -s "$version" "$name" show data_directory) && readlink -e "$data" "$data/pg_wal" "$data"/pg_tblspc/*;; esac; done`,
    },
  ],
  compare: ['/etc/postgresql'],
  ack: 'fsync',
  prerequisites: [
    soundConfiguration(
      '/usr/lib/postgresql/VERSION/bin/postgres -C port -D /etc/postgresql/VERSION/CLUSTER',
      forClusters('setting port'),
    ),
    {
      check: forClusters(
        `[ "$(setting ssl)" != on ] || { setting ssl_cert_file; setting ssl_key_file; } | grep ^/ | grep -vF "$(setting data_directory)/" | xargs -rd '\\n' ls -L`,
      ),
      problem: 'The certificate or the key that postgresql.conf names is missing.',
      remedy: 'Copy it from the other server.',
    },
    {
      check: `ports=$(${forClusters('setting port')}) || exit 0; [ -z "$PORT" ] || echo "$ports" | grep -qx "$PORT"`,
      problem: 'At its next start, PostgreSQL will not listen on the port that the module checks.',
      remedy: 'Give <ready> and the variable PORT the port in postgresql.conf.',
    },
  ],
};

export const mariadb: Preset = {
  name: 'mariadb',
  units: ['mariadb', 'mysql', 'mysqld'],
  mode: 'mirror',
  directories: [
    {
      printedBy: `mariadbd --verbose --help 2>/dev/null | sed -nE 's,^(datadir|innodb-(data-home-dir|log-group-home-dir|undo-directory)) +/,/,p'`,
    },
  ],
  compare: ['/etc/mysql'],
  ack: 'fsync',
  prerequisites: [
    soundConfiguration('mariadbd --verbose --help --datadir=/nonexistent >/dev/null'),
  ],
  notes: [
    'Only InnoDB tables keep every commit, and only with innodb_flush_log_at_trx_commit=1, which is the default.',
  ],
};

export const redis: Preset = {
  name: 'redis',
  units: ['redis-server', 'redis'],
  mode: 'mirror',
  directories: [
    { printedBy: `sed -n 's/^dir\\s\\+//p' /etc/redis/redis.conf | tail -n 1 | tr -d '"'` },
  ],
  compare: ['/etc/redis'],
  ack: 'fsync',
  prerequisites: [
    {
      // A drop-in file cannot do this: Redis starts empty if it is told to read a log that it has not yet written.
      check: `grep -qiE '^appendonly\\s+yes' /etc/redis/redis.conf && grep -qiE '^appendfsync\\s+always' /etc/redis/redis.conf`,
      problem: 'Redis confirms writes before it stores them, so a takeover would lose them.',
      remedy:
        'Run `redis-cli config set appendonly yes appendfsync always` and `redis-cli config rewrite` on both servers.',
    },
  ],
};
