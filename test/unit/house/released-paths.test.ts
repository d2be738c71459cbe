/**
 * Tests that every released file can still be imported with its names, and that no other can.
 * tools/promises.mjs writes both lists. CONTRIBUTING.md says how to move or delete such a file.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join, relative } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { exportsOf } from '../../support/house/exports.ts';
import { read, root } from '../../support/house/source.ts';

type Table = Record<string, string>;
const released = JSON.parse(read('test/fixtures/released-exports.json')) as Table;
const { exports } = JSON.parse(read('package.json')) as { exports: Table };
const tool = (await import(join(root, 'tools/lib/former-paths.mjs'))) as {
  forwarders(): Map<string, string>;
};
const forwarders = tool.forwarders();

const namesOf = (path: string): string[] => released[path]?.match(/(type )?\w+/g) ?? [];
const resolve = (path: string): string =>
  relative(root, fileURLToPath(import.meta.resolve(`holdfast/${path}`)));
/** Node.js would need seconds for all paths, so it is asked only about those that need a pattern. */
const lookUp = (path: string): string => exports[`./${path}`]?.slice(2) ?? resolve(path);

function textOf(path: string): string {
  const file = join(root, 'dist', path);
  const forwarder = forwarders.get(`${file}.d.ts`) ?? forwarders.get(`${file}.js`);
  const hasSource = existsSync(join(root, `${path}.ts`));
  assert.ok(
    hasSource === (forwarder === undefined),
    `${path} needs either a source file or an entry in tools/former-paths.json`,
  );
  return forwarder ?? read(`${path}.ts`);
}

test('every released module resolves, with and without its extension', () => {
  for (const path of Object.keys(released)) {
    const file = `dist/${path}.js`;
    assert.equal(lookUp(file), file);
    // The other folders have always needed the extension.
    if (/^(src|bench)\//.test(path)) assert.equal(lookUp(`dist/${path}`), file);
  }
  for (const path of ['dist/src/config', 'dist/src/config/index', 'dist/src/config/index.js'])
    assert.equal(resolve(path), 'dist/src/config/index.js');
});

test('every exported file exists', () => {
  const files = new Set(Object.values(exports).map((file) => file.replace(/\*$/, '')));
  const gone = [...files].filter((file) => !existsSync(join(root, file)));
  assert.deepEqual(gone, []);
});

test('every released module has its released values and types', () => {
  const gone = Object.keys(released).flatMap((path) => {
    const present = exportsOf(path, textOf);
    return namesOf(path)
      .filter((name) => !present.includes(name) && !present.includes(name.replace('type ', '')))
      .map((name) => `${path}: ${name}`);
  });
  assert.deepEqual(gone, []);
});

test('every former path loads, and has its values', async () => {
  // Importing one of these would run it.
  const programs = ['src/aside-child', 'src/demo', 'demo/main'];
  for (const path of Object.keys(released)) {
    const file = join(root, `dist/${path}.js`);
    if (!forwarders.has(file) || programs.includes(path)) continue;
    const loaded = (await import(file)) as object;
    for (const name of namesOf(path))
      assert.ok(name.startsWith('type ') || name in loaded, `${path}: ${name}`);
  }
});

test('a new file is private', () => {
  const added = [
    'dist/src/compat/core.js',
    'dist/src/compat/core',
    'dist/bench/new.js',
    'modules/new',
  ];
  for (const path of added)
    assert.throws(() => resolve(path), { code: 'ERR_PACKAGE_PATH_NOT_EXPORTED' }, path);
  const unreleased = Object.keys(exports)
    .flatMap((key) => /^\.\/dist\/(.+)\.js$/.exec(key)?.[1] ?? [])
    .filter((path) => !(path in released));
  assert.deepEqual(unreleased, []);
});

test('exports are found in each of their forms', () => {
  const texts: Table = {
    'x/a': "const own = 1;\nexport { b as c, type D as E };\nexport type * from '../f.ts';",
    f: 'export async function* g() {}\n// export const h = 1;\nexport interface I {}',
  };
  const found = exportsOf('x/a', (path) => texts[path] ?? '');
  assert.deepEqual(found, ['c', 'type E', 'type g', 'type I']);
});
