/** Keeps the table of contents complete, and the commands of the first ten pages within reach of their tests. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { blocksOf, firstPages, stepsOf, tutorial } from '../../support/house/manual.ts';
import { read, sources } from '../../support/house/source.ts';

/** The blocks that are no `console` blocks, by their first line, with the reason why no reader's test types them. */
const notTyped: Readonly<Record<string, string>> = {
  'npm run package':
    'the packages are built before the test, and the check "reproducible" runs this',
  '<alerts>': 'the editor of test/package/first-pages.test.ts inserts it',
};

test('the table of contents begins with ten pages, each of which leads to the next', () => {
  assert.equal(firstPages.length, 10);
  for (const [at, page] of firstPages.slice(0, -1).entries()) {
    const [, next = ''] = /^Next: \[.*?\]\((.*?)\)/m.exec(read(page)) ?? [];
    assert.equal(new URL(next, `file:///${page}`).pathname, `/${firstPages[at + 1]}`, page);
  }
});

test('the table of contents lists every page for administrators', () => {
  const contents = read('docs/README.md');
  const unlisted = sources(['docs'], ['.md'])
    .map(({ path }) => path.slice('docs/'.length))
    .filter((path) => !/^(internals\/|decisions\/|README\.md)/.test(path))
    .filter((path) => !contents.includes(`](${path})`));
  assert.deepEqual(unlisted, []);
});

test('a test types each block of the first pages, or there is a reason why not', () => {
  const others = firstPages
    .flatMap(blocksOf)
    .filter(({ language }) => language !== 'console')
    .map(({ text }) => text.split('\n')[0]);
  assert.deepEqual(others, Object.keys(notTyped));
  for (const page of firstPages) {
    const machines = page === tutorial ? [''] : ['s1', 's2', 's3', 'both', 'client'];
    for (const { where, command } of stepsOf(page)) {
      assert.ok(machines.includes(where), `${page} does not say where to run ${command}`);
    }
  }
});
