/** Tests what a view shows to backup programs, and that replication always wins over it. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, open } from 'node:fs/promises';
import { text } from 'node:stream/consumers';
import { after, before, describe, type TestContext, test } from 'node:test';
import { restoreNoteName } from '../../../src/backup/restore-note.ts';
import { openSandbox } from '../../../src/native/sandbox.ts';
import { firstSeed } from '../../support/random.ts';
import { Duo, type DuoOptions } from '../../support/replica/duo.ts';
import { alive, cannotRun, Ground, type Side, until } from '../../support/replica/pair.ts';
import { type HeldView, holdView, runInView } from '../../support/replica/view.ts';
import { compareViews } from '../../support/replica/view-model.ts';

const overwrite = (file: string, mib: number): string =>
  `dd if=/dev/urandom of=${file} bs=1M count=${mib} conv=notrunc,fsync status=none`;

describe('a view', { skip: cannotRun, timeout: 300_000 }, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  async function start(t: TestContext, script = 'true', options: DuoOptions = {}): Promise<Duo> {
    const duo = await Duo.start(ground, options);
    t.after(() => duo.end());
    await duo.sh(duo.prim, `${script}; echo before >file; sync file`);
    return duo;
  }

  async function assertEnds(view: HeldView, code: string): Promise<void> {
    const { pid } = await view.began;
    await until('its program is killed', async () => !alive(pid), 10_000);
    await assert.rejects(view.ended, { code });
  }

  async function assertReplicates(duo: Duo): Promise<void> {
    await duo.inSync();
    await duo.settled();
    await duo.assertEqual();
  }

  test('is read-only, and outlasts many times the journal', async (t) => {
    const duo = await start(t, overwrite('large', 8));
    const sums = await duo.sh(duo.prim, 'cksum *; ls -A');
    const view = await holdView(duo.second);
    await duo.sh(duo.prim, `for each in $(seq 10); do ${overwrite('large', 8)}; done; rm file`);
    await assertReplicates(duo);
    assert.equal(await view.sh('cksum *; ls -A'), sums);
    await assert.rejects(view.sh('touch file'), /Read-only/);
    const { savedBytes } = await view.release();
    assert.ok(savedBytes < 9 * 2 ** 20, `each page is kept once, but it has ${savedBytes} bytes`);
  });

  test('gives a reader that races with the applier no mixed data', async (t) => {
    const duo = await start(t, `for name in $(seq 8); do ${overwrite('$name', 2)}; done`);
    const change = `for name in $(seq 8); do ${overwrite('$name', 1)}; truncate -s 1100k $name
      ${overwrite('$name', 2)}; mv $name old; mv 1 $name || true; mv old 1; done; sync .`;
    const read = 'for name in *; do dd if=$name bs=16k iflag=direct status=none | cksum; done';
    for (let round = 0; round < 10; round++) {
      const sums = await duo.sh(duo.prim, read);
      const view = await holdView(duo.second);
      const writer = { isDone: false };
      const writing = duo.sh(duo.prim, change).finally(() => (writer.isDone = true));
      do assert.equal(await view.sh(read), sums);
      while (!writer.isDone);
      await Promise.all([writing, view.release()]);
    }
  });

  test('shows two directories at the same moment', async (t) => {
    const duo = await Duo.make(ground);
    t.after(() => duo.end());
    const dirs = ({ dir }: Side) => [dir, `${dir} 100%`];
    for (const side of duo.pair.sides) {
      for (const dir of dirs(side)) await mkdir(dir);
      await side.launch();
    }
    await duo.openSecond({ dir: dirs(duo.second) });
    await duo.openPrim({ dir: dirs(duo.prim) });
    await duo.inSync();
    const both = `echo >>count; echo >>'../a 100%/count'`;
    await duo.sh(duo.prim, `${both}; sync ../a*/count`);
    const writing = duo.sh(duo.prim, `until [ -e stop ]; do ${both}; done`);
    try {
      for (let round = 0; round < 10; round++) {
        const view = await holdView(duo.second);
        assert.deepEqual((await view.began).dirs, dirs(duo.second));
        const lead = await view.sh(`echo $(($(wc -c <count) - $(wc -c <'../b 100%/count')))`);
        assert.match(lead, /^[01]\n$/);
        await view.release();
      }
    } finally {
      await Promise.all([duo.sh(duo.prim, 'touch stop'), writing]);
      await duo.quitAll();
    }
  });

  test('keeps a file that is written after its removal, or replaced by a local one', async (t) => {
    const files = 'echo open >open; echo away >away';
    const duo = await start(t, files, { open: { skip: '.*\\.new' } });
    const view = await holdView(duo.second);
    await duo.sh(
      duo.prim,
      `exec 3<>open; rm open; echo late >&3; truncate -s 2 /dev/fd/3
      echo local >file.new; mv file.new file
      mv away away.new; echo back >away.new; mv away.new away; sync .`,
    );
    await assertReplicates(duo);
    assert.equal(await view.sh('cat *'), 'away\nbefore\nopen\n');
    await view.release();
  });

  for (const mkfs of ['mkfs.xfs', 'mkfs.btrfs']) {
    const skip = spawnSync(mkfs, ['-V']).status === 0 ? false : `no ${mkfs}`;
    test(`keeps its moment on a disk of ${mkfs}, which clones ranges`, { skip }, async (t) => {
      const disks: DuoOptions = { disksMib: [400, 400], mkfs: [mkfs, '-q'] };
      await compareViews(ground, firstSeed, disks);
      const sparse = `${overwrite('large', 9)}; truncate -s 30M large; echo end >>large`;
      const duo = await start(t, sparse, disks);
      const sums = await duo.sh(duo.prim, 'cksum *');
      const view = await holdView(duo.second);
      await duo.sh(duo.prim, `truncate -s 5001 large; ${overwrite('large', 12)}; : >file`);
      await assertReplicates(duo);
      assert.equal(await view.sh('cksum *'), sums);
      await view.release();
    });
  }

  test('lets a backup program tell changed files from unchanged ones', async (t) => {
    const duo = await start(t, 'echo same >same');
    const identities = async (view: HeldView) =>
      (await view.sh("stat -c '%i %z' same file")).split('\n');
    const [former, unread] = [await holdView(duo.second), await holdView(duo.second)];
    const known = await identities(former);
    await duo.sh(duo.prim, 'cp -p file time; echo BEFORE 1<>file; touch -r time file; sync file');
    const [same, changed] = await identities(await holdView(duo.second));
    assert.equal(same, known[0]);
    assert.notEqual(changed, known[1]);
    assert.deepEqual(await identities(unread), known);
  });

  test('applies the permissions of its moment', async (t) => {
    const files = 'echo acl >acl; touch secret; chmod 600 acl secret; setfacl -m u:1234:r acl';
    const duo = await start(t, files);
    const view = await holdView(duo.second);
    await duo.sh(duo.prim, 'chmod 644 secret; setfacl -b acl');
    await duo.settled();
    const cat = 'setpriv --reuid=1234 --regid=1234 --clear-groups cat';
    assert.equal(await view.sh(`${cat} acl`), 'acl\n');
    await assert.rejects(view.sh(`${cat} secret`), /Permission denied/);
    await view.release();
  });

  test('is refused with the reason', async (t) => {
    const duo = await start(t);
    await assert.rejects(holdView(duo.prim), { code: 'HF-BACKUP-101' });
    const control = `${duo.second.control}.none`;
    await assert.rejects(holdView(duo.second, { control }), { code: 'HF-BACKUP-101' });
    await assert.rejects(holdView(duo.second, { before: ['/none'] }), { code: 'HF-BACKUP-104' });
    const views = await Promise.all([1, 2, 3, 4].map(() => holdView(duo.second)));
    await assert.rejects(holdView(duo.second), { code: 'HF-BACKUP-103' });
    for (const view of views) await view.release();
    await assert.rejects(runInView(duo.second, ['/none']).ended, { code: 'HF-BACKUP-105' });
    await duo.sh(duo.prim, `touch ${restoreNoteName}; sync ${restoreNoteName}`);
    await assert.rejects(holdView(duo.second), { code: 'HF-BACKUP-401' });
  });

  test('ends with its owner, or its own process', async (t) => {
    const duo = await start(t);
    const [orphan, killed] = [await holdView(duo.second), await holdView(duo.second)];
    orphan.kill();
    killed.child.kill('SIGKILL');
    for (const view of [orphan, killed]) await assertEnds(view, 'HF-BACKUP-104');
    await until('no view is left', async () => (await duo.figure(duo.second, 'views')) === 0);
  });

  test('that still waits for the engine ends with its sandbox', async (t) => {
    const { second } = await start(t);
    await second.pause();
    const sandbox = openSandbox({
      ...{ command: ['cat'], dirs: [second.dir], state: second.state },
      ...{ addresses: [], memoryBytes: 2 ** 20, scratch: null },
      view: { module: 'db', control: second.control, before: second.space.enter },
    });
    sandbox.end();
    await assert.rejects(async () => sandbox.view?.ended, { code: 'HF-BACKUP-104' });
  });

  test('ends at a takeover, which does not wait for it', async (t) => {
    const duo = await start(t, 'touch removed');
    const view = await holdView(duo.second);
    const file = await open(`${view.seen}/file`);
    view.child.kill('SIGSTOP');
    try {
      await duo.sh(duo.prim, 'rm removed; echo during >file; sync file');
      await duo.crash(duo.prim);
      await duo.takeOver();
      assert.equal(await duo.sh(duo.prim, 'ls -A; cat file'), 'file\nduring\n');
    } finally {
      view.child.kill('SIGCONT');
    }
    await assertEnds(view, 'HF-BACKUP-106');
    await assert.rejects(file.read(), /ENOTCONN|EIO/);
    await file.close().catch(() => undefined);
  });

  test("ends with the engine's worker, before a script's reader sees an error", async (t) => {
    const duo = await start(t, overwrite('large', 1));
    const read = `dd if=${duo.second.dir}/large of=/dev/null bs=4k iflag=direct status=none`;
    const script = `(echo; while ${read} || [ $? = 137 ]; do :; done; echo committed >&2) & wait`;
    const view = runInView(duo.second, ['sh', '-c', script]);
    const { stdout, stderr } = view.child;
    assert.ok(stdout !== null && stderr !== null);
    const said = text(stderr);
    await once(stdout, 'data');
    await duo.second.kill('worker');
    await assert.rejects(view.ended, { code: 'HF-BACKUP-106' });
    assert.doesNotMatch(await said, /committed|dd:/);
    await assertReplicates(duo);
  });

  test('ends at a resync', async (t) => {
    const duo = await start(t);
    const view = await holdView(duo.second);
    await duo.crash(duo.prim);
    await duo.primReturns();
    await assertEnds(view, 'HF-BACKUP-107');
    await assertReplicates(duo);
  });

  for (const [what, change] of [
    ['overwritten', overwrite('large', 300)],
    ['removed', `rm large; sync .; ${overwrite('next', 300)}`],
  ] as const) {
    test(`gives the space of ${what} data to replication`, async (t) => {
      const duo = await start(t, overwrite('large', 300), { disksMib: [0, 600] });
      const view = await holdView(duo.second);
      const former = duo.prim.events.length;
      await duo.sh(duo.prim, change);
      await assertEnds(view, 'HF-BACKUP-108');
      await assertReplicates(duo);
      const troubles = ['peer', 'resync'];
      const events = duo.prim.events.slice(former).filter(({ name }) => troubles.includes(name));
      assert.deepEqual(events, []);
    });
  }

  test('ends at the bound of its memory', async (t) => {
    const duo = await start(t, 'touch $(seq 10000)');
    const view = await holdView(duo.second, { memoryBytes: 2 ** 19 });
    await duo.sh(duo.prim, 'rm ./*');
    await assertEnds(view, 'HF-BACKUP-109');
    await assertReplicates(duo);
  });
});
