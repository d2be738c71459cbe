/** Every alert that the source raises has a code and a next step. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describe, kindOf } from '../../../src/alerts/catalogue.ts';
import { kinds, otherKind } from '../../../src/alerts/kinds.ts';
import { sources } from '../../support/house/source.ts';

const names = { node: 'db1', nameOf: (id: number) => `db${id + 1}` };

/** Returns the ids that a source file spells out, with 7 for everything that is computed. */
function idsIn(text: string): string[] {
  const spelled = /`((?:module|peer|lan|device|beat|channel|certificate)\.\$\{[^`]*)`/g;
  const plain =
    /(?:alerts?\??\.(?:set|raise)|[.\s]alert)\(\s*'([^']+)'|(?:[aA]lert|[aA]lertId) = '([^']+)'/g;
  return [...text.matchAll(spelled), ...text.matchAll(plain)]
    .map(([, one, other]) => (one ?? other ?? '').replace(/\$\{[^}]*\}/g, '7'))
    .filter((id) => !/^module\.7(?:\.7|\.card7|\.distant\.7\.7)$|^peer\.7\.7$|\.$/.test(id));
}

test('the catalogue knows every id in the source', () => {
  const raising = sources(['src/agent.ts', 'src/agent', 'src/cluster', 'src/api'], ['.ts']);
  const ids = raising.flatMap(({ text }) => idsIn(text));
  const engine = raising.find(({ path }) => path.endsWith('/mirror-engine.ts'))?.text ?? '';
  for (const [, what] of engine.matchAll(/#alert\(\s*'(\w+)'/g)) ids.push(`module.7.${what}`);
  assert.ok(ids.length > 50, ids.join());
  assert.deepEqual(
    ids.filter((id) => kindOf(id) === otherKind),
    [],
  );
  assert.deepEqual(idsIn('alerts.set(`module.${name}.unheard`, true)').map(kindOf), [otherKind]);
});

test('each kind has a number of its own, whole sentences, and is not hidden by another', () => {
  assert.equal(new Set(kinds.map(({ number }) => number)).size, kinds.length);
  for (const kind of kinds) {
    const id = kind.id.replace(/\{(\w+)\}/g, (_all, name) =>
      /peer|number/.test(name) ? '1' : 'x',
    );
    const found = describe(id, names);
    assert.equal(found.kind, kind, id);
    assert.match(kind.meaning, /^[A-Zc].*\.$/);
    assert.match(found.hint, /^[^{}]+\.$/);
    for (const [, name] of kind.hint.matchAll(/\{(\w+)\}/g))
      assert.ok(kind.id.includes(`{${name}}`), id);
  }
});

test('names with dots and colons stay whole', () => {
  const told = (id: string) => {
    const { code, key, module } = describe(id, names);
    return [code, key, module];
  };
  assert.deepEqual(told('module.db.old.alone'), [
    'HF-ALERT-208',
    'db1/module.db.old.alone',
    'db.old',
  ]);
  assert.deepEqual(told('module.db.duplicate.fd00::1')[0], 'HF-ALERT-225');
  assert.deepEqual(told('module.db.old.http:web')[2], 'db.old');
  assert.deepEqual(told('peer.1.silent'), ['HF-ALERT-101', 'db2/silent', null]);
});
