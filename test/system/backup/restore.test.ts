/** Tests a restore with the real restic, on directories that have everything awkward in them. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { closeSync, mkdtempSync, openSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { runRestic } from '../../../src/backup/restic.ts';
import { carryOutStep } from '../../../src/backup/restore-files.ts';
import { resticRestore } from '../../../src/backup/restore-repository.ts';
import { restore } from '../../../src/backup/restore.ts';
import { backupFrom, saveSnapshot } from '../../../src/backup/snapshots.ts';
import { skip as lacksRights } from '../../support/lab/support.ts';

describe('a restore with restic', { skip: lacksRights, timeout: 240_000 }, () => {
  const root = mkdtempSync(join(tmpdir(), 'holdfast-restore-'));
  const dir = join(root, 'above/d [a]*ta');
  const env = {
    PATH: process.env['PATH'] ?? '',
    RESTIC_REPOSITORY: join(root, 'repository'),
    RESTIC_CACHE_DIR: join(root, 'cache'),
    RESTIC_PASSWORD: 'secret',
  };
  const repository = { module: 'db', node: 's1', location: 'here', env, rejected: [] };
  const sh = (script: string, cwd = dir): string =>
    execFileSync('sh', ['-ec', script, 'sh', dir], { cwd, encoding: 'latin1' });
  const listing = (): string =>
    sh(`find . ! -name '*.local' ! -type d -printf '%p %y %m %U %n %l %Ts\\n' -o -type d -printf '%p %m %U\\n' | sort
      find . -type f ! -name '*.local' -exec cksum {} + | sort`);
  let backup = '';
  let original = '';

  async function backUp() {
    const attempt = randomUUID();
    await saveSnapshot(repository, {
      ...{ kind: 'regular', cluster: 'c', attempt, earlier: [] },
      ...{ dirs: [{ dir, path: dir }], files: [join(root, 'app.conf')] },
    });
    return backupFrom(repository, attempt);
  }

  async function restoreFrom(id: string, save: boolean, afterClearing = ''): Promise<string> {
    const skip = [{ kind: 'regex', value: '.*\\.local', only: false }] as const;
    const task = { dirs: [dir], skip, signal: new AbortController().signal, onProgress() {} };
    let saved = '';
    await restore(
      {
        ...task,
        module: 'db',
        repository: resticRestore({ ...task, repository, save: backUp, mountPoint: `${root}/m` }),
        async files(step) {
          await carryOutStep(step);
          if (step.step === 'clear') sh(afterClearing);
        },
        report: (news) => void (saved = news.saved ?? saved),
      },
      { id: 'one', backup: id, save },
      null,
    );
    return saved;
  }

  before(async () => {
    sh('mkdir -p "$1"; mount -t tmpfs -o size=8m data "$1"; echo old >app.conf', root);
    sh(`mkdir -p sub/empty; head -c 2000000 /dev/urandom >sub/big; echo 1 >one; ln one two
      ln -s /nowhere link; mkfifo fifo; echo x >"$(printf 'caf\\351\\n.txt')"; echo kind >kind
      echo standby >'sub/[id].local'; echo standby >only.local; chown 12:34 . one; chmod 2750 . one`);
    original = listing();
    await runRestic(repository, ['init']);
    backup = (await backUp()).id;
  });
  after(() => sh('umount "$1"; rm -r "$PWD"', root));

  test('it replaces the replicated data and nothing else, and can be undone', async () => {
    sh(`rm -r two kind only.local sub/empty; mkdir -p kind/new; echo 2 >>one; chmod 700 . ..
      echo own >'sub/[id].local'; echo new >../../app.conf; ln -s ../.. outside`);
    const present = listing();
    const saved = await restoreFrom(backup, true);
    assert.equal(listing(), original);
    const others = sh(`find . -name '*.local' -exec cat {} +; cat ../../app.conf; stat -c %a ..`);
    assert.equal(others, 'own\nnew\n700\n');
    await restoreFrom(saved, false);
    assert.equal(listing(), present);
  });

  test('a link that appears meanwhile is not followed', async () => {
    sh('mkdir private; echo root >private/marker', root);
    const links = `ln -s ${root}/private/marker kind`;
    // Newer versions of restic replace the link, and older ones fail.
    await restoreFrom(backup, false, links).catch(() => null);
    assert.equal(sh('cat private/marker', root), 'root\n', 'the link was followed');
    await restoreFrom(backup, false);
  });

  test('a process that can still write prevents it', async (t) => {
    const fd = openSync(join(dir, 'one'), 'a');
    t.after(() => closeSync(fd));
    await assert.rejects(restoreFrom(backup, false), { code: 'HF-BACKUP-409' });
  });

  test('the present is not given up for a copy in a damaged repository', async () => {
    sh('find repository/data -size +400k -exec shred -xn1 {} +', root);
    const present = listing();
    await assert.rejects(restoreFrom(backup, true));
    assert.equal(listing(), present, 'the present is lost');
  });

  test('a damaged backup leaves the note', async () => {
    await assert.rejects(restoreFrom(backup, false), /cannot restore/);
    assert.match(sh('cat .unfinished-restore'), /"isComplete":false/);
  });

  test('a backup that cannot fit changes nothing', async () => {
    if (sh('restic restore -h').includes('--sparse')) return;
    sh('rm -f sub/big; mount -o remount,size=1m "$1"');
    await assert.rejects(restoreFrom(backup, false), { code: 'HF-BACKUP-413' });
  });
});
