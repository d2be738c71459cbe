/** Tests what becomes of the files in an observer's log, with real files and a database of dpkg. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { describe, test, type TestContext } from 'node:test';
import { nothingLearned } from '../../../src/machine/observation/learned.ts';
import { Packages } from '../../../src/machine/observation/packages.ts';
import { usageOf } from '../../../src/machine/observation/usage.ts';
import { packagedConfiguration } from '../../../src/protect/belongings.ts';
import { lacksForLab } from '../../support/privileges.ts';

/** Runs a script in a new folder, and judges the lines of a log, in which ~ is that folder. */
function judged(t: TestContext, script: string, lines: readonly string[]) {
  // Everything below the usual folder would count as temporary.
  const dir = mkdtempSync('/mnt/holdfast-usage-');
  t.after(() => rmSync(dir, { recursive: true }));
  execFileSync('sh', ['-ec', `mkdir -p dpkg/info; touch dpkg/status; ${script}`], { cwd: dir });
  writeFileSync(`${dir}/accesses`, `${lines.join('\n')}\n`.replaceAll('~', dir));
  const settings = { dirs: [`${dir}/db`], compared: [`${dir}/code`], ignored: [`${dir}/own`] };
  const order = {
    ...settings,
    log: `${dir}/accesses`,
    foreign: [],
    own: [],
    learned: nothingLearned,
  };
  const dpkg = new Packages(`${dir}/dpkg`);
  const { entries, learned } = usageOf(order, [], dpkg);
  const short = (paths: readonly string[]) => paths.map((path) => path.replace(dir, '~')).sort();
  const having = (rule: string) =>
    short(entries.flatMap((one) => (one.rule === rule ? one.path : [])));
  return {
    having,
    dpkg,
    equal: short(learned.paths),
    leftOut: short(learned.ignored),
    packages: learned.packages,
  };
}

describe('the files of an application', { skip: lacksForLab() }, () => {
  test("a server's identity is never kept equal, not even through a link", (t) => {
    const { equal, having } = judged(
      t,
      'mkdir etc; touch former etc/hosts; ln -s /etc/shadow link',
      [
        ...['read /etc/passwd', 'read /etc/ssh/ssh_host_rsa_key', 'read ~/former\t~/link'],
        ...['read ~/etc/hosts\t/etc/hosts', 'read /etc/*', 'read /etc/ssl/private/*'],
      ],
    );
    assert.deepEqual(equal, ['~/former', '~/link']);
    assert.deepEqual(having('tooMany'), ['/etc', '/etc/ssl/private']);
  });

  test('a renewed certificate is found before the application reads it', (t) => {
    const renewed = 'mkdir live archive; touch archive/1 archive/2; ln -s ../archive/2 live/cert';
    const { equal } = judged(t, renewed, ['read ~/archive/1\t~/live/cert']);
    assert.deepEqual(equal, ['~/archive/1', '~/archive/2', '~/live/cert']);
  });

  test('a name within a chroot is not followed outside', (t) => {
    const script = 'mkdir -p jail$PWD; touch jail$PWD/key secret; ln -s secret key';
    assert.equal(judged(t, script, ['read ~/jail~/key\t~/key']).equal.length, 1);
  });

  test('what is written is data, even if it is gone or was read', (t) => {
    const { having, equal } = judged(
      t,
      'mkdir -p queue db own code/state up/2027/01; chown -R 33 up; touch up/old; mkfifo pipe',
      [
        ...['queue/job', 'db/x', 'own/x', 'code/state/x', 'up/2027/01/*', 'removed/x', 'pipe'].map(
          (path) => `write ~/${path}`,
        ),
        ...['read ~/up/old', 'write /usr/bin/env', 'write /etc/gone'],
      ],
    );
    assert.deepEqual(having('written'), ['~/code/state', '~/queue', '~/up']);
    assert.deepEqual([having('stray'), equal], [['/usr/bin/env'], []]);
  });

  test('logs among the code are left out of the comparison', (t) => {
    const { leftOut } = judged(t, 'mkdir -p code/logs', ['write ~/code/logs/today']);
    assert.deepEqual(leftOut, ['~/code/logs']);
  });

  test("a package's file is kept equal only if it has been changed", (t) => {
    const script = `for one in conf edited lib patched; do echo 1 >$one; echo $PWD/$one; done >list
      touch -d yesterday list; mv list dpkg/info/app:amd64.list
      md5sum $PWD/conf $PWD/edited | awk '{ printf "\\n %s %s", $2, $1 }' >dpkg/status
      md5sum $PWD/lib $PWD/patched | sed 's, /, ,' >dpkg/info/app:amd64.md5sums
      echo 2 | tee edited patched`;
    const lines = ['conf', 'edited', 'lib', 'patched'].map((name) => `read ~/${name}`);
    const { equal, packages } = judged(t, script, lines);
    assert.deepEqual([equal, packages], [['~/edited', '~/patched'], ['app']]);
  });

  test('a removed package does not count as installed', (t) => {
    const script = `printf 'Package: %s\\nEssential: no\\nStatus: install ok %s\\n\\n' \\
      removed config-files present installed >dpkg/status`;
    const { dpkg } = judged(t, script, []);
    assert.deepEqual(dpkg.installedOf(['removed', 'present', 'unknown']), ['present']);
  });

  test('a line that a power cut has torn names no directory', (t) => {
    assert.deepEqual(judged(t, 'mkdir keys', ['read ~/keys\0']).equal, []);
  });

  test('the plan has the configuration of sibling packages, but no shared folder', (t) => {
    const script = `cd dpkg; lines() { printf '%s\\n' "$@"; }
      lines 'Package: app' '' 'Package: base' 'Source: app (1)' '' 'Package: other' >status
      lines /lib/app.service /etc/default /etc/default/app /etc/cron.daily /etc/both >info/app.list
      lines /etc/odd /etc/odd/main.cf /etc/logrotate.d >info/base.list
      lines /etc/both /etc/other >info/other.list`;
    const found = packagedConfiguration(['/usr/lib/app.service'], judged(t, script, []).dpkg);
    assert.deepEqual(found, ['/etc/default/app', '/etc/odd']);
  });
});
