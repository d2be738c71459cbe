/** Copies a directory into the image of a volume and back, without an engine. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { onVolume } from '../../../src/native/volume.ts';
import { beginCopy, clearStore, finishCopy, giveBack } from '../../../src/protect/volume-files.ts';
import { lacks } from '../../support/privileges.ts';

const skip = lacks('namespaces');

function place(t: TestContext) {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'holdfast-volume-')));
  t.after(() => rmSync(root, { recursive: true }));
  const volume = { dir: join(root, 'a dir'), store: join(root, 'store'), bytes: 64 << 20 };
  const sh = (script: string) =>
    execFileSync('sh', ['-ec', `mkdir -p 'a dir'; cd 'a dir'; ${script}`], { cwd: root })
      .toString()
      .trim();
  const inside = async (script: string) => {
    const { dir, store } = volume;
    return (await onVolume('copy', { dir, store }, ['sh', '-ec', `cd volume; ${script}`])).trim();
  };
  return { volume, sh, inside, begin: () => beginCopy(volume, t.signal) };
}

/** Changes a file without changing its size or its mtime. */
const disguised = (text: string): string => `echo ${text} >same; touch -d 2020-01-01 same`;

test('what changes during the first copy arrives with the second', { skip }, async (t) => {
  const { volume, sh, inside, begin } = place(t);
  sh(`${disguised('old')}; mkdir folder; echo 1 >folder/gone; echo 2 >one; ln one two`);
  await begin();
  sh(`${disguised('new')}; rm -r folder two; echo 3 >folder; echo 4 >two`);
  await finishCopy(volume);
  assert.equal(await inside('echo * $(cat same folder one two)'), 'folder one same two new 3 2 4');
  assert.equal(sh('ls -A'), '', 'an application must not start on the original');
});

test('the directory gets the newest files back, however often that is asked', {
  skip,
}, async (t) => {
  const { volume, sh, inside, begin } = place(t);
  sh(`${disguised('old')}; echo 1 >gone`);
  await begin();
  await finishCopy(volume);
  await inside(`${disguised('new')}; rm gone; chown 4000 .`);
  await giveBack(volume);
  assert.equal(sh('echo * $(cat same) $(stat -c %u .); echo later >same'), 'same new 4000');
  await giveBack(volume);
  assert.equal(sh('cat same'), 'later');
  assert.deepEqual(await clearStore(volume.store), []);
});

test('files that the volume has hidden go to the quarantine, and a mounted image stays', {
  skip,
}, async (t) => {
  const { volume, sh, begin } = place(t);
  sh('echo 1 >file');
  await begin();
  await finishCopy(volume);
  sh('echo stray >hidden');
  const user = openSync(join(volume.store, 'volume.img'), 'r+');
  await assert.rejects(giveBack(volume), /is mounted, or open for writing/);
  closeSync(user);
  await giveBack(volume);
  assert.equal(sh('echo * $(cat .holdfast-quarantine/*/files/hidden)'), 'file stray');
});

test('an unfinished image never replaces the files', { skip }, async (t) => {
  const { volume, sh, begin } = place(t);
  sh('echo old >file');
  await begin();
  sh('echo newer >file');
  await giveBack(volume);
  assert.equal(sh('cat file'), 'newer');
  assert.deepEqual(await clearStore(volume.store), []);
});

test('root neither follows a link in the directory, nor mounts what a user can write', {
  skip,
}, async (t) => {
  const { volume, sh, inside, begin } = place(t);
  sh('ln -s /etc link');
  await begin();
  await finishCopy(volume);
  sh('ln -s /etc link');
  await assert.rejects(inside('ls ../plain/link/'), /Too many levels of symbolic links/);
  sh('chown 4000 ../store/volume.img');
  await assert.rejects(inside('true'), /is not a file that only root can write/);
  sh('chmod 775 ..');
  await assert.rejects(onVolume('prepare', volume), /a user other than root can change/);
});
