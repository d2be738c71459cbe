/** Tests how the jobs of a module are guarded and exchanged in the text of a crontab. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Crontab } from '../../../../src/machine/jobs/crontab.ts';
import { guardOf } from '../../../../src/machine/jobs/guard.ts';
import { belongs } from '../../../../src/machine/jobs/scope.ts';

const guard = guardOf('shop', false);
const lists = { users: ['shop'], packages: [], packaged: [], ignored: [] };
const scope = { ...lists, hostName: null, seeksName: false };
const guarded = (text: string, owner: string | null = null): Crontab =>
  new Crontab(text, owner).guarded((job) => belongs(job, '/etc/crontab', scope, 'shop'), guard);

test('only the jobs of the application get a guard, and its removal restores every byte', () => {
  const marked = [
    '# * * * * * shop off',
    'MAILTO = "a b c shop e f"',
    ' */5\t1-3 * jan mon  shop\t¶cd /srv && run%input\r',
    '@daily shop ¶caf\xe9',
    '@reboot shop once',
    '* * * * * root shop',
    `* * * * * shop ${guardOf('other', true)}theirs`,
    '* * * shop',
  ].join('\n');
  const text = marked.replaceAll('¶', '');
  const table = guarded(text);
  assert.equal(table.text, marked.replaceAll('¶', guard));
  assert.equal(guarded(table.text).text, table.text);
  assert.equal(table.guarded(({ module }) => module === 'shop', '').text, text);
  assert.equal(guarded('0 1 * * * root x\n', 'shop').text, `0 1 * * * ${guard}root x\n`);
});

test("a share brings its variables, and neither takes nor touches a server's own jobs", () => {
  const primary = guarded('TZ=UTC\n1 * * * * root first\nMODE=live\n2 * * * * shop new\n');
  const secondary = guarded('TZ=UTC\n3 * * * * shop old\n4 * * * * root second\n');
  const result = secondary.withShare('shop', primary.share('shop'));
  const expected = `TZ=UTC\n4 * * * * root second\nMODE=live\n2 * * * * shop ${guard}new\n`;
  assert.equal(result.text, expected);
  assert.equal(result.meaning('shop'), primary.meaning('shop'));
  assert.equal(secondary.withShare('shop', '').text, 'TZ=UTC\n4 * * * * root second\n');
});

test('a variable changes the meaning of the jobs below it, and a comment does not', () => {
  const meaning = (head: string) => guarded(`${head}\n@daily shop run\n`).meaning('shop');
  assert.equal(meaning('# one'), meaning('# two'));
  assert.notEqual(meaning('A=1'), meaning('A=2'));
});
