/** Tests how `sync` changes real files. One folder plays the primary first, and then the standby. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { AccountDatabase } from '../../../src/sync/accounts.ts';
import { contentsIn } from '../../../src/sync/candidate.ts';
import { compare } from '../../../src/sync/compare.ts';
import { SyncStore } from '../../../src/sync/store.ts';
import { describe, Tree } from '../../../src/sync/tree.ts';

const primary = `mkdir -p conf/new archive; echo 2 >conf/main; echo key >archive/2; : >conf/new/empty
  chmod 600 archive/2; chmod 750 conf; ln -s ../archive/2 conf/live`;
const standby = 'mkdir -p conf/old; echo 1 >conf/main; echo 1 >conf/old/site; echo own >conf/live';

async function staged(t: TestContext, reload = async () => {}) {
  // The usual folder of the tests may be below /dev, from which nothing is copied.
  const home = fs.realpathSync(fs.mkdtempSync('/tmp/holdfast-sync-'));
  t.after(() => fs.rmSync(home, { recursive: true }));
  const sh = (script: string): string =>
    execFileSync('sh', ['-ec', `mkdir -p server; cd server; ${script}`], {
      cwd: home,
      encoding: 'utf8',
    });
  const listing = () => sh(`{ find . -printf '%p %y %m %l\\n'; grep -r . .; } | sort`);
  const side = async (script: string) => {
    sh(script);
    const tree = new Tree([]);
    tree.follow(join(home, 'server/conf'));
    const files = await describe(tree.found, new AccountDatabase(), { own: {}, other: {} }, null);
    return { files, roots: [...tree.roots], excluded: [], baseline: {}, listing: listing() };
  };
  const source = await side(primary);
  fs.renameSync(join(home, 'server'), join(home, 'primary'));
  const target = await side(standby);
  const { changes } = compare(source, target, { overwrite: true });
  const store = new SyncStore(join(home, 'state'), reload);
  const additions = { groups: [], users: [], memberships: [] };
  store.stage({ version: 1, isFirst: true, additions, changes, baseline: {} });
  for (const { path, after } of changes) {
    if (after?.kind !== 'file') continue;
    const from = path.replace(join(home, 'server'), join(home, 'primary'));
    fs.copyFileSync(from, join(contentsIn(store.staged), after.content));
  }
  return { sh, listing, store, wanted: source.listing, former: target.listing };
}

test('files, links, modes and deletions arrive, and what they replace is kept', async (t) => {
  const { sh, listing, store, wanted, former } = await staged(t);
  const kept = await store.commit();
  assert.equal(listing(), wanted);
  assert.ok(kept !== null, 'the former files must be kept');
  assert.equal(
    sh(`cd ${kept}$PWD/conf; cat main live old/site; stat -c %a ${kept}`),
    '1\nown\n1\n700\n',
  );
  await store.close('always');
  assert.equal(listing(), former);
});

test('programs are neither copied nor removed between architectures', async (t) => {
  const home = fs.realpathSync(fs.mkdtempSync('/tmp/holdfast-sync-'));
  t.after(() => fs.rmSync(home, { recursive: true }));
  const side = async (architecture: string, script: string) => {
    execFileSync('sh', ['-ec', script], { cwd: home });
    const tree = new Tree([]);
    tree.read(home);
    const files = await describe(tree.found, new AccountDatabase(), { own: {}, other: {} }, null);
    return { architecture, files, roots: [home], excluded: [], baseline: {} };
  };
  const source = await side('amd64', 'cp /bin/true app; truncate -s 5M app; echo 1 >conf');
  const target = await side('arm64', 'cp /bin/false app; cp app own.so; echo 2 >conf');
  const changed = (architecture: string, copy: string[] = []): string[] =>
    compare(source, { ...target, architecture }, { overwrite: true, copy }).changes.map(
      ({ path }) => path.slice(home.length + 1),
    );
  assert.deepEqual(changed('arm64'), ['conf']);
  assert.deepEqual(changed('arm64', [join(home, 'app')]), ['app', 'conf']);
  assert.deepEqual(changed('amd64'), ['app', 'conf', 'own.so']);
});

test('an interrupted change is completed, and can still be undone', async (t) => {
  let crashes = 1;
  const { sh, listing, store, wanted, former } = await staged(t, async () =>
    assert.ok(crashes-- < 1),
  );
  await assert.rejects(store.commit());
  sh('echo 1 >conf/main; rm -r conf/new; echo half >conf/.holdfast-sync~');
  await store.finish();
  assert.equal(listing(), wanted);
  assert.deepEqual(store.unfinished(), []);
  await store.close('always');
  assert.equal(listing(), former);
});

test('an edit during the rehearsal, or a torn upload, stops the change', async (t) => {
  for (const script of ['echo 3 >conf/main', 'truncate -s 1 ../state/staged/new/*']) {
    const { sh, listing, store } = await staged(t);
    sh(script);
    const before = listing();
    await assert.rejects(store.commit(), { code: 'HF-SYNC-005' });
    assert.equal(listing(), before);
  }
});

test('undoing keeps a later edit too', async (t) => {
  const { sh, store } = await staged(t);
  await store.commit();
  sh('echo mine >conf/main');
  await store.close('always');
  assert.equal(sh('cat conf/main ../state/kept/*/edited$PWD/conf/main'), '1\nmine\n');
});

test('undoing keeps what it takes away, and spares the files of other modules', async (t) => {
  const { sh, store } = await staged(t);
  await store.commit();
  const [main, added] = [sh('cat conf/main'), sh('ls conf/new')];
  await store.close('always', [sh('printf %s $PWD/conf/new')]);
  assert.equal(sh('ls conf/new || true'), added, "another module's files must stay");
  assert.equal(sh('cat ../state/kept/*/edited$PWD/conf/main'), main);
});

test("a server's identity is never among the files", () => {
  const tree = new Tree([]);
  for (const path of ['/etc/passwd', '/etc/hosts', '/etc/crontab']) tree.read(path);
  assert.deepEqual([...tree.roots], []);
});
