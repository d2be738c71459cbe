/** Spoils what PostgreSQL needs on the secondary. */
import { spoil } from '../../support/lab/spoiled/table.ts';
import { moduleFolder, psql, runWitness } from '../../support/lab/spoiled/world.ts';

const library = '/usr/lib/postgresql/15/lib/auto_explain.so';

spoil('a secondary that could not run PostgreSQL', 'postgresql', [
  {
    name: 'the user has another number',
    spoil: `cp /etc/passwd /var/backups; sed -i -E 's/^(postgres:x):[0-9]+/\\1:4001/' /etc/passwd`,
    repair: 'cp /var/backups/passwd /etc',
    cause: /the number of the user postgres.*4001 on s2/,
  },
  {
    name: 'the locale of a setting is missing',
    given: `[ $(hostname) = s2 ] || ${psql} "ALTER SYSTEM SET lc_time = 'de_DE.UTF-8'"`,
    spoil: 'mv /usr/lib/locale/de_DE.utf8 /var/backups',
    repair: 'mv /var/backups/de_DE.utf8 /usr/lib/locale',
    cause: /s2.*the locale de_DE.UTF-8/,
    // The renumbered user cannot read the settings on s2, so the locale is known only from what s1 needs.
    causeAmongOthers: /on s2, the application needs the locale de_DE.utf8, which is missing/,
    blocks: true,
  },
  {
    name: 'the locale of a database is missing',
    given: `cp -r /usr/lib/locale/C.utf8 /usr/lib/locale/fr_FR.utf8
      [ $(hostname) = s2 ] || ${psql} "CREATE DATABASE french TEMPLATE template0 LOCALE 'fr_FR.UTF-8'"`,
    spoil: 'mv /usr/lib/locale/fr_FR.utf8 /var/backups',
    repair: 'mv /var/backups/fr_FR.utf8 /usr/lib/locale',
    cause: /s2.*the locale fr_FR.utf8/,
    blocks: true,
  },
  {
    name: 'a preloaded library is missing',
    given: `[ $(hostname) = s2 ] || ${psql} 'ALTER SYSTEM SET shared_preload_libraries = pg_stat_statements, auto_explain'`,
    spoil: `mv ${library} /var/backups`,
    repair: `mv /var/backups/auto_explain.so ${library}`,
    cause: /s2.*library auto_explain/,
    blocks: true,
  },
  {
    name: 'another program has the port',
    spoil: `systemd-run -u squatter python3 -m http.server -d /etc/shop 5432
      until ss -Hltn | grep -q :5432; do sleep 0.1; done`,
    repair: 'systemctl stop squatter',
    cause: /s2.*listens on port 5432/,
    blocks: true,
  },
  {
    name: 'nftables drops the port',
    spoil: `nft 'add table inet fw; add chain inet fw in { type filter hook input priority 0; }
      add rule inet fw in ct state established accept; add rule inet fw in tcp dport 5432 drop'`,
    repair: 'nft delete table inet fw',
    cause: /firewall.*port 5432/,
    blocks: true,
  },
  {
    name: "the distribution's unit is enabled",
    spoil: 'systemctl enable postgresql',
    repair: 'systemctl disable postgresql',
    cause: /s2.*The distribution starts postgresql/,
  },
  {
    name: 'the start script is missing',
    spoil: `mv ${moduleFolder}/bin/start_prim /var/backups`,
    repair: `mv /var/backups/start_prim ${moduleFolder}/bin`,
    cause: /bin\/start_prim/,
  },
  {
    name: 'the witness is dead',
    on: 'witness',
    spoil: 'pkill -KILL -s $(cat /run/witness.pid)',
    repair: runWitness,
    cause: /s2 cannot use the arbiter/,
  },
  {
    name: 'the module is stopped on the secondary',
    spoil: 'holdfast stop db',
    repair: 'holdfast start db',
    cause: /stopped on s2/,
    alone: true,
  },
]);
