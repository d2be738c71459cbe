/** Extracts backups with the real restic. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { type Extraction, extractInto } from '../../../src/backup/extract.ts';
import { repositoryOf } from '../../../src/backup/repository.ts';
import { runRestic } from '../../../src/backup/restic.ts';
import { backupFrom, saveSnapshot } from '../../../src/backup/snapshots.ts';
import { pathsBelow } from '../../../src/system/paths.ts';

const skip = !fs.existsSync('/usr/bin/restic') && 'needs restic';
const odd = 'a[1]*, "é\\ ';
const largeBytes = 80 * 2 ** 20;

describe('extracting a backup', { skip }, () => {
  let [root, data] = ['', ''];
  let from: Extraction;
  const fresh = () => fs.mkdtempSync(join(root, 'into-'));

  before(async () => {
    root = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'holdfast-extract-')));
    data = join(root, 'data');
    fs.mkdirSync(join(data, 'sub'), { recursive: true, mode: 0o750 });
    for (const name of [odd, 'a1', 'sub/a1']) fs.writeFileSync(join(data, name), name);
    fs.linkSync(join(data, 'a1'), join(data, 'link'));
    fs.writeFileSync(join(data, 'large'), Buffer.alloc(largeBytes, 'x'));
    const user = { module: 'db', node: 's1', paths: pathsBelow(root) };
    const repository = repositoryOf(
      { ...user, secretOf: (name) => (name === 'key' ? 'password' : null) },
      { repository: join(root, 'repository'), secret: 'key' },
    );
    await runRestic(repository, ['init']);
    const order = { kind: 'regular', cluster: 'c', attempt: 'a', files: [], earlier: [] } as const;
    await saveSnapshot(repository, { ...order, dirs: [{ dir: '/srv/db', path: data }] });
    const backup = await backupFrom(repository, 'a');
    from = { repository, backup, signal: new AbortController().signal, onProgress: () => null };
  });
  after(() => fs.rmSync(root, { recursive: true }));

  test('brings back everything, with modes and hard links', async () => {
    const { paths } = await extractInto(join(fresh(), 'new'), from, []);
    const stat = (name: string) => fs.statSync(join(paths.join(), name));
    const found = [stat('large').size, stat('link').nlink, stat('sub').mode & 0o777];
    assert.deepEqual(found, [largeBytes, 2, 0o750]);
  });

  test('takes paths literally, however they are written', async () => {
    const into = fresh();
    const { bytes } = await extractInto(into, from, [`./${odd}`, '/srv/db//sub/']);
    const names = fs.readdirSync(join(into, data), { recursive: true, encoding: 'utf8' });
    assert.deepEqual(names.sort(), [odd, 'sub', 'sub/a1']);
    assert.equal(bytes, Buffer.byteLength(`${odd}sub/a1`));
    await assert.rejects(extractInto(fresh(), from, ['a1', 'a2']), /does not contain a2/);
  });

  test('inside the data, a relative path begins at the working directory', async (t) => {
    const former = process.cwd();
    t.after(() => process.chdir(former));
    process.chdir(join(data, 'sub'));
    const into = fresh();
    assert.deepEqual((await extractInto(into, from, ['a1'])).paths, [join(into, data, 'sub/a1')]);
  });

  test('overwrites nothing, and fills no disk', async () => {
    await assert.rejects(extractInto(data, from, []), { code: 'HF-BACKUP-308' });
    const huge = { ...from, backup: { ...from.backup, bytes: 2 ** 60 } };
    await assert.rejects(extractInto(fresh(), huge, []), { code: 'HF-BACKUP-309' });
  });

  test('says that a directory is read-only', { skip: process.getuid?.() !== 0 }, async (t) => {
    const copy = fresh();
    if (spawnSync('mount', ['-t', 'tmpfs', '-o', 'ro', 'tmpfs', copy]).status !== 0)
      return t.skip('cannot mount');
    t.after(() => spawnSync('umount', [copy]));
    await assert.rejects(extractInto(join(copy, 'back'), from, []), /read-only/);
  });

  test('leaves no file if the repository is damaged', async () => {
    const packs = join(root, 'repository/data');
    // restic has the directories in its cache, so only the contents of files are lost.
    for (const name of fs.readdirSync(packs, { recursive: true, encoding: 'utf8' })) {
      if (!name.includes('/')) continue;
      const pack = join(packs, name);
      fs.chmodSync(pack, 0o600);
      fs.writeFileSync(pack, Buffer.alloc(fs.statSync(pack).size));
    }
    const into = fresh();
    await assert.rejects(extractInto(into, from, ['a1']), { code: 'HF-BACKUP-311' });
    assert.deepEqual(fs.readdirSync(into), []);
  });
});
