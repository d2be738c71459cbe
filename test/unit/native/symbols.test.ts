/**
 * Reads which versions of the system's libraries the programs and addons require. The limits are
 * those of docs/operate/install.md#platforms. It also checks that they are hardened.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { builtFile } from '../../../src/native/load.ts';
import { missingProtections } from '../../support/native/hardening.ts';

/** The newest version of each family of symbols. Those of the C++ runtime belong to GCC 11. */
const limits: Readonly<Record<string, string>> = {
  GLIBC: '2.34',
  GLIBCXX: '3.4.29',
  CXXABI: '1.3.13',
  GCC: '7.0.0',
  LIBBPF: '1.0.0',
  OPENSSL: '3.0.0',
};

/** Returns the symbols that a file imports, each as NAME@FAMILY_VERSION. */
function imports(file: string): string[] {
  const out = execFileSync('nm', ['--dynamic', file], { encoding: 'utf8' });
  return out.match(/\w+@\w\S+/g) ?? [];
}

function isTooNew(symbol: string): boolean {
  const [, family = '', version = ''] = /@(\w+)_([\d.]+)$/.exec(symbol) ?? [];
  const limit = limits[family];
  return limit === undefined || version.localeCompare(limit, 'en', { numeric: true }) > 0;
}

const programs = [
  'holdfastd',
  'holdfast-observer',
  'holdfast-probe',
  'holdfast-replica',
  'holdfast-witness',
];
const addons = readdirSync(dirname(builtFile('holdfastd'))).filter((name) =>
  name.endsWith('.node'),
);
const files = [
  ...[
    ...programs,
    'holdfast-mosquitto.so',
    'holdfast-host-name.so',
    'lab_tool',
    'replica_tool',
    ...addons,
  ].map((name) => builtFile(name)),
  'node_modules/fs-ext/build/Release/fs_ext.node',
  'node_modules/raw-socket/build/Release/raw.node',
  'node_modules/cap/build/Release/cap.node',
];

test('no program and no addon requires a newer library than the manual says', () => {
  assert.ok(addons.includes('filter.node'));
  const found = files.flatMap((file) => {
    const symbols = imports(file);
    assert.ok(symbols.length > 0, `${file} has no symbol versions`);
    return symbols.filter(isTooNew).map((symbol) => `${file}: ${symbol}`);
  });
  assert.deepEqual(found, []);
});

test('a newer version and an unknown library are noticed', () => {
  const newer = ['fsopen@GLIBC_2.36', 'wait@GLIBCXX_3.4.30', 'a@LIBBPF_1.1.0', 'b@ZLIB_1.2.0'];
  assert.deepEqual([...newer, 'c@GLIBC_2.4', 'd@GLIBC_2.34'].filter(isTooNew), newer);
});

test('every program, addon and library is hardened', () => {
  for (const file of files) assert.deepEqual(missingProtections(file), [], file);
});

test('a program that was built without any protection is noticed', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-hardening-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'bare');
  const input = '#include <stdio.h>\nint main(int count, char**) { printf("%d", count); }';
  const flags = ['-no-pie', '-fno-stack-protector', '-Wl,-z,norelro,-z,lazy,-z,execstack'];
  execFileSync('g++', [...flags, '-x', 'c++', '-', '-o', file], { input });
  assert.equal(missingProtections(file).length, 7);
});
