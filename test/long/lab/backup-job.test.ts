/** Tests `backup set`, the schedule and its alerts on a real mirror. The tests build on each other. */
import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { newRecord, withFacts } from '../../../src/backup/record.ts';
import { textOf } from '../../../src/machine/places.ts';
import { restoreNotePaths } from '../../../src/backup/restore-note.ts';
import type { Backup, BackupSetup, BackupStatus } from '../../../src/contract/backup.ts';
import type { Host } from '../../../src/lab/host.ts';
import { pidOf } from '../../../src/lab/tool.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { keyId, noStores, secretKey, storeCommand } from '../../support/arbiter/stores.ts';
import { sharing } from '../../support/backup/sharing-host.ts';
import { dir, module, Pair } from '../../support/lab/pair-support.ts';
import { ProtectWorld } from '../../support/lab/protect.ts';
import { sh as succeed } from '../../support/lab/spoiled/world.ts';
import { agentCommand, eventually, skip } from '../../support/lab/support.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const holdfast = `${process.execPath} ${join(packageRoot, 'dist/programs/holdfast.js')}`;
const userconfig = '/etc/holdfast/modules/db/conf/userconfig.xml';
/** The lab's own folder may be below /dev, which a backup leaves out. */
const settings = `/var/tmp/holdfast-test-${process.pid}.conf`;

describe('the backups of a mirror', { skip, timeout: 900_000 }, () => {
  let pair: Pair;
  let repository: string;
  let password: string;
  const sh = async (host: Host, script: string): Promise<string> =>
    (await host.exec(['sh', '-c', `exec 2>&1; ${script}`], { check: false, timeoutMs: 90_000 }))
      .stdout;
  const said = (host: Host, line: string) => sh(host, `${holdfast} ${line}`);
  async function answer<T>(host: Host, line: string): Promise<T> {
    // restic has the lowest priority, so a busy machine can delay it for long.
    const script = `${holdfast} ${line} --json`;
    return JSON.parse((await host.exec(['sh', '-c', script], { timeoutMs: 90_000 })).stdout) as T;
  }
  const restic = (line: string, where = repository) =>
    sh(pair.a, `RESTIC_PASSWORD=${password} restic -q --no-cache -r ${where} ${line}`);
  const stored = (folder: string): string[] => fs.readdirSync(join(repository, folder));
  const until = (host: Host, what: string, holds: (status: BackupStatus) => unknown) =>
    eventually(
      what,
      async () => {
        const { backup } = await pair.status(host);
        return backup !== undefined && holds(backup) ? backup : null;
      },
      60_000,
    );
  async function alerts(host: Host): Promise<string> {
    const all = (await pair.cluster.client(host).status()).alerts;
    return all.flatMap(({ id }) => /backup-(\w+)/.exec(id)?.[1] ?? []).join();
  }

  /** Tells a server that its latest backup is two days old. */
  async function letTimePass(host: Host): Promise<void> {
    const { latest } = await until(host, 'the end of all work', ({ work }) => work.length === 0);
    const wallMs = Date.now() - 2 * 86_400_000;
    const facts = { latest: latest && { ...latest, wallMs } };
    const record = withFacts(newRecord(repository, wallMs), facts, Date.now());
    const json = { step: 'exchange', news: { node: host.name, record, work: [] } };
    await pair.cluster.client(host).ask({ method: 'POST', path: '/modules/db/backups/step', json });
  }

  /** Begins a backup that would take very long, and resolves when the primary sees its progress. */
  async function endlessBackup(primary: Host) {
    await sh(primary, `truncate -s 200G ${dir}/large; sync ${dir}/large`);
    const output = said(primary, 'backup now');
    await until(primary, 'progress', ({ work }) => work.some(({ doneBytes }) => doneBytes > 1e6));
    await sh(primary, `rm ${dir}/large; sync ${dir}`);
    return { output };
  }

  before(async () => {
    fs.writeFileSync(settings, 'setting');
    pair = await Pair.up({
      edit(xml) {
        return xml.replace('</service>', `<inspect><compare path="${settings}"/></inspect>$&`);
      },
    });
    repository = join(pair.lab.dir, 'repository');
    await pair.ready();
    await sh(pair.a, `cd ${dir}; echo one | tee file same; sync file same .`);
  });
  after(() => fs.rmSync(settings, { force: true }));
  after(() => pair.down());

  test('a place that only one server has is refused', async () => {
    assert.match(await said(pair.a, 'backup set db /run/own'), /HF-BACKUP-213/);
    assert.ok(!pair.a.exists('/run/own'));
  });

  test('so are other mistakes, which change nothing', async () => {
    const xml = pair.b.readFile(userconfig);
    await sh(pair.a, `ln -s ${dir} /run/link`);
    assert.match(await said(pair.a, 'backup now'), /HF-BACKUP-201/);
    assert.match(await said(pair.a, 'backup set db /run/link/backups'), /replicated directory/);
    assert.match(await said(pair.a, `backup set db ${pair.lab.dir}`), /contains other files/);
    pair.b.writeFile(userconfig, `${xml}<!-- an edit -->`);
    const refusal = await said(pair.a, `backup set db ${repository}`);
    const [, remedy = ''] = /HF-BACKUP-218[^]*`holdfast (.+)`/.exec(refusal) ?? [];
    await said(pair.a, remedy.replace('FILE', userconfig));
    assert.equal(pair.b.readFile(userconfig), xml, refusal);
    assert.equal(pair.a.readFile(userconfig), xml);
  });

  test('one command sets it up, and the application runs on', async () => {
    const client = pair.cluster.client(pair.a);
    const [last] = await client.events({ module, limit: 1 });
    const line = `backup set db ${repository} --keep 3 --rehearse off`;
    assert.match(await said(pair.a, line), /Keep the password somewhere else/);
    ({ password } = await answer<{ password: string }>(pair.b, 'backup password'));
    const events = await client.events({ module, after: last?.seq ?? 0 });
    assert.deepEqual(
      events.filter(({ kind }) => kind === 'transition'),
      [],
    );
    assert.equal((await answer<BackupSetup>(pair.b, line)).changed, false);
    const holders = await sh(pair.a, `grep -rl ${password} /etc/holdfast /var/l*/holdfast`);
    assert.doesNotMatch(holders, /^(?!.*alert-settings).+/m);
  });

  test('the password cannot be lost by mistake', async () => {
    const [, secret] = /secret="(.+?)"/.exec(pair.a.readFile(userconfig)) ?? [];
    const wrong = `echo wrong | ${holdfast} backup set db --password-file -`;
    assert.match(await sh(pair.a, wrong), /HF-BACKUP-204/);
    for (const [value, code] of [
      [null, 'HF-NOTIFY-004'],
      ['wrong', 'HF-BACKUP-204'],
    ]) {
      const call = {
        method: 'PUT',
        path: '/alerts/secret',
        json: { name: secret, value },
      } as const;
      await assert.rejects(pair.cluster.client(pair.a).ask(call), { code });
    }
  });

  test('the standby makes the first backup, and plain restic reads the next', async () => {
    const { latest } = await until(pair.a, 'the first backup', (one) => one.latest);
    assert.equal(latest?.node, 's2');
    // Neither its size nor its time of modification shows that this file has changed.
    await sh(
      pair.a,
      `cd ${dir}; touch -r file /run/t; echo two >file; touch -r /run/t file; sync file`,
    );
    const made = await answer<Backup>(pair.a, 'backup now');
    assert.deepEqual(await answer(pair.b, 'backup list'), [made, latest]);
    await restic('restore latest --tag holdfast=db --target /run/out');
    const restored = (path: string): string => pair.a.readFile(`/run/out${path}`);
    assert.equal(restored(`${dir}/file`), 'two\n');
    assert.equal(restored(settings), 'setting');
    assert.equal(restored(userconfig), pair.a.readFile(userconfig));
  });

  test('unchanged files are not read again', async () => {
    await sh(pair.a, `cd ${dir}; head -c 30M /dev/zero >same; sync same`);
    const bytesRead = async (): Promise<number> => {
      let most = 0;
      const timer = setInterval(() => {
        const one = pair.b.processes().find(({ command }) => command.startsWith('restic backup'));
        const counters = one === undefined ? '' : textOf(`/proc/${pidOf(one.id)}/io`);
        most = Math.max(most, Number(/rchar: (\d+)/.exec(counters)?.[1] ?? 0));
      }, 20);
      await answer(pair.a, 'backup now').finally(() => clearInterval(timer));
      return most;
    };
    assert.ok((await bytesRead()) > 2e6);
    assert.ok((await bytesRead()) < 2e6);
    assert.equal(stored('snapshots').length, 3, 'the first backup has expired');
  });

  test('a failure alerts on both servers until a backup succeeds', async () => {
    fs.renameSync(repository, `${repository}.away`);
    assert.match(await said(pair.a, 'backup now'), /HF-BACKUP-205/);
    assert.deepEqual([await alerts(pair.a), await alerts(pair.b)], ['failed', 'failed']);
    assert.match(await said(pair.a, 'doctor'), /s1 finds no repository/);
    fs.renameSync(`${repository}.away`, repository);
    await answer(pair.b, 'backup now');
    assert.deepEqual([await alerts(pair.a), await alerts(pair.b)], ['', '']);
  });

  test('a swap ends a backup without a trace, and the new standby repeats it', async () => {
    await answer(pair.a, 'backup set db --keep 100');
    const former = stored('snapshots');
    const { output } = await endlessBackup(pair.a);
    await pair.cluster.cli(pair.a, ['swap', module]);
    assert.match(await output, /HF-BACKUP-106/);
    const { latest } = await until(pair.b, 'a backup of s1', (one) => one.latest?.node === 's1');
    assert.deepEqual(
      stored('snapshots').filter((id) => !former.includes(id)),
      [latest?.id],
    );
    await eventually('no lock', async () => stored('locks').length === 0 || null, 60_000);
  });

  test('restic ends with its agent, and the next agent removes its lock', async () => {
    const former = stored('snapshots');
    const { output } = await endlessBackup(pair.b);
    pair.a.kill(agentCommand);
    assert.match(await output, /error\[HF-/);
    await eventually('no lock', async () => stored('locks').length === 0 || null, 60_000);
    assert.deepEqual(stored('snapshots'), former);
  });

  test('without a standby, the primary alerts, and the backup follows when that returns', async () => {
    const count = stored('snapshots').length;
    const { output } = await endlessBackup(pair.b);
    await pair.a.power();
    assert.match(await output, /error\[HF-/);
    await letTimePass(pair.b);
    await until(pair.b, 'a missed backup', ({ isOverdue }) => isOverdue);
    assert.equal(await alerts(pair.b), 'missed');
    assert.match(await said(pair.b, 'backup now'), /HF-BACKUP-210/);
    await pair.boot(pair.a);
    await until(pair.b, 'a backup', ({ isOverdue, work }) => !isOverdue && work.length === 0);
    assert.equal(stored('snapshots').length, count + 1);
    assert.equal(await alerts(pair.b), '');
    const record = (): string => pair.b.readFile('/var/lib/holdfast/modules/db/backups');
    await until(pair.b, 'the daily pruning', () =>
      /"facts".*"prunedWallMs":\d.*"stamps"/.test(record()),
    );
  });

  test("another cluster's backups must be adopted, and turning it off loses nothing", async () => {
    const other = join(pair.lab.dir, 'other');
    await restic('init', other);
    await restic(`backup --tag holdfast=db,cluster=other ${userconfig}`, other);
    const set = `echo ${password} | ${holdfast} backup set db ${other} --password-file -`;
    assert.match(await sh(pair.b, set), /HF-BACKUP-215/);
    assert.match(await sh(pair.b, `${set} --adopt`), /The latest backup is from/);
    await answer(pair.b, 'backup off');
    assert.equal((await pair.status(pair.a)).backup, undefined);
    assert.equal(fs.readdirSync(join(other, 'snapshots')).length, 1);
    const again = await answer<BackupSetup>(pair.a, `backup set db ${repository} --every off`);
    assert.equal(again.status?.latest?.node, 's1');
  });

  test('no backup expires by rules that nobody has chosen', async () => {
    const archive = join(pair.lab.dir, 'archive');
    const set = `backup set db ${archive} --every off --rehearse off`;
    for (const line of [`${set} --keep yearly=7`, 'backup now', 'backup off'])
      await answer(pair.b, line);
    assert.match(await said(pair.b, set), /keeping all[^]*until you give --keep/);
  });

  test('a moved repository keeps its password, which is still shown after `off`', async () => {
    const [from, to] = [join(pair.lab.dir, 'from'), join(pair.lab.dir, 'to')];
    await answer(pair.b, `backup set db ${from} --every off --rehearse off`);
    const made = await answer(pair.b, 'backup now');
    const shown = await answer(pair.b, 'backup password');
    fs.renameSync(from, to);
    await answer(pair.b, `backup set db ${to}`);
    assert.deepEqual(await answer(pair.a, 'backup list'), [made]);
    await answer(pair.b, 'backup off');
    assert.deepEqual(await answer(pair.a, `backup password ${to}/`), shown);
    assert.match(await said(pair.a, 'backup password /unknown'), /HF-BACKUP-219/);
  });

  test('none expires while a restore is unfinished', async () => {
    const place = join(pair.lab.dir, 'restored');
    const hosts = [pair.a, pair.b] as const;
    const [primary = pair.a, standby = pair.b] =
      (await pair.status(pair.a)).state === 'PRIM' ? hosts : hosts.toReversed();
    await answer(primary, `backup set db ${place} --every off --rehearse off --keep 1`);
    await answer(primary, 'backup now');
    const running = answer(primary, 'backup now');
    const pause = async () => standby.kill(/^restic backup/, 'SIGSTOP') || null;
    await eventually('restic', pause, 60_000);
    const [note = ''] = restoreNotePaths([dir]);
    await sh(primary, `touch ${note}; sync ${note}`);
    await eventually('the note', async () => standby.exists(note) || null, 60_000);
    standby.kill(/^restic backup/, 'SIGCONT');
    await running;
    await sh(primary, `rm ${note}; sync ${dir}`);
    assert.equal(fs.readdirSync(join(place, 'snapshots')).length, 2, 'its backup has expired');
  });

  test('a bucket works with the right credentials', { skip: noStores }, async () => {
    const host = pair.lab.host('wit');
    const listen = `${host.address()}:9000`;
    const url = `http://${listen}`;
    await host.spawn(storeCommand('minio', listen, host.kept('minio')), { stdio: 'ignore' });
    const ask = () => pair.sh(pair.b, `curl -f --noproxy '*' ${url}/minio/health/cluster`);
    await eventually('MinIO', async () => (await ask()).code === 0 || null, 60_000);
    const set = (key: string) => {
      pair.b.writeFile('/run/keys', `AWS_ACCESS_KEY_ID=${keyId}\nAWS_SECRET_ACCESS_KEY=${key}\n`);
      return said(
        pair.b,
        `backup set db s3:${url}/backups --every off --credentials-file /run/keys`,
      );
    };
    assert.match(await set('wrong'), /HF-BACKUP-205.*(?:signature|denied)/i);
    assert.match(await set(secretKey), /is backed up to s3:/);
    const made = await answer(pair.b, 'backup now');
    assert.deepEqual(await answer(pair.b, 'backup list'), [made]);
  });
});

describe('the backups of a protected unit', { skip: lacksForSystemd(), timeout: 600_000 }, () => {
  test('contain its configuration, and survive its extension', async (t) => {
    const world = new ProtectWorld();
    t.after(() => world.down());
    await world.up({ system: sharing() });
    const run = (script: string) => succeed(world.primary, script);
    await world.onBoth('echo A=1 >/etc/shop.env; mkdir /srv/more; touch /srv/more/file');
    await world.webServer('shop', 8001, 'EnvironmentFile=/etc/shop.env');
    assert.match(await world.protect('shop', 1), /shop is protected/);
    const pid = await world.primary.property('shop', 'MainPID');
    await run('holdfast backup set shop /mnt/backups --every off --rehearse off');
    await world.untilProtected('shop');
    assert.equal(await world.primary.property('shop', 'MainPID'), pid);
    await run('holdfast protect shop --dir /srv/more && holdfast backup now');
    const listing = await run('holdfast backup password | restic -r /mnt/backups ls latest');
    const wanted = ['/srv/more/file', '/etc/shop.env', '/etc/systemd/system/shop.service'];
    for (const path of wanted) assert.ok(listing.split('\n').includes(path), listing);
    assert.doesNotMatch(listing, /^\/(?:usr|etc\/holdfast\/pki)/m);
    const password = await run('holdfast backup password');
    assert.match(await run('holdfast unprotect shop'), /no longer backed up/);
    assert.equal(await run('holdfast backup password /mnt/backups'), password);
  });
});
