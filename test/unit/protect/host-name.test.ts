/** Tests how a host name is found in data, and the library that shows it to a program. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { namedAfter } from '../../../src/machine/inspection/host-name.ts';
import { builtFile } from '../../../src/native/load.ts';
import { nameVariables } from '../../../src/protect/host-name.ts';

const rows = [
  ['host-a', 'mnesia/rabbit@host-a/schema', '', 'name'],
  ['host-a.example.test', 'rrd/HOST-A.example.test/load', '', 'name'],
  ['host-a', 'meta', '\0\x06host-a\0', 'none'],
  ['host-a', 'ghost-a/host-a2', 'host-ab', 'none'],
  ['host-a', 'host-a.pid', '', 'none'],
  ['host-a', 'host-a.err', '', 'none'],
  ['host-a', 'new/1700000000.M1P2.host-a', 'by host-a', 'none'],
  ['db', 'main.db', ' db ', 'none'],
] as const;

for (const [host, file, text, expected] of rows) {
  test(`what ${file} says about the name ${host}: ${expected}`, (t) => {
    const dir = mkdtempSync(join(tmpdir(), 'holdfast-name-'));
    t.after(() => rmSync(dir, { recursive: true }));
    mkdirSync(dirname(join(dir, file)), { recursive: true });
    writeFileSync(join(dir, file), text);
    assert.equal(namedAfter(host, [dir], []) === null ? 'none' : 'name', expected);
    assert.equal(namedAfter(host, [dir], [dir]), null);
  });
}

test('a program sees the name of its data', () => {
  const name = { name: 'first', full: 'first.example.test' };
  const env = { ...process.env, ...nameVariables(name, builtFile('holdfast-host-name.so')) };
  const said = execFileSync('sh', ['-c', 'hostname; uname -n'], { env, encoding: 'utf8' });
  assert.equal(said, 'first\nfirst\n');
});
