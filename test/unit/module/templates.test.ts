/**
 * Tests that ready-made modules find the programs of distributions that use other names or paths.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { packageRoot } from '../../../src/system/version.ts';
import { temporaryPaths } from '../../support/module/helpers.ts';

/** Runs shell code with the functions of a module, on a server with these additional programs. */
function setup(t: TestContext, module: string, programs: Readonly<Record<string, string>>) {
  const folder = temporaryPaths(t).etc;
  const [bin, data] = [join(folder, 'programs'), join(folder, 'data')];
  for (const each of [bin, data]) mkdirSync(each, { recursive: true });
  for (const [name, says] of Object.entries(programs)) {
    writeFileSync(join(bin, name), `#!/bin/sh\necho '${says}'\n`);
    chmodSync(join(bin, name), 0o755);
  }
  const common = join(packageRoot, 'modules', module, 'bin/common.sh');
  // These tests need no root, so the caller stands for the application's user.
  const caller = 'as_user() { PATH=/usr/bin:/bin "$@"; }; run_as() { shift; "$@"; }';
  const run = (lines: string): string =>
    execFileSync('/bin/sh', ['-c', `. ${common}\n${caller}\nPATH=${bin}\n${lines}`], {
      encoding: 'utf8',
      env: { PATH: '/usr/bin:/bin', DIR: folder, SAFEUSERVAR: folder, SOCKETS: folder },
    }).trim();
  return { bin, data, run };
}

test('redis: Valkey does as well', (t) => {
  const { bin, run } = setup(t, 'redis', {
    'valkey-server': '',
    'valkey-cli': 'PONG',
    timeout: '',
  });
  assert.equal(
    run('programs && echo "$server $client $user"'),
    `${bin}/valkey-server valkey-cli valkey`,
  );
});

test('postgresql: the programs of Enterprise Linux, if they are of the version of the data', (t) => {
  const { bin, data, run } = setup(t, 'postgresql', { postgres: 'postgres (PostgreSQL) 97.4' });
  writeFileSync(join(data, 'PG_VERSION'), '97\n');
  assert.equal(run('programs && echo "$bin"'), bin);
  writeFileSync(join(data, 'PG_VERSION'), '9\n');
  assert.equal(run('programs 2>&1 || true').match(/PostgreSQL 9 is not installed/)?.length, 1);
});

test('postgresql: another C library than that of the other server is named', (t) => {
  const { data, run } = setup(t, 'postgresql', { getconf: 'glibc 2.36' });
  assert.equal(run('compare_libc'), '');
  assert.equal(readFileSync(join(data, 'holdfast-libc'), 'utf8'), 'glibc 2.36\n');
  assert.equal(run('compare_libc'), '');
  writeFileSync(join(data, 'holdfast-libc'), 'glibc 2.28\n');
  assert.match(
    run('compare_libc'),
    /^WARNING: .* built with glibc 2\.28.* has glibc 2\.36.*REINDEX/,
  );
});

test('light: a service that does not start leaves its own messages in the log', (t) => {
  const { bin, run } = setup(t, 'light', {
    journalctl: 'unknown directive "bro" in nginx.conf:86',
  });
  writeFileSync(join(bin, 'systemctl'), '#!/bin/sh\n[ "$1" != start ]\n', { mode: 0o755 });
  assert.equal(
    run('SERVICES=nginx.service; start_services || echo "failed"'),
    'starting nginx.service\nunknown directive "bro" in nginx.conf:86\nfailed',
  );
});

test('a directory that the monitor would take for a pattern is refused', (t) => {
  const { run } = setup(t, 'mariadb', {});
  const given = `PATH=/usr/bin SAFEUSERCONF=${packageRoot}/modules/mariadb/conf`;
  assert.equal(run(`${given} DATA='/srv/a.b c/data'; report_directory`), '');
  assert.match(run(`${given} DATA='/srv/db (new)/data'; report_directory`), /^missing DIR/);
});

test('only a unit that has not answered is killed when its stop takes long', (t) => {
  const { bin, run } = setup(t, 'mirror', { systemctl: '' });
  writeFileSync(join(bin, 'timeout'), '#!/bin/sh\nexit 124\n', { mode: 0o755 });
  const said = run(`PATH=$PATH:/usr/bin SERVICES='hung.service slow'
    touch $SAFEUSERVAR/unresponsive.hung; end_services no; end_services no`);
  assert.deepEqual(said.match(/killing [\w.]+/g), ['killing hung.service']);
});

test('commas separate the units in SERVICES, as blanks do', (t) => {
  const { bin, run } = setup(t, 'mirror', {});
  writeFileSync(join(bin, 'systemctl'), '#!/bin/sh\n[ "$1" != is-failed ]\n', { mode: 0o755 });
  assert.equal(
    run('SERVICES="a,b, c,"; start_services; end_services no').replaceAll('\n', ' '),
    'starting a starting b starting c stopping c stopping b stopping a',
  );
});

test('the functions of each module are complete, and need no other file', () => {
  for (const source of readdirSync(join(packageRoot, 'src/module/shell/modules'))) {
    const common = join(packageRoot, 'modules', basename(source, '.sh'), 'bin/common.sh');
    assert.doesNotMatch(readFileSync(common, 'utf8'), /^#:|@\w+@|^\s*\. /m, source);
    execFileSync('/bin/sh', ['-n', common]);
  }
});
