/** Destroys a cluster, and follows the manual on new servers, with only a repository and its password. */
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { sharing } from '../../support/backup/sharing-host.ts';
import { read } from '../../support/house/source.ts';
import { onDisk, ProtectWorld } from '../../support/lab/protect.ts';
import { dir, psql, sh } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const section = /^## If both servers are gone$[^]*?^## /m.exec(read('docs/operate/data-backup.md'));
const [restore = '', install = '', protect = '', resume = ''] = Array.from(
  section?.[0].matchAll(/```\n([^]*?)```/g) ?? [],
  ([, block]) => block?.replaceAll(/\broot\b/g, 'srv'),
);
/** A fresh server has such links already, such as MariaDB's /etc/mysql/my.cnf. */
const packagedLink = 'mkdir -p /etc/shop; ln -sf main.cf /etc/shop/link.cf';

describe('when both servers are gone', {
  skip:
    lacksForSystemd('postgresql', 'busybox-static') ||
    (!existsSync('/usr/bin/restic') && 'needs restic'),
  timeout: 900_000,
}, () => {
  let share = '';
  let world = new ProtectWorld();
  const passwords = new Map<string, string>();
  const attributes = () => sh(world.primary, `stat -c '%n %u %g %a' ${dir} ${dir}/data /etc/shop`);
  let formerAttributes = '';

  /** Types the commands of the manual, and checks that the backups go on beside the old one. */
  async function follow(module: string, ...blocks: string[]): Promise<void> {
    const { primary } = world;
    primary.writeFile('/srv/password', `${passwords.get(module)}\n`);
    const script = blocks.join('').replaceAll(/\bdb\b|\bUNIT\b/g, module);
    await sh(primary, script.replace('ADDRESS', '10.50.1.2 --timing vm'));
    await sh(primary, `holdfast backup now ${module}`);
    const all = JSON.parse(await sh(primary, `holdfast backup list ${module} --json`)) as unknown[];
    assert.ok(all.length >= 2);
    await sh(primary, `holdfast swap ${module}`);
  }

  before(async () => {
    share = mkdtempSync(join(tmpdir(), 'hf-share-'));
    await world.up({ system: sharing(share) });
    await world.serve('postgresql');
    await sh(world.witness, `${psql} 'UPDATE t SET v = 42'`);
    await world.onBoth(packagedLink);
    await world.webServer('wiki', 8080);
    await sh(world.primary, 'holdfast protect wiki --vip 10.50.1.2 --timing vm');
    await sh(world.primary, 'echo saved >/var/lib/wiki/v; sync /var/lib/wiki/v');
    for (const module of ['db', 'wiki']) {
      const set = `holdfast backup set ${module} /mnt/backups/${module} --every off --rehearse off`;
      await sh(world.primary, `${set}; holdfast backup now ${module}`);
      passwords.set(module, await sh(world.primary, `holdfast backup password ${module}`));
    }
    formerAttributes = await attributes();
    await world.down();
    world = new ProtectWorld();
    await world.up({ system: sharing(share) });
  });
  after(async () => {
    await world.down();
    rmSync(share, { recursive: true });
  });

  test('a ready-made module comes back with its data and configuration', async () => {
    await world.onBoth(packagedLink);
    await follow('db', restore, install, resume);
    assert.equal(await sh(world.witness, `${psql} 'SELECT v FROM t'`), '42');
    assert.equal(await sh(world.standby, 'cat /etc/shop/main.cf'), 'password = hunter2');
    assert.equal(await attributes(), formerAttributes);
  });

  test('a protected service comes back with its data and its unit', async () => {
    await world.onBoth(onDisk('/var/lib/wiki'));
    await follow('wiki', restore, protect, resume);
    await world.untilServed('10.50.1.2:8080/v', 'saved');
  });
});
