/**
 * Tests that every released file can still be imported with its names, and that no other module can.
 * tools/promises.mjs writes the lists. CONTRIBUTING.md says how to move or delete such a file.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { version } from '../../../src/system/version.ts';
import { exportsOf } from '../../support/house/exports.ts';
import {
  importableModules,
  releasedModules,
  releasedNames,
  specifiersOf,
} from '../../support/house/released.ts';
import { read, root, sources } from '../../support/house/source.ts';

type Table = Record<string, string>;
const tool = (await import(join(root, 'tools/lib/former-paths.mjs'))) as {
  forwarders(): Map<string, string>;
};
const forwarders = tool.forwarders();
const require = createRequire(import.meta.url);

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

test('all spellings of a released module lead to one file, for import and require', () => {
  for (const path of releasedModules) {
    const file = require.resolve(`holdfast/dist/${path}.js`);
    for (const specifier of specifiersOf(path)) {
      assert.equal(require.resolve(specifier), file);
      assert.equal(fileURLToPath(import.meta.resolve(specifier)), file);
    }
  }
});

test('every other released file resolves to itself, also without .js or .json', () => {
  const { files } = JSON.parse(read('test/fixtures/promised.json')) as { files: string[] };
  for (const file of files) {
    for (const path of [file, file.replace(/\.js(on)?$/, '')])
      assert.equal(require.resolve(`holdfast/${path}`), join(root, file));
  }
});

test('every released module has its released values and types', () => {
  const gone = releasedModules.flatMap((path) => {
    const present = exportsOf(path, textOf);
    return releasedNames(path)
      .filter((name) => !present.includes(name) && !present.includes(name.replace('type ', '')))
      .map((name) => `${path}: ${name}`);
  });
  assert.deepEqual(gone, []);
});

test('every released module that is not a program loads, with the values of its file', async () => {
  for (const path of importableModules) {
    const loaded = (await import(`holdfast/dist/${path}.js`)) as Record<string, unknown>;
    const original = (await import(join(root, `dist/${path}.js`))) as object;
    for (const [name, value] of Object.entries(original))
      assert.equal(loaded[name], value, `${path}: ${name}`);
    for (const name of releasedNames(path))
      assert.ok(name.startsWith('type ') || name in loaded, `${path}: ${name}`);
  }
});

test('a released module has declarations exactly if its file has them', () => {
  const isDeclared = (file: string): boolean => existsSync(file.replace(/js$/, 'd.ts'));
  for (const path of releasedModules) {
    const file = require.resolve(`holdfast/dist/${path}.js`);
    assert.equal(isDeclared(file), isDeclared(join(root, `dist/${path}.js`)), path);
  }
});

test('a released program runs from its path, and from the one to which it resolves', () => {
  const path = 'dist/src/cli/main.js';
  for (const file of [join(root, path), require.resolve(`holdfast/${path}`)]) {
    const output = execFileSync(process.execPath, [file, '--version'], { encoding: 'utf8' });
    assert.ok(output.includes(version), output);
  }
});

test('a module that was never released is private, and so are the sources and presets', () => {
  const unreleased = sources(['src', 'bench', 'examples', 'test'], ['.ts'])
    .map(({ path }) => path.replace(/\.ts$/, ''))
    .filter((path) => !releasedModules.includes(path));
  assert.ok(unreleased.includes('src/compat/core'));
  for (const path of unreleased) {
    const specifier = `holdfast/dist/${path}.js`;
    assert.throws(() => require.resolve(specifier), { code: 'MODULE_NOT_FOUND' }, specifier);
  }
  assert.throws(() => require.resolve('holdfast/dist/src/compat/core'), {
    code: 'MODULE_NOT_FOUND',
  });
  for (const path of ['src/agent.ts', 'presets/nfs/inspect', 'tools/build.mjs'])
    assert.throws(() => require.resolve(`holdfast/${path}`), {
      code: 'ERR_PACKAGE_PATH_NOT_EXPORTED',
    });
});

test('exports are found in each of their forms', () => {
  const texts: Table = {
    'x/a': "const own = 1;\nexport { b as c, type D as E };\nexport type * from '../f.ts';",
    f: 'export async function* g() {}\n// export const h = 1;\nexport interface I {}',
  };
  const found = exportsOf('x/a', (path) => texts[path] ?? '');
  assert.deepEqual(found, ['c', 'type E', 'type g', 'type I']);
});
