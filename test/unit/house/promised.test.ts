/**
 * Tests that programs written for any release keep working: its commands, options, routes,
 * settings, JSON fields and script variables must still exist. They are listed in
 * test/fixtures/promised.json, to which tools/promises.mjs only ever adds.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { scriptEnvironment } from '../../../src/module/environment.ts';
import { pathsBelow } from '../../../src/system/paths.ts';
import { fieldsIn, references } from '../../support/house/promised.ts';
import { root } from '../../support/house/source.ts';

const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const promised = JSON.parse(read('test/fixtures/promised.json')) as {
  readonly releases: readonly string[];
  readonly pages: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>>;
  readonly fields: Readonly<Record<string, readonly string[]>>;
  readonly scriptVariables: readonly string[];
};

/** Returns the names that are missing from the second list. */
function missing(wanted: readonly string[], there: readonly string[]): readonly string[] {
  return wanted.filter((name) => !there.includes(name));
}

describe(`what ${promised.releases.join(', ')} promised is still there`, () => {
  for (const [page, sections] of Object.entries(promised.pages)) {
    test(page, () => {
      const present = references[page]?.(read(page)) ?? {};
      const gone = Object.entries(sections).flatMap(([section, names]) =>
        missing(names, present[section] ?? []).map((name) => `${section}: ${name}`),
      );
      assert.deepEqual(gone, []);
    });
  }

  for (const [file, fields] of Object.entries(promised.fields)) {
    test(`JSON fields of ${file}`, () => {
      assert.deepEqual(missing(fields, fieldsIn(read(file))), []);
    });
  }

  test('variables of scripts', () => {
    const module = { name: 'web', node: 's1', vars: {} };
    const variables = Object.keys(scriptEnvironment(pathsBelow('/'), module, 'UP'));
    assert.deepEqual(missing(promised.scriptVariables, variables), []);
  });
});
