/** Tests process.node: a program must find the same conditions as one that a shell starts. */
import assert from 'node:assert/strict';
import {
  closeSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { type SessionOptions, startSession } from '../../../src/native/process.ts';

const folder = mkdtempSync(join(tmpdir(), 'holdfast-process-'));
after(() => rmSync(folder, { recursive: true }));
const plain: SessionOptions = { args: [], cwd: folder, env: {}, output: null };

async function run(file: string, options: Partial<SessionOptions>) {
  const log = join(folder, 'log');
  const output = openSync(log, 'w');
  const session = startSession(file, { ...plain, output, ...options });
  closeSync(output);
  assert.ok(session.pid !== null);
  return { pid: session.pid, ...(await session.ended), said: readFileSync(log, 'utf8') };
}

test('a program gets its words, variables and folder, no input, and one file for its output', async () => {
  const script = 'printf "%s|" "$0" "$1" "$A" "$HOME" "$(pwd)"; /bin/cat; echo wrong >&2; exit 7';
  const { exit, signal, said } = await run('/bin/sh', {
    args: ['-c', script, 'a b', 'ä $A'],
    env: { A: 'x=y' },
  });
  assert.deepEqual([exit, signal, said], [7, null, `a b|ä $A|x=y||${folder}|wrong\n`]);
});

test('it leads a session, and inherits neither the signal settings of Node nor its files', async () => {
  const { pid, said } = await run('/bin/cat', { args: ['/proc/self/status'] });
  assert.match(said, new RegExp(`^NSsid:\\t${pid}$`, 'm'));
  assert.match(said, /^SigBlk:\t0+\nSigIgn:\t0+$/m);
  // The fourth file is the directory that ls reads.
  assert.equal((await run('/bin/ls', { args: ['/proc/self/fd'] })).said, '0\n1\n2\n3\n');
});

test('the signal that ends it is reported by name', async () => {
  const { exit, signal } = await run('/bin/sh', { args: ['-c', 'kill -ABRT $$'] });
  assert.deepEqual([exit, signal], [null, 'SIGABRT']);
});

test('a script without an interpreter is run by the shell', async () => {
  const file = join(folder, 'bare');
  writeFileSync(file, 'echo "$1"\n', { mode: 0o755 });
  assert.equal((await run(file, { args: ['one'] })).said, 'one\n');
});

test('a program that cannot start has a reason and no process', () => {
  const cases = [
    [join(folder, 'none'), {}, 'ENOENT'],
    [folder, {}, 'EACCES'],
    ['/bin/true', { cwd: join(folder, 'none') }, 'ENOENT'],
    ['/bin/true', { args: ['x'.repeat(1 << 20)] }, 'E2BIG'],
    ['/bin/true', { env: { A: 'cut\0short' } }, 'EINVAL'],
  ] as const;
  for (const [file, options, errno] of cases) {
    assert.deepEqual(startSession(file, { ...plain, ...options }), { pid: null, errno });
  }
});

test('many programs at once leave neither files nor zombies', async () => {
  const files = async () => {
    await turn();
    await turn();
    return readdirSync('/proc/self/fd').length;
  };
  const before = await files();
  const codes = Array.from({ length: 50 }, (_, code) => code);
  const ends = await Promise.all(
    codes.map(async (code) => {
      const session = startSession('/bin/sh', { ...plain, args: ['-c', `exit ${code}`] });
      assert.ok(session.pid !== null);
      const { exit } = await session.ended;
      assert.throws(() => process.kill(session.pid, 0), { code: 'ESRCH' });
      return exit;
    }),
  );
  assert.deepEqual(ends, codes);
  assert.equal(await files(), before);
});
