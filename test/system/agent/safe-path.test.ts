/** Tests root's work in a folder of another account, which has put links and pipes in its way. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { lookAtDirectories } from '../../../src/machine/directories.ts';
import { textOf } from '../../../src/machine/places.ts';
import { listQuarantine } from '../../../src/agent/mirror/quarantine/quarantine.ts';
import { carryOutStep } from '../../../src/backup/restore-files.ts';
import { readNote, writeNote } from '../../../src/backup/restore-note.ts';
import { withScratch } from '../../../src/backup/scratch.ts';
import { checkFileSystem } from '../../../src/doctor/platform.ts';
import { meantBy } from '../../../src/protect/directories.ts';
import { formerTexts, writeFiles } from '../../../src/protect/preset-files.ts';
import * as aside from '../../../src/protect/set-aside.ts';
import { isRootOnly, readRegular } from '../../../src/system/safe-path.ts';
import { skip } from '../../support/lab/support.ts';

const refusal = { code: 'HF-AGENT-111' };
type Shell = (script: string) => string;

/** Gives `work` the account's folder, whose link `out` leads to a folder of root. That must not change. */
function inTree(name: string, work: (dir: string, asUser: Shell, asRoot: Shell) => unknown): void {
  test(name, async (t) => {
    const root = mkdtempSync(join(tmpdir(), 'holdfast-tree-'));
    t.after(() => execFileSync('rm', ['-rf', root]));
    const dir = join(root, 'data');
    const asRoot: Shell = (script) =>
      execFileSync('sh', ['-ec', script], { cwd: root, encoding: 'utf8' });
    const asUser: Shell = (script) =>
      execFileSync('sh', ['-ec', script], { cwd: dir, encoding: 'utf8', uid: 4100, gid: 4100 });
    asRoot('install -d -o 4100 data; umask 77; mkdir -p private/files; echo root >private/marker');
    asUser('ln -s ../private out; mkdir own; echo user >own/file');
    const state = () => asRoot(`find private -printf '%p %U %m %s %T@\\n'`);
    const before = state();
    await work(dir, asUser, asRoot);
    assert.equal(state(), before, "root's files have changed");
  });
}

describe("root in an account's tree", { skip, timeout: 60_000 }, () => {
  inTree("a user's link cannot choose what is ignored", (dir, asUser, asRoot) => {
    asUser('ln -s own current');
    asRoot('ln -s private good');
    assert.deepEqual(
      ['out', 'out/files', 'current', '../good'].map((name) => meantBy(join(dir, name))),
      ['out', 'out/files', 'own', '../private'].map((name) => join(dir, name)),
    );
  });

  inTree('only harmless links are followed', (dir, asUser, asRoot) => {
    asUser('ln -s own current; ln -s current/../out/marker far; ln -s loop loop; mkfifo pipe');
    asRoot('ln -s private good; ln -s ../private data/moved; ln private/marker data/hard');
    const descriptors = readdirSync('/proc/self/fd').length;
    for (const name of ['out/marker', 'far', 'loop', 'pipe', 'moved/marker', 'hard']) {
      assert.throws(() => readRegular(join(dir, name)), refusal, name);
      assert.equal(textOf(join(dir, name)), '');
    }
    assert.equal(textOf(join(dir, 'current/file')), 'user\n');
    assert.equal(textOf(join(dir, '../good/marker')), 'root\n');
    assert.ok(isRootOnly(join(dir, '../good/marker')) && !isRootOnly(join(dir, 'hard')));
    assert.equal(readdirSync('/proc/self/fd').length, descriptors);
  });

  inTree('nothing is made or removed behind a link', async (dir) => {
    const [out, path] = [join(dir, 'out'), join(dir, 'out/new')];
    await assert.rejects(carryOutStep({ step: 'clear', dirs: [out], skip: [] }), refusal);
    await assert.rejects(aside.deleteCopy(out, []), refusal);
    await assert.rejects(aside.createMissing([{ path, uid: 4100, gid: 0, mode: 0o700 }]), refusal);
    await assert.rejects(writeFiles([{ path, text: '' }]), refusal);
    await assert.rejects(formerTexts([{ path: join(out, 'marker'), text: '' }]), refusal);
    const [place] = await lookAtDirectories({ dirs: [path], doIt: true });
    assert.equal(place?.prerequisite.state, 'missing');
  });

  inTree("the account's quarantine does not count", async (dir, asUser) => {
    const folder = aside.quarantineName(0);
    for (const make of ['ln -s out', 'mkdir']) {
      asUser(`rm -f .holdfast-quarantine; ${make} .holdfast-quarantine`);
      await assert.rejects(aside.setAside(dir, folder, []), refusal);
      await assert.rejects(aside.bringBack(dir, folder), refusal);
      await assert.rejects(listQuarantine([{ directory: dir, real: dir }]), refusal);
    }
  });

  inTree("the account's note of a restore does not count", async (dir, asUser) => {
    const rest = { id: 'a', backup: '01234567', saved: null, dirs: [], isComplete: false };
    const note = { version: 1, ...rest } as const;
    for (const make of ['mkfifo', 'ln -s out/marker', `echo '${JSON.stringify(note)}' >`]) {
      asUser(`note=.unfinished-restore; rm -f $note; ${make} $note; ln -s out/marker $note.new`);
      assert.equal(await readNote([dir]), 'invalid');
      await writeNote([dir], note);
      assert.deepEqual(await readNote([dir]), note);
    }
  });

  inTree('an extraction stays in its folder when that is exchanged', (dir, asUser) =>
    withScratch({ dir, bytes: 0, signal: new AbortController().signal }, async (folder) => {
      asUser('name=$(echo holdfast-partial-*); mv $name taken; ln -s out $name');
      writeFileSync(join(folder, 'marker'), 'extracted');
    }),
  );

  inTree('the probe of a file system leaves the directory alone', async (dir, asUser) => {
    const before = asUser('stat -c %z .');
    await checkFileSystem(dir, 'critical', []);
    assert.equal(asUser('stat -c %z .'), before);
  });

  inTree('a system crontab that the account can write has no jobs', (_, asUser, asRoot) => {
    asUser(`echo '@daily root true' >jobs`);
    const module = import.meta.resolve('../../../src/machine/jobs/cron-files.js');
    const code = `import("${module}").then(async (cron) => {
      for (const [path, { jobs }] of await cron.readCrontabs()) if (jobs[0]) console.log(path) })`;
    const found = asRoot(`mkdir cron; cp data/jobs cron/good; cp -p data/jobs cron/owned
      ln -s $PWD/data/jobs cron/linked
      unshare -m sh -c 'mount --bind cron /etc/cron.d && exec "$@"' sh ${process.execPath} -e '${code}'`);
    assert.deepEqual(found.match(/(?<=cron\.d\/).*/g), ['good']);
  });
});
