/** Tests what an update makes of the copies of all earlier templates, with and without changes by their users. */
import assert from 'node:assert/strict';
import {
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { mergeConfig } from '../../../../src/config/merge.ts';
import {
  closestVersion,
  earlierVersions,
  type Files,
  presentVersions,
  userconfig,
} from '../../../../src/agent/templates/history.ts';
import { Origins } from '../../../../src/agent/templates/origins.ts';
import { planUpdate } from '../../../../src/agent/templates/update-plan.ts';
import { exchangeFiles } from '../../../../src/module/exchange.ts';
import { packageModule, recoverModules } from '../../../../src/module/package.ts';
import { temporaryPaths } from '../../../support/module/helpers.ts';
import { lacks } from '../../../support/privileges.ts';

const presents = await presentVersions();
const all = [...(await earlierVersions()), ...presents];

/** Returns the plan for a module, and its files afterwards. */
function updated(
  installed: Files,
  base: Files,
  next: Files,
  template = 'app',
  inForce: string | null = null,
) {
  const [origin, present] = [
    { template, files: base },
    { template, files: next },
  ];
  const plan = planUpdate({
    name: 'db',
    installed,
    fixed: new Set(),
    inForce,
    origin,
    present,
    versions: [origin, present],
  });
  const files = new Map(Object.entries(installed));
  for (const { path, text } of plan.steps.filter(({ action }) => action !== 'kept')) {
    if (text === null) files.delete(path);
    else files.set(path, text);
  }
  return { ...plan, files: Object.fromEntries(files) };
}

function onDisk(t: TestContext, files: Files, size: string | null = null) {
  const paths = temporaryPaths(t, size);
  const at = (path: string): string => join(paths.modules, 'db', path);
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(at(path)), { recursive: true });
    writeFileSync(at(path), text);
  }
  return { paths, at };
}

test('a copy of each earlier template is recognised, and becomes the present one with the values of its user', () => {
  const used = (files: Files): Files => ({
    ...files,
    [userconfig]: (files[userconfig] ?? '')
      .replace(/(<macro name="(?:VIP|DIR|PORT|SERVICES)" value=")[^"]*/g, '$1a&amp;b>$$&amp;')
      .replace('boot="auto"', "boot='off'")
      .replaceAll('sample', 'nginx'),
  });
  for (const { template, files } of all) {
    const origin = closestVersion(used(files), all);
    assert.equal(origin?.template, template);
    const present = presents.find((one) => one.template === template)?.files ?? {};
    const result = updated(used(files), origin.files, present, template);
    // A farm that has not failed open does not begin to.
    const xml = present[userconfig] ?? '';
    const kept = files[userconfig]?.includes('fail_open')
      ? xml
      : xml.replace(' fail_open="on"', '');
    assert.deepEqual([result.files, result.errors], [used({ ...present, [userconfig]: kept }), []]);
    assert.equal(updated(result.files, present, present, template).available, false);
    // An update that was cut short is repeated from the same origin.
    assert.deepEqual(updated(result.files, origin.files, present, template).files, result.files);
  }
});

test('a module that has only borrowed a script has no template', () => {
  const borrowed =
    presents.find(({ template }) => template === 'farm')?.files['bin/common.sh'] ?? '';
  assert.equal(closestVersion({ [userconfig]: '<safe/>', 'bin/common.sh': borrowed }, all), null);
});

test('userconfig.xml: what the user wrote wins, and the rest follows the template', () => {
  const limit = '<s maxloop="3" loop_interval="24h"/>';
  const rows: readonly (readonly [
    base: string,
    ours: string,
    theirs: string,
    merged: string,
    notes: number,
  ])[] = [
    [
      '<s a="1" b="1"/>',
      "<!-- <x> --><s b='2'\r\n a='1'/>",
      '<s a="3" b="3" c="3"/>',
      `<!-- <x> --><s b='2' a="3" c="3"/>`,
      1,
    ],
    [limit, limit, '<s/>', '<s/>', 0],
    [limit, limit.replace('3', '5'), '<s/>', limit.replace('3', '5'), 2],
    [limit, limit.replace('24', '1'), '<s/>', limit.replace('24', '1'), 2],
    [
      '<macro name="D" value="1"/>',
      '<macro name="D" value="1"/>',
      '<macro name="D" value="2"/>',
      '<macro name="D" value="1"/>',
      0,
    ],
    ['<var name="A"/>', '<var name="A"/>', '<var name="B"/>', '<var name="B"/><var name="A"/>', 0],
    ['<a/><b/>', '<a/><b x="1"/><own/>', '', '<b x="1"/><own/>', 1],
    ['<a/><b/>', '<b/>', '<a x="1"/><b><c/></b>', '<b><c/></b>', 1],
    [
      '',
      '<check><tcp ident="own"/></check>',
      '<check><tcp ident="new"/></check>',
      '<check><tcp ident="new"/><tcp ident="own"/></check>',
      0,
    ],
    ['<f>a</f>', '<f><![CDATA[<b>]]></f>', '<f x="1">a</f>', '<f x="1"><![CDATA[<b>]]></f>', 0],
  ];
  const file = (body: string): string => `<safe>${body}</safe>\n`;
  for (const [base, ours, theirs, merged, notes] of rows) {
    const result = mergeConfig(file(base), file(ours), file(theirs));
    assert.deepEqual([result?.xml, result?.notes.length], [file(merged), notes]);
  }
  const checks = file('<tcp ident="a"/><tcp ident="b"/>');
  assert.equal(
    mergeConfig(file('<tcp ident="s"/>'), checks, file('<tcp ident="s" x="1"/>'), true)?.xml,
    checks.replaceAll('/>', ' x="1"/>'),
  );
  assert.equal(mergeConfig(file(''), '<safe>', file('<a/>')), null);
});

test('an edit that was never applied stays in the file, and does not come into force', () => {
  const files = (xml: string): Files => ({ [userconfig]: xml });
  const result = updated(
    files('<safe draft="1"/>'),
    files('<safe/>'),
    files('<safe mend="1"/>'),
    'app',
    '<safe/>',
  );
  assert.deepEqual(
    [result.files, result.inForce],
    [files('<safe draft="1" mend="1"/>'), '<safe mend="1"/>'],
  );
});

test('changed and removed scripts stay so, and none is left without its functions or helpers', () => {
  const [common, start] = ['bin/common.sh', 'bin/start_prim'] as const;
  const rest = {
    [userconfig]: '<safe/>',
    [common]: 'port=1\n\nbegin() { :; }\n',
    [start]: '. common.sh\nbegin\n',
  };
  const base = { ...rest, 'bin/helper': 'old', 'bin/ready': 'old' };
  const next = {
    ...rest,
    [common]: 'port=1\n\nlaunch() { :; }\n',
    [start]: '. common.sh\nlaunch\n',
    'bin/ready': 'new',
  };
  const edited = (edits: Files) => updated({ ...base, ...edits }, base, next);
  assert.deepEqual(edited({ 'bin/ready': 'own' }).files, { ...next, 'bin/ready': 'own' });
  assert.equal(edited({ 'bin/ready': './helper' }).files['bin/helper'], 'old');
  assert.equal(updated(rest, base, next).files['bin/ready'], undefined);
  assert.equal(
    edited({ [common]: `${base[common].replace('1', '2')}own=1\n` }).files[common],
    'port=2\n\nlaunch() { :; }\nown=1\n',
  );
  for (const edits of [
    { [common]: 'port=1\n\nbegin() { own; }\n' },
    { [start]: '. common.sh\nbegin own\n' },
  ]) {
    assert.deepEqual(
      edited(edits).errors.map(({ code }) => code),
      ['HF-MODULE-051'],
    );
  }
});

test('the record of a module tells its origin, even one that the history lacks; a link stays', async (t) => {
  const present = presents.find(({ template }) => template === 'redis')?.files ?? {};
  const files = { ...present, 'bin/ready': 'unreleased', 'bin/prestart': 'unreleased' };
  const { paths, at } = onDisk(t, files);
  renameSync(at('bin/prestart'), at('shared'));
  symlinkSync('../shared', at('bin/prestart'));
  const origins = new Origins(paths);
  await origins.remember('db', { template: 'redis', files });
  const situation = await origins.situation('db', null);
  assert.ok(situation !== null);
  assert.deepEqual(
    planUpdate(situation).steps.map(({ action, path }) => `${action} ${path}`),
    ['kept bin/prestart', 'replaced bin/ready'],
  );
});

const former = { [userconfig]: '<safe/>', 'bin/a': 'old', 'bin/b': 'old' };
const changes = [
  { path: 'bin/a', data: 'new' },
  { path: 'bin/b', data: null },
  { path: 'bin/c', data: 'new' },
];

test('an exchange that is refused or cut short is taken back; a finished one keeps modes and folders', async (t) => {
  const { paths, at } = onDisk(t, former);
  chmodSync(at('bin/a'), 0o700);
  const [whole, { ino }] = [await packageModule(paths, 'db'), statSync(at('bin'))];
  await assert.rejects(exchangeFiles(paths, 'db', changes, () => Promise.reject(new Error('no'))));
  assert.deepEqual(await packageModule(paths, 'db'), whole);
  await new Promise<void>((crash) => {
    void exchangeFiles(paths, 'db', changes, () => new Promise(() => crash()));
  });
  assert.equal(readFileSync(at('bin/a'), 'utf8'), 'new');
  await recoverModules(paths);
  assert.deepEqual(await packageModule(paths, 'db'), whole);
  await exchangeFiles(paths, 'db', changes, () => Promise.resolve());
  const modes = readdirSync(at('bin')).map((file) => [
    file,
    statSync(at(`bin/${file}`)).mode & 0o777,
  ]);
  assert.deepEqual(Object.fromEntries(modes), { a: 0o700, c: 0o755 });
  assert.deepEqual([readdirSync(paths.modules), statSync(at('bin')).ino], [['db'], ino]);
});

test('an exchange on a full disk changes nothing', { skip: lacks('namespaces') }, async (t) => {
  const { paths } = onDisk(t, former, '64k');
  const whole = await packageModule(paths, 'db');
  const tooMuch = [...changes, { path: 'bin/d', data: 'x'.repeat(100_000) }];
  await assert.rejects(
    exchangeFiles(paths, 'db', tooMuch, () => Promise.resolve()),
    /ENOSPC/,
  );
  assert.deepEqual([await packageModule(paths, 'db'), readdirSync(paths.modules)], [whole, ['db']]);
});
