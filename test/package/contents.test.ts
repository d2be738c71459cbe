/** Unpacks the packages, and compares their files with their bills of materials and with the hardening flags. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { after, test } from 'node:test';
import { packageRoot } from '../../src/system/version.ts';
import { missingProtections } from '../support/native/hardening.ts';
import { pack } from './npm-support.ts';
import { deb, type PackageName, packagesFolder, pinnedNode, thisVersion } from './servers.ts';

interface Component {
  readonly name: string;
  readonly version?: string;
}

const scratch = mkdtempSync(join(tmpdir(), 'holdfast-contents-'));
after(() => rmSync(scratch, { recursive: true }));

const read = (file: string): string => readFileSync(file, 'latin1');
const idOf = ({ name, version }: Component): string => `${name}@${version}`;
const packageAt = (manifest: string): string => idOf(JSON.parse(read(manifest)) as Component);

/** Returns the files of an unpacked package, and the components of its bill as NAME@VERSION. */
function contentsOf(folder: string, name: string, billFolder: string) {
  const text = read(join(folder, billFolder, 'sbom.cdx.json'));
  assert.doesNotMatch(text, /:\/\/|"\/|timestamp/, 'the bill depends on the building machine');
  const bill = JSON.parse(text) as { metadata: { component: Component }; components: Component[] };
  assert.equal(idOf(bill.metadata.component), `${name}@${thisVersion}`);
  const found = execFileSync('find', [folder, '-type', 'f'], {
    encoding: 'utf8',
    maxBuffer: 16 << 20,
  });
  return { files: found.trim().split('\n'), listed: bill.components.map(idOf) };
}
type Contents = ReturnType<typeof contentsOf>;

function unpack(name: PackageName, below = ''): Contents {
  const folder = mkdtempSync(join(scratch, name));
  execFileSync('dpkg-deb', [
    '-x',
    join(packagesFolder, below, basename(deb(thisVersion, name))),
    folder,
  ]);
  return contentsOf(folder, name, `usr/share/doc/${name}`);
}

const versionsOf = ({ listed }: Contents, name: string): string[] =>
  listed.filter((id) => id.startsWith(`${name}@`)).map((id) => id.slice(name.length + 1));

/** The source maps tell what is in the bundles, independently of how the bill was made. */
function assertListsItsCode(contents: Contents): void {
  const { files, listed } = contents;
  const copied = files.filter((file) =>
    /\/(node_modules|addons)\/(@[^/]+\/)?[^/]+\/package\.json$/.test(file),
  );
  const bundled = files
    .filter((file) => /\/programs\/.*\.map$/.test(file))
    .flatMap((file) => read(file).match(/(node_modules\/(@[^/]+\/)?[^/]+\/)+/g) ?? [])
    .map((folder) => join(packageRoot, folder, 'package.json'));
  assert.ok(copied.length > 10 && bundled.length > 10);
  assert.deepEqual(
    [...copied, ...new Set(bundled)].map(packageAt).filter((id) => !listed.includes(id)),
    [],
  );
  for (const name of [
    'preact',
    '@preact/signals-core',
    'minisearch',
    'pako',
    'nan',
    'libxml2',
    'xxhash',
    'libstdc++',
  ])
    assert.equal(versionsOf(contents, name).length, 1, name);
  assert.deepEqual(versionsOf(contents, 'typescript'), []);
}

/** Node.js and its libraries stay as their makers have built them. */
function assertHardened({ files }: Contents, atLeast: number): void {
  const own = files.filter((file) => !/\/installed\/(lib\/|bin\/node$)|\.bpf\.o$/.test(file));
  const binaries = own.filter((file) => read(file).startsWith('\x7fELF'));
  assert.ok(binaries.length >= atLeast);
  for (const file of binaries) assert.deepEqual(missingProtections(file), [], file);
}

test('the package for servers lists what it contains, and is hardened', () => {
  const contents = unpack('holdfast');
  assertListsItsCode(contents);
  assertHardened(contents, 17);
  assert.deepEqual(versionsOf(contents, 'node'), [pinnedNode]);
  for (const name of ['v8', 'llhttp', 'openssl'])
    assert.equal(versionsOf(contents, name).length, 1, name);
  const library = contents.files.find((file) => file.includes('/libcrypto.so')) ?? '';
  assert.ok(read(library).includes(`OpenSSL ${versionsOf(contents, 'openssl').join()} `));
});

test('with another Node.js, the bill names that one and its libraries', () => {
  const contents = unpack('holdfast', 'own-node');
  assertHardened(contents, 17);
  for (const name of ['node', 'v8', 'openssl'])
    assert.deepEqual(versionsOf(contents, name), [process.versions[name]]);
});

test('the package of the witness lists its two libraries, and is hardened', () => {
  const contents = unpack('holdfast-witness');
  assert.match(contents.listed.join(), /^libstdc\+\+@[\d.]+,nlohmann-json@[\d.]+$/);
  assertHardened(contents, 1);
});

test('the archive of npm lists what it contains, and is hardened', async () => {
  execFileSync('tar', ['-xf', join(scratch, await pack(scratch)), '-C', scratch]);
  const contents = contentsOf(join(scratch, 'package'), 'holdfast', 'dist');
  assertListsItsCode(contents);
  assertHardened(contents, 17);
  assert.deepEqual(versionsOf(contents, 'node'), []);
});
