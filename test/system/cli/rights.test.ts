/** Tests the messages of the real program for users who are not root. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { lackOfRight } from '../../../src/cli/rights.ts';
import { HoldfastError } from '../../../src/errors.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { temporaryPaths } from '../../support/module/helpers.ts';
import { lacks } from '../../support/privileges.ts';

const nobody = 65534;

/** Runs `holdfast` as a normal user. The files of the server are below the folder of `paths`. */
function asUser(paths: ReturnType<typeof temporaryPaths>, ...args: readonly string[]) {
  const root = join(paths.etc, '../..');
  const { status, stderr } = spawnSync(
    process.execPath,
    [join(packageRoot, 'bin/holdfast'), ...args],
    {
      encoding: 'utf8',
      uid: nobody,
      gid: nobody,
      env: { HOLDFAST_ROOT: root, TMPDIR: root, PATH: process.env['PATH'] },
      timeout: 60_000,
    },
  );
  return { status, stderr };
}

function server(t: TestContext) {
  const paths = temporaryPaths(t);
  chmodSync(join(paths.etc, '../..'), 0o755);
  mkdirSync(paths.etc, { recursive: true });
  writeFileSync(paths.clusterXml, '<cluster/>');
  return paths;
}

const skip = lacks('namespaces');
const says = /^error\[HF-CLI-017\] only root may .*\nhint: Run the command with sudo/;

test('the agent is for root: by its socket, and where its folder cannot be seen', {
  skip,
}, async (t) => {
  const paths = server(t);
  mkdirSync(dirname(paths.agentSocket), { recursive: true });
  const agent = createServer().listen(paths.agentSocket);
  t.after(() => agent.close());
  await new Promise((resolve) => agent.once('listening', resolve));
  chmodSync(paths.agentSocket, 0o600);
  for (const args of [['status'], ['status', '--watch'], ['start', 'web']]) {
    const { status, stderr } = asUser(paths, ...args);
    assert.match(stderr, says, args.join(' '));
    assert.equal(status, 69);
  }
  chmodSync(paths.etc, 0o700);
  chmodSync(dirname(paths.agentSocket), 0o700);
  assert.match(asUser(paths, 'status').stderr, says);
  assert.match(asUser(paths, 'confcheck').stderr, says);
});

test('a key that this user may not read is no reason to join again', { skip }, (t) => {
  const paths = server(t);
  mkdirSync(paths.pki, { mode: 0o700 });
  const cause = Object.assign(new Error('EACCES'), { code: 'EACCES', path: paths.pki });
  const error = new HoldfastError('HF-CLUSTER-014', { file: paths.pki, reason: '' }, null, cause);
  assert.equal(lackOfRight(error, paths), null, 'root lacks no right');
  t.mock.method(process as { getuid: () => number }, 'getuid', () => nobody);
  assert.equal(lackOfRight(error, paths)?.code, 'HF-CLI-017');
});

test('a cluster is made by root', { skip }, (t) => {
  const paths = temporaryPaths(t);
  chmodSync(join(paths.etc, '../..'), 0o755);
  const { stderr } = asUser(paths, 'cluster', 'init', '--node', 'n1', '--lan', 'a=10.0.0.1');
  assert.match(stderr, says);
});

test('a witness runs as root, or in a folder of its user', { skip }, (t) => {
  const paths = temporaryPaths(t);
  chmodSync(join(paths.etc, '../..'), 0o755);
  const there = join(paths.etc, '../../witness');
  // Two folders below one that belongs to root: one exists, the other does not.
  mkdirSync(there, { mode: 0o700 });
  for (const folder of [there, join(there, 'w1')]) {
    const { status, stderr } = asUser(paths, 'witness', 'run', '--state', folder);
    assert.match(stderr, says);
    assert.ok(stderr.includes(there), stderr);
    assert.equal(status, 69);
  }
});

test('labs are shown to root, and nobody else is told that there are none', { skip }, (t) => {
  const paths = temporaryPaths(t);
  const tmp = join(paths.etc, '../..');
  chmodSync(tmp, 0o755);
  const list = () => asUser(paths, 'lab', 'list').stderr;
  assert.equal(list(), '');
  mkdirSync(join(tmp, 'holdfast-lab/ab12cd'), { recursive: true, mode: 0o700 });
  chmodSync(join(tmp, 'holdfast-lab'), 0o755);
  assert.match(list(), /^error\[HF-LAB-002\] .*\nhint: .* sudo/);
});
