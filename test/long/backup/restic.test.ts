/** Tests snapshots, retention and locks with the restic in PATH. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { after, before, beforeEach, describe, test, type TestContext } from 'node:test';
import { findContents } from '../../../src/backup/contents.ts';
import { repositoryOf } from '../../../src/backup/repository.ts';
import { askRestic, idOf, removeStaleLocks, runRestic } from '../../../src/backup/restic.ts';
import { resticRestore } from '../../../src/backup/restore-repository.ts';
import * as snapshots from '../../../src/backup/snapshots.ts';
import { pathsBelow } from '../../../src/system/paths.ts';
import { RestServer } from '../../support/backup/rest-server.ts';
import { freeze } from '../../support/freeze.ts';
import { eventually, skip } from '../../support/lab/support.ts';

describe('restic', { skip, timeout: 600_000 }, () => {
  // The usual folder may be below /dev, whose files never count as configuration.
  const root = fs.mkdtempSync('/var/tmp/holdfast-restic-');
  const data = join(root, 'da,ta = 100% [ü] ');
  const user = { module: 'db', node: 's1', paths: pathsBelow(root) };
  const repository = repositoryOf(
    { ...user, secretOf: (name) => (name === 's' ? 'password' : null) },
    { repository: join(root, 'repository'), secret: 's' },
  );
  const stored = (folder: string): string[] =>
    fs.readdirSync(join(repository.location, folder)).filter((name) => name.length === 64);
  const usual = { kind: 'regular', cluster: 'c', files: [], earlier: [] } as const;

  /** Returns the id of the new snapshot. */
  async function save(order: Partial<snapshots.SaveOrder> = {}, who = {}): Promise<string> {
    const former = stored('snapshots');
    const whole = { ...usual, attempt: randomUUID(), dirs: [{ dir: data, path: data }], ...order };
    await snapshots.saveSnapshot({ ...repository, ...who }, whole, { isBackground: true });
    return stored('snapshots').find((id) => !former.includes(id)) ?? '';
  }

  /** Starts a restic that keeps its lock. */
  async function lock(program = 'restic') {
    const child = spawn(program, ['backup', '--stdin', '--quiet'], { env: repository.env });
    await eventually('a lock', async () => stored('locks')[0] ?? null, 30_000);
    const kill = async (): Promise<void> => {
      if (child.kill('SIGKILL')) await once(child, 'exit');
    };
    return { child, kill };
  }

  before(async () => {
    fs.mkdirSync(data);
    fs.writeFileSync(join(data, 'file'), 'first');
    await runRestic(repository, ['init']);
  });
  beforeEach(() => {
    for (const folder of ['snapshots', 'locks'])
      for (const id of stored(folder)) fs.rmSync(join(repository.location, folder, id));
  });
  after(() => fs.rmSync(root, { recursive: true }));

  test('each failure has its code', async () => {
    const bin = join(root, 'bin');
    fs.mkdirSync(bin);
    for (const name of ['setpriv', 'choom']) fs.symlinkSync(`/usr/bin/${name}`, join(bin, name));
    for (const [env, code] of [
      [{ PATH: bin }, 'HF-BACKUP-202'],
      [{ RESTIC_PASSWORD: 'wrong' }, 'HF-BACKUP-204'],
      [{ RESTIC_REPOSITORY: join(root, 'none') }, 'HF-BACKUP-205'],
    ] as const)
      await assert.rejects(idOf({ ...repository, env: { ...repository.env, ...env } }), { code });
    assert.deepEqual(await snapshots.listBackups(repository), []);
  });

  test('a backup has the data behind a link, and the configuration that is not ignored', async () => {
    const [dir, app, moduleRoot] = [join(root, 'link'), join(root, 'app'), join(root, 'module')];
    for (const file of ['app/conf/a', 'app/b', 'app/own/c', 'module/xml'])
      fs.cpSync(join(data, 'file'), join(root, file));
    fs.symlinkSync(data, dir);
    const scope = { paths: [app, join(root, 'absent')], ignored: [join(app, 'own')], units: [] };
    const contents = await findContents({ ...scope, dirs: [dir], moduleRoot });
    assert.deepEqual(contents.files, [moduleRoot, join(app, 'b'), join(app, 'conf')]);
    await save({ ...contents, attempt: 'a' });
    const backup = await snapshots.backupFrom(repository, 'a');
    assert.equal(await snapshots.sizeOf(repository, backup), 4 * 'first'.length);
    assert.deepEqual(backup.dirs, [{ dir, path: data }]);
  });

  test('only a backup of the same server spares reading a file', async () => {
    const own = await save();
    await save({}, { node: 's2' });
    const id = await save({ earlier: await snapshots.listBackups(repository) });
    const text = await runRestic(repository, ['cat', 'snapshot', '--quiet', id]);
    assert.equal((JSON.parse(text) as { parent?: string }).parent, own, 'it has the wrong parent');
  });

  test('a missing or unreadable file leaves no snapshot', async () => {
    // The first byte of this file cannot be read, not even by root.
    for (const file of [join(root, 'absent'), `/proc/${process.pid}/mem`]) {
      const large = join(root, 'large');
      fs.writeFileSync(large, '');
      fs.truncateSync(large, 200 << 20);
      await assert.rejects(save({ files: [file, large] }), { code: 'HF-BACKUP-207' });
      assert.deepEqual(stored('snapshots'), []);
    }
  });

  test('retention counts both servers, spares all else, and is not fooled by a failure', async () => {
    const others = [
      await save({ cluster: 'other' }),
      await save({}, { module: 'db2' }),
      await save({ kind: 'beforeRestore' }),
    ];
    await save({}, { node: 's2' });
    const good = await save();
    await save({ attempt: 'failed' });
    const knowing = { ...repository, rejected: ['failed'] };
    assert.equal((await snapshots.listBackups(knowing))[0]?.id, good, 'a failure is listed');
    await snapshots.forgetExpired(knowing, 'c', 'last=1');
    assert.deepEqual(stored('snapshots').sort(), [...others, good].sort(), 'the wrong ones stay');
    await snapshots.prune(repository);
  });

  /** Returns a new repository on a server with a certificate of its own. */
  async function remote(t: TestContext) {
    const server = await RestServer.start(root);
    t.after(() => server.close());
    const secrets = { s: 'two\nlines\n', 's.credentials': `RESTIC_CACERT=${server.certificate}` };
    const secretOf = (name: string) => secrets[name as keyof typeof secrets];
    const distant = repositoryOf(
      { ...user, secretOf },
      { repository: server.location, secret: 's' },
    );
    fs.writeFileSync(join(root, 'password'), secrets.s);
    const { RESTIC_PASSWORD: _password, ...env } = distant.env;
    await runRestic({ ...distant, env }, ['init', `--password-file=${root}/password`]);
    return { server, distant };
  }

  test('retention fails if the repository refuses to remove anything', async (t) => {
    const { server, distant } = await remote(t);
    await snapshots.forgetExpired(distant, 'c', 'last=1');
    for (const attempt of ['failed', 'good']) await save({ attempt }, distant);
    server.isAppendOnly = true;
    const failure = { code: 'HF-BACKUP-203' };
    await assert.rejects(snapshots.forgetExpired(distant, 'c', 'last=1'), failure);
    await assert.rejects(snapshots.forgetRejected({ ...distant, rejected: ['failed'] }), failure);
  });

  test('a restore reads back many small files with few requests', async (t) => {
    const { server, distant } = await remote(t);
    const dir = fs.mkdtempSync(join(root, 'mails-'));
    for (let n = 0; n < 300; n++) fs.writeFileSync(join(dir, `${n}`), randomUUID());
    await save({ attempt: 'present', dirs: [{ dir, path: dir }] }, distant);
    const present = await snapshots.backupFrom(distant, 'present');
    const task = { repository: distant, dirs: [dir], skip: [], mountPoint: '', onProgress() {} };
    const saving = (id: string) =>
      resticRestore({
        ...task,
        signal: t.signal,
        save: async () => ({ ...present, id }),
      }).savePresent();
    const cached = () => fs.readdirSync(distant.env['RESTIC_CACHE_DIR'] ?? '');
    const before = cached();
    await saving(present.id);
    assert.ok(server.dataReads > 0 && server.dataReads < 5, `${server.dataReads} requests`);
    assert.deepEqual(cached(), before);
    await assert.rejects(saving('0'.repeat(64)));
  });

  test('the lock of a running restic is respected, and that of a killed one is removed', async () => {
    const { kill } = await lock();
    const forget = () => snapshots.forgetExpired(repository, 'c', 'within=2d daily=1');
    try {
      await assert.rejects(forget(), { code: 'HF-BACKUP-206' });
    } finally {
      await kill();
    }
    await forget();
    assert.deepEqual(stored('locks'), []);
  });

  test('a lock that has just been removed is not waited for', { timeout: 20_000 }, async () => {
    await assert.rejects(askRestic(repository, ['cat', 'lock', 'a'.repeat(64)]), /no such file/);
  });

  test('another program with the process id of a lock gets no signal', async () => {
    const folders = (process.env['PATH'] ?? '').split(':');
    const program = join(root, 'application');
    fs.symlinkSync(folders.map((one) => join(one, 'restic')).find(fs.existsSync) ?? '', program);
    const { child, kill } = await lock(program);
    try {
      // A stopped process keeps its signals pending.
      await freeze(child.pid);
      await removeStaleLocks(repository);
      const status = fs.readFileSync(`/proc/${child.pid}/status`, 'utf8');
      assert.match(status, /^ShdPnd:\s+\w+0$/m, 'it has received SIGHUP');
    } finally {
      await kill();
    }
  });
});
