/** Every alert that the source raises has a code and a next step. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describe } from '../../../src/alerts/catalogue.ts';
import { alertId, parseAlertId } from '../../../src/messages/alert-ids.ts';
import { kinds } from '../../../src/messages/alert-kinds.ts';
import { sources } from '../../support/house/source.ts';

const names = { node: 'db1', nameOf: (id: number) => `db${id + 1}` };

/** Returns the ids that a source file spells out. The compiler cannot check those. */
function idsIn(text: string): string[] {
  const joined =
    /`(?:module|peer|lan|device|beat|channel|certificate)\.\$\{(?![^`]*\.card\$)[^`]*`/g;
  const plain = /(?:\balerts\.(?:set|raise|clear)|\.alert)\(\s*(?:'[\w.]+'|`\w+\.[^`]*`)/g;
  return [...text.matchAll(joined), ...text.matchAll(plain)].map(([found]) => found);
}

test('the source names kinds, and spells out no id', () => {
  const parts = ['agent.ts', 'agent', 'operations', 'machine', 'backup', 'cluster', 'api'];
  const raising = sources(
    parts.map((part) => `src/${part}`),
    ['.ts'],
  );
  assert.deepEqual(
    raising.flatMap(({ path, text }) => idsIn(text).map((id) => `${path}: ${id}`)),
    [],
  );
  assert.equal(idsIn("const id = `module.${name}.unheard`; alerts.set('new', true)").length, 2);
});

test('an id needs the values of its kind', () => {
  assert.equal(alertId('busy', { module: 'db', name: 'tcp.a.b' }), 'module.db.busy:tcp:a:b');
  assert.equal(alertId('lanDown', { lan: 'a.b', peer: 0 }), 'lan.a.b.0');
  // @ts-expect-error The address is missing.
  alertId('duplicate', { module: 'db' });
});

test('a card without a link belongs to its module, and installed names resolve a doubt', () => {
  const id = alertId('card', { module: 'web', number: 0, what: 'link' });
  const { code, module } = describe(id, names);
  assert.deepEqual([code, module], ['HF-ALERT-231', 'web']);
  assert.equal(parseAlertId(id, ['web.card0']).name, 'link');
  assert.equal(parseAlertId('module.mail.gateway.reach', ['mail.gateway']).name, 'reach');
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
