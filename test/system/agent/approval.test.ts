/** Tests which paths `sync` copies, with real owners and links. Two folders take turns at one path. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { describe, test, type TestContext } from 'node:test';
import { findContents } from '../../../src/backup/contents.ts';
import { traitsOfPath } from '../../../src/machine/inspection/checksums.ts';
import { mayName } from '../../../src/machine/observation/influence.ts';
import { AccountDatabase } from '../../../src/sync/accounts.ts';
import { allowedBy, joined } from '../../../src/sync/approval.ts';
import { findDifference } from '../../../src/sync/difference.ts';
import { entryAt } from '../../../src/sync/entry.ts';
import { takeSnapshot } from '../../../src/sync/snapshot.ts';
import { SyncStore } from '../../../src/sync/store.ts';
import { lacksForLab } from '../../support/privileges.ts';
import { importReleased, lacksCommit } from '../../support/versions/released-source.ts';

/** The last version without approvals. */
const release = 'dda1a99c';

interface Pass {
  readonly learned?: readonly string[];
  readonly named?: readonly string[];
  readonly widens?: boolean;
  readonly sender?: typeof takeSnapshot;
  readonly receiver?: typeof findDifference;
}

/** The module compares `conf`, which www-data owns. The script runs on both, with $N as the name. */
function pair(t: TestContext, script: string) {
  const home = fs.mkdtempSync('/mnt/holdfast-approval-');
  t.after(() => fs.rmSync(home, { recursive: true }));
  fs.chmodSync(home, 0o755);
  const at = (name: string): string => `${home}/server/${name}`;
  const sh = (N: string, text: string) =>
    execFileSync('sh', ['-ec', `umask 22; N=${N}; mkdir -p $N; cd $N; ${text}`], { cwd: home });
  for (const node of ['b', 'a'])
    sh(node, `install -d -o www-data conf; mkdir -m 700 private; echo $N >private/key; ${script}`);
  async function on<T>(node: string, work: (folder: string) => T): Promise<Awaited<T>> {
    fs.renameSync(`${home}/${node}`, at(''));
    try {
      return await work(`${home}/state-${node}`);
    } finally {
      fs.renameSync(at(''), `${home}/${node}`);
    }
  }
  const compared = [at('conf')];
  const scopeWith = (learned: readonly string[]) => ({
    ...{ compared, paths: [...compared, ...learned.map(at)], users: ['www-data'], owners: null },
    ...{ ignored: [], packages: [], units: [], dirs: [], stocks: [] },
  });
  /** Returns what would be changed on b, followed by what is held back. */
  async function pass({
    learned = [],
    named = [],
    widens = false,
    sender = takeSnapshot,
    receiver = findDifference,
  }: Pass = {}) {
    const order = { scope: scopeWith(learned), named: named.map(at), widens, isFirst: false };
    const taken = await on('a', (folder) =>
      sender({ ...order, folder, naming: { own: {}, other: {} } }),
    );
    new SyncStore(`${home}/state-a`).remember({}, taken.approval);
    const { changes, held } = await on('b', (folder) =>
      receiver({
        ...{ folder, node: 'b', ignored: [], others: [], replicas: [], isFirst: false },
        snapshot: taken.packed,
        configured: joined({ named: compared }),
        choices: { overwrite: true },
        purpose: 'remember',
      }),
    );
    const risks = [...held, ...(taken.links ?? [])].map(({ path, cause }) => `${path} ${cause}`);
    return [...changes.map(({ subject }) => subject), ...risks].map((text) =>
      text.replace(at(''), ''),
    );
  }
  const backup = (learned: readonly string[] = []) =>
    on('a', async () =>
      (await findContents({ ...scopeWith(learned), moduleRoot: '/usr' })).files.slice(1),
    );
  return { at, sh, on, pass, backup };
}

describe('what is copied', { skip: lacksForLab() }, () => {
  test("no link in a user's folder leads to root's files, until they are named", async (t) => {
    const { at, on, pass, backup } = pair(
      t,
      `cd conf; ln -s ../private mine; chown -h www-data mine
      ln -s ../private/key roots; ln -s /usr/bin/env packaged; ln -s ../gone dangling
      [ $N = a ] || touch ../gone`,
    );
    assert.deepEqual(await pass({ widens: true }), ['conf/mine userLink', 'conf/roots userLink']);
    assert.deepEqual(await backup(), [at('conf')]);
    const traits = await on('a', () => traitsOfPath(at('conf'), 'conf', [], 'secret'));
    assert.deepEqual(
      traits?.map(({ name }) => name),
      ['the file conf/packaged'],
    );
    const behind = await on('a', () => entryAt(at('conf/mine/key'), new AccountDatabase()));
    assert.equal(behind, null, 'a folder may be exchanged for a link at any time');
    assert.deepEqual(await pass({ named: ['private'] }), ['private/key']);
    assert.deepEqual(await pass(), ['private/key']);
  });

  test('a hard link to a secret is not copied', async (t) => {
    const { pass, backup } = pair(t, 'chmod 600 private/key; ln private/key conf/key');
    assert.deepEqual(await pass({ widens: true }), ['conf/key hardLink']);
    assert.deepEqual(await backup(), []);
  });

  test("a user's settings name only what that user can read", async (t) => {
    const { at, on } = pair(t, 'touch conf/main own; install -g www-data -m 640 own shared');
    await on('a', () => {
      assert.ok(!mayName(at('conf/main'), at('private/key')), 'the key is a secret');
      assert.ok(mayName(at('conf/main'), at('shared')) && mayName(at('own'), at('private/key')));
    });
  });

  test('what is read or linked later waits for the command', async (t) => {
    const { sh, pass } = pair(t, 'touch same; echo $N >own; chown www-data own; ln -s ../own conf');
    sh('a', 'mkdir new; touch new/file');
    const learned = ['new/file', 'same'];
    assert.deepEqual(await pass({ learned }), ['new/file unapproved', 'own unapproved']);
    sh('a', 'echo edit >same');
    assert.ok(
      (await pass({ learned })).includes('same unapproved'),
      'being equal approves nothing',
    );
    for (const widens of [true, false])
      assert.deepEqual(await pass({ learned, widens }), ['new', 'new/file', 'own', 'same']);
  });

  test('a path that was shown stays equal, even if nothing reads it', async (t) => {
    const { sh, pass } = pair(
      t,
      'mkdir parts release; echo $N >release/other; touch release/code; ln -s release current',
    );
    assert.deepEqual(await pass({ learned: ['parts', 'current/code'], widens: true }), []);
    sh('a', 'touch parts/new; echo edit >release/code');
    assert.deepEqual(await pass(), ['parts/new', 'release/code']);
  });

  test("a folder that is read does not take another product's key along", async (t) => {
    const { at, pass, backup } = pair(
      t,
      'mkdir tool; touch tool/lib; install -m 600 private/key tool',
    );
    assert.deepEqual(await pass({ learned: ['tool'], widens: true }), ['tool hasSecrets']);
    assert.deepEqual(await backup(['tool']), [at('conf'), at('tool/lib')]);
  });

  for (const owner of ['root', 'www-data']) {
    test(`a renewal follows behind the links of ${owner}`, async (t) => {
      const renew = (name: string) => `install -D -m 600 /dev/null archive/${name}; mkdir -p live
        ln -sf ../archive/${name} live/privkey.pem; chown -hR ${owner} live archive`;
      const { sh, pass } = pair(t, `${renew('privkey9.pem')}; ln -s ../live/privkey.pem conf`);
      const learned = ['live/privkey.pem', 'archive/privkey9.pem'];
      assert.deepEqual(await pass({ learned, widens: true }), []);
      sh('a', renew('privkey10.pem'));
      assert.deepEqual(await pass({ learned }), ['archive/privkey10.pem', 'live/privkey.pem']);
      sh('a', renew('other.pem'));
      learned.push('archive/other.pem');
      assert.deepEqual(await pass({ learned }), ['archive/other.pem unapproved']);
    });
  }

  test('an access setting is allowed only by its own name', () => {
    const paths =
      'ssh/sshd_config sudoers.d/x pam.d/sshd security/access.conf hosts.allow nftables.conf wireguard/wg0.conf sssd/sssd.conf'
        .split(' ')
        .map((name) => `/etc/${name}`);
    const allowed = paths.filter(allowedBy({ shown: paths, named: ['/etc', '/etc/wireguard'] }));
    assert.deepEqual(allowed, ['/etc/wireguard/wg0.conf']);
  });

  test("an existing module keeps its paths, but not those of a user's link", async (t) => {
    const { at, on, pass } = pair(t, 'echo $N | tee old new; ln -s ../private conf/link');
    const files = Object.fromEntries(
      ['old', 'private'].map((name) => [at(name), { print: '', serial: 1 }]),
    );
    await on('a', (folder) => {
      fs.mkdirSync(folder);
      fs.writeFileSync(`${folder}/baseline.json`, JSON.stringify({ version: 1, files }));
    });
    assert.deepEqual(await pass({ learned: ['old', 'new'] }), [
      'old',
      'new unapproved',
      'conf/link userLink',
    ]);
  });

  test('either server keeps the rule beside an older one', {
    skip: lacksCommit(release),
  }, async (t) => {
    const older = await importReleased(release, ['agent/sync/snapshot', 'agent/sync/difference']);
    const { takeSnapshot: sender, findDifference: receiver } = older as {
      takeSnapshot: typeof takeSnapshot;
      findDifference: typeof findDifference;
    };
    const { sh, pass } = pair(t, 'touch old; echo $N | tee new conf/main; ln -s ../private conf');
    const learned = ['old', 'new'];
    assert.deepEqual(await pass({ learned, sender, receiver }), [
      'conf/main',
      'new',
      'private/key',
    ]);
    sh(
      'a',
      'echo edit >old; cp -r ../state-b ../state-a; mkdir later; touch later/key; ln -sfn ../later conf/private',
    );
    const kept = ['conf/main', 'conf/private', 'old'];
    assert.deepEqual(await pass({ learned, receiver }), [...kept, 'conf/private userLink']);
    assert.deepEqual(await pass({ learned, sender }), ['conf/main', 'old']);
  });
});
