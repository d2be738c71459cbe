/** Tests that the files and functions named in docs/internals/architecture.md exist. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync } from 'node:fs';
import { join, posix } from 'node:path';
import { test } from 'node:test';
import { read, root } from '../../support/house/source.ts';

const page = 'docs/internals/architecture.md';
const inCode = (text: string): string[] =>
  Array.from(text.matchAll(/`([^`]+)`/g), ([, code = '']) => code);

/**
 * Returns the rows `| files | step |` of the seven tables. Later files in a row, and all files in
 * the engine's table, are given relative to a folder.
 */
function steps(): { readonly files: readonly string[]; readonly names: readonly string[] }[] {
  const ways = read(page)
    .split(/^## /m)
    .filter((part) => part.includes('| file | step |'));
  assert.equal(ways.length, 7);
  return ways.flatMap((way) => {
    const base = way.includes('Paths are below `native/replica`') ? 'native/replica' : '';
    const rows = way.split('\n').filter((line) => line.startsWith('| `'));
    return rows.map((row) => {
      const [files = '', step = ''] = row.split(' | ');
      let folder = '';
      const paths = inCode(files).map((name) => {
        if (name.includes('/')) folder = posix.dirname(name);
        return posix.join(base, name.includes('/') ? name : posix.join(folder, name));
      });
      return { files: paths, names: inCode(step).filter((name) => /^[A-Za-z_:]+$/.test(name)) };
    });
  });
}

test('the source tree: each folder that it names is there, and each that is there is named', () => {
  const [, tree = ''] = /^## Source tree$([^]*?)^## /m.exec(read(page)) ?? [];
  const rows = tree.split('\n').filter((line) => line.startsWith('| `'));
  const named = rows.flatMap((line) => inCode(line.split(' | ')[0] ?? ''));
  const folders = ['src', 'native', 'native/replica'].flatMap((above) =>
    readdirSync(join(root, above), { withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .map(({ name }) => (above === 'native/replica' ? name : `${above}/${name}`)),
  );
  assert.deepEqual(
    folders.filter((folder) => !named.includes(folder)),
    [],
  );
  const isThere = (name: string): boolean =>
    ['', 'native/replica'].some((above) => existsSync(join(root, above, name)));
  assert.deepEqual(
    named.filter((name) => !isThere(name)),
    [],
  );
});

test('the seven ways can be followed, file by file', () => {
  const lost = steps().flatMap(({ files, names }) => {
    const missing = files.filter((path) => !existsSync(join(root, path)));
    if (missing.length > 0) return missing;
    const text = files.map((path) => read(path)).join('\n');
    return names
      .filter((name) => !text.includes(name.replace(/^.*::/, '')))
      .map((name) => `${files.join()}: ${name}`);
  });
  assert.deepEqual(lost, []);
});
