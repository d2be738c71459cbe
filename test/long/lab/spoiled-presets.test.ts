/** Changes applications after `protect`, as administrators do. What a takeover would not survive must end the verdict "protected". */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { preparation, type Row, vip } from '../../support/lab/contract/row.ts';
import { presetRows } from '../../support/lab/contract/rows.ts';
import { sh, World } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

type Way = readonly [
  name: string,
  on: 'both' | 'primary' | 'standby',
  spoil: string,
  repair: string,
  cause: RegExp,
];

/** Returns the scripts that add lines to a file, and that remove them again. */
const added = (file: string, lines: string): [string, string] => [
  `cp ${file} /var/backups/former; printf '${lines}\\n' >>${file}`,
  `cat /var/backups/former >${file}`,
];

const conf = '$(echo /etc/postgresql/*/main/postgresql.conf)';
const sql = 'runuser -u postgres -- psql -c';
const setSync = 'REDISCLI_AUTH=secret redis-cli CONFIG SET appendfsync';
const instance = 'postgresql@$(ls /etc/postgresql)-main';
const [secure, insecure] = added(
  conf,
  'ssl = on\\nssl_cert_file = \\047/etc/db.pem\\047\\nssl_key_file = \\047/etc/db.pem\\047',
);
const [share, unshare] = added('/etc/samba/smb.conf', '[new]\\npath = /srv/new share');
const dropIn = '/etc/systemd/system/mosquitto.service.d/holdfast.conf';
const rejected = /rejects its configuration/;

// biome-ignore format: a table
const ways = {
  samba: [
    ['a new share', 'both', `mkdir '/srv/new share'; ${share}`, unshare, /data in \/srv\/new share, which is not replicated/],
    ['a user without an account on the secondary', 'primary', `useradd -u 4100 eve; printf 'a\\na\\n' | smbpasswd -sa eve`, 'smbpasswd -x eve', /eve=4100 on s1, but .*eve=none on s2/],
  ],
  postgresql: [
    ['a mistyped setting', 'both', ...added(conf, 'shared_bufers = 256MB'), rejected],
    ['another port', 'both', ...added(conf, 'port = 5440'), /will not listen on the port/],
    ['a key that only the primary has', 'both', `${secure}; [ $(hostname) = s2 ] || touch /etc/db.pem`, `${insecure}; rm -f /etc/db.pem`, /^(?![^]*on s1.*the key that)[^]*on s2.*the key that postgresql.conf names/],
    ['commits that are not synced', 'primary', `${sql} 'ALTER SYSTEM SET fsync = off'`, `${sql} 'ALTER SYSTEM RESET fsync'`, /fsync=off at its next start/],
    ['a locale that only the primary has', 'primary', `cp -r /usr/lib/locale/C.utf8 /usr/lib/locale/de_DE.utf8; ${sql} "CREATE DATABASE de TEMPLATE template0 LOCALE 'de_DE.UTF-8'"`, `${sql} 'DROP DATABASE de'`, /s2.*the locale de_DE.utf8/],
    ['an extension that only the primary has', 'both', `if [ $(hostname) = s1 ]; then ${sql} 'CREATE EXTENSION hstore'; else rm /usr/lib/postgresql/*/lib/hstore.so; fi`, `[ $(hostname) = s2 ] || ${sql} 'DROP EXTENSION hstore'`, /s2.*library hstore/],
    ['a masked instance', 'standby', `systemctl mask ${instance}`, `systemctl unmask ${instance}`, /s2.*postgresql@.*masked/],
  ],
  apache: [['a mistyped setting', 'both', ...added('/etc/apache2/apache2.conf', 'Bogus on'), rejected]],
  redis: [
    ['a later line that ends the syncs', 'both', ...added('/etc/redis/redis.conf', 'appendfsync everysec'), /next start.*confirms writes before/],
    ['syncs that were ended at run time', 'primary', `${setSync} no`, `${setSync} always`, /confirms writes before/],
  ],
  mosquitto: [
    ['no library', 'both', `mv ${dropIn} /var/backups; systemctl daemon-reload`, `mv /var/backups/holdfast.conf ${dropIn}; systemctl daemon-reload`, /lacks the library/],
    ['no persistence', 'both', ...added('/etc/mosquitto/conf.d/zz-holdfast.conf', 'persistence false'), /persistence turned off/],
    ['a memory limit', 'both', ...added('/etc/mosquitto/conf.d/zz-holdfast.conf', 'memory_limit 900000000'), /has a memory limit/],
  ],
} satisfies Record<string, readonly Way[]>;

const skip = lacksForSystemd(
  'samba',
  'smbclient',
  'postgresql',
  'apache2',
  'redis-server',
  'mosquitto',
  'mosquitto-clients',
);

describe('changes after protect', { skip, timeout: 1_800_000 }, () => {
  const world = new World();
  const names = Object.keys(ways) as (keyof typeof ways)[];
  const rowOf = (name: keyof typeof ways): Row => presetRows[name];
  const at = (name: keyof typeof ways): string => world.lab.vip(names.indexOf(name) + 1);
  const run = (on: Way[1], script: string) =>
    on === 'both' ? world.onBoth(script) : sh(world[on], script);

  before(async () => {
    await world.up({ front: true });
    await world.onBoth('echo "127.0.1.1 $(hostname)" >>/etc/hosts');
    for (const name of names) {
      const row = rowOf(name);
      await world.onBoth(`${preparation(row)}; systemctl enable --now ${row.running}`);
      await sh(world.primary, row.fill ?? '');
      await sh(world.primary, `holdfast ${row.command.replace(vip, at(name))} -m ${name} >&2`);
    }
  });
  after(() => world.down());

  for (const module of names) {
    for (const [name, on, spoil, repair, cause] of ways[module]) {
      test(`${module} is at risk with ${name}`, async () => {
        await world.untilProtected(module);
        await run(on, spoil);
        try {
          await world.until(async () => assert.match(await world.inspected(module), cause), 20_000);
        } finally {
          await run(on, repair);
        }
      });
    }
  }

  test('after the repairs, the mirrors are protected, and survive a power cut', async () => {
    const mirrors = names.filter((name) => rowOf(name).mode === 'mirror');
    const ask = (name: keyof typeof ways, script = '') =>
      sh(world.witness, `HOST=${at(name)}; N=7; ${script}`);
    for (const name of names) await world.untilProtected(name);
    for (const name of mirrors) await ask(name, rowOf(name).request);
    await world.primary.power();
    for (const name of mirrors)
      await world.until(async () => assert.equal(await ask(name, rowOf(name).stored), '7'));
  });
});
