import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { AlertSettings } from '../../../src/agent/alerts/settings.ts';
import { keyFiles } from '../../../src/cluster/certificates/pki.ts';
import { escapeXml } from '../../../src/config/text.ts';
import { collectFiles } from '../../../src/doctor/collect.ts';
import { cleanXml, Redactor } from '../../../src/doctor/redact.ts';
import { moduleDirs } from '../../../src/module/name.ts';
import { failure, type ScriptResult } from '../../../src/module/scripts.ts';
import { readZip } from '../../../src/module/zip.ts';
import { coded, TestCluster } from '../../support/api/fixture.ts';
import { cli } from '../../support/cli/fake.ts';
import { temporaryPaths } from '../../support/module/helpers.ts';

function put(file: string, text: string): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
}

/** Logs quote these without any label, so they must be found at their sources. */
const stored = {
  'password macro': 'qu"o<te&d \\x',
  'short password': 'z9Q',
  'password var': 'plum tree',
  'numeric macro in a password': '73914',
  'macro with a harmless name': 'Tr0ub4dor',
  'macro in a comment': 'former-pear',
  'macro from the environment': 'inherited-fig',
  'argument of a checker': 'Lemon77',
  'command of a track': 'Track991x',
  'setting of an application': 'redis-quince',
  'password in a script': 'script melon',
  'channel URL': 'T0AAAAAAAA1/hookpath-kiwi',
  'signing key': 'sign-me',
  'mail password': 'mail mango',
  'SNMP privacy passphrase': 'snmp-cherry',
  'fence password': 'ipmi#grape',
  'fence community': 'pdu-lime',
  'client secret of OIDC': 'oidc-olive',
  'password of a former configuration': 'first-plum',
  'DNS key': 'c2VjcmV0L2Rucw==',
};

/** These are stored nowhere, so they must be recognised by their surroundings. */
const unstored = {
  'etcd-guava': 'dial https://root:%@192.0.2.5:2379',
  'old-hook': 'POST https://chat.example/hooks/%',
  'pg-papaya': '+ PGPASSWORD=% psql',
  'json-peach': '{"api_key": "%"}',
  'bearer-date': 'Authorization: Bearer %',
  'sql-olive': "ALTER USER app PASSWORD '%'",
  'flag-apple': 'tool --password %',
  'invited-nut': 'open /#invite=%',
};

const userconfig = `<safe>
  <!-- <macro name="PASSWORD" value="${stored['macro in a comment']}"/> -->
  <macro name="PASSWORD" value="${escapeXml(stored['password macro'])}"/>
  <macro value='${stored['short password']}' name='db_pw'/>
  <macro name="N" value="${stored['numeric macro in a password']}"/>
  <macro name="LOGIN" value="${stored['macro with a harmless name']}"/>
  <macro name="PORT" value="5432"/>
  <service mode="light">
    <user>
      <var name="DB_PASS" value="${stored['password var']}"/>
      <var name="TOKEN" value="%N%"/>
      <var name="SECRET" value="%PLANTED%"/>
    </user>
    <check><custom ident="c" exec="c" arg="-uapp -p${stored['argument of a checker']}"/></check>
    <float><track name="t" exec="curl -u admin:${stored['command of a track']} localhost"/></float>
  </service>
</safe>`;

test('no planted secret is in the files of a server', async (t) => {
  const cluster = await TestCluster.make(['a', 'b']);
  t.after(() => cluster.close());
  const { paths, agent, local, cluster: service } = cluster.node(0);
  const dirs = moduleDirs(paths, 'db');
  const oidcFile = join(paths.run, 'oidc');
  put(oidcFile, stored['client secret of OIDC']);
  const words = `console oidc https://idp.example --client-id c --client-secret-file ${oidcFile} --role g=admin`;
  const { code, err } = await cli(local, words.split(' '));
  assert.equal(code, 0, err);
  const former = `<macro name="PASSWORD" value="${stored['password of a former configuration']}"/>`;
  put(join(dirs.state, 'versions.json'), JSON.stringify([{ xml: former }]));
  const [fence, etcdKey] = [join(paths.run, 'fence'), join(paths.run, 'etcd.pem')];
  const withArbiter = (attributes: string) =>
    agent.xml.replace('</lans>', `</lans><arbiter ${attributes}/>`);
  put(paths.clusterXml, withArbiter(`type="fence" path="${fence}"`));
  put(
    paths.formerClusterXml,
    withArbiter(
      `type="etcd" endpoints="https://192.0.2.5:2379" cert="${etcdKey}" key="${etcdKey}"`,
    ),
  );
  put(
    etcdKey,
    String(
      generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({
        type: 'pkcs8',
        format: 'pem',
      }),
    ),
  );
  put(
    join(fence, 'b.conf'),
    `agent=fence_x\npasswd = "${stored['fence password']}" # rack 4\ncommunity=${stored['fence community']}\n`,
  );
  put(
    join(paths.etc, 'dns.key'),
    `key "k" { algorithm hmac-sha256; secret "${stored['DNS key']}"; };`,
  );
  put(dirs.userconfig, userconfig);
  put(join(dirs.conf, 'redis.conf'), `requirepass ${stored['setting of an application']}\n`);
  put(join(dirs.bin, 'start_prim'), `export MYSQL_PWD='${stored['password in a script']}'\n`);
  // Without programs, nothing is collected about the machine that runs the test.
  process.env['PATH'] = paths.run;
  process.env['PLANTED'] = stored['macro from the environment'];
  const settings = await AlertSettings.open(paths.state, () => undefined);
  for (const [name, value] of Object.entries({
    chat: `https://chat.example/${stored['channel URL']} ${stored['signing key']}`,
    mail: stored['mail password'],
    snmp: `snmp-first\n${stored['SNMP privacy passphrase']}`,
  })) {
    await settings.set({ kind: 'secret', name, value, untilWallMs: 0, by: '' });
  }

  const { caKey, key, secret } = keyFiles(paths);
  const keys = [caKey, key, etcdKey, secret].flatMap((file) =>
    (readFileSync(file, 'utf8').match(/^[^-\n]{20,}$/gm) ?? assert.fail(file)).map(
      (line) => [file, line.slice(0, 20)] as const,
    ),
  );
  const planted = [
    ...Object.entries(stored),
    ...keys,
    ['join token', service.issueToken().token] as const,
  ];
  const lines = [
    'the disk was full',
    ...planted.flatMap(([, value]) => [`it said ${value} twice`, JSON.stringify(value)]),
    btoa(stored['mail password']),
    ...Object.entries(unstored).map(([value, line]) => line.replace('%', value)),
  ];
  for (const log of [
    join(paths.log, 'holdfast.log'),
    join(paths.log, 'replica-db.log'),
    join(paths.log, 'holdfast.log.1'),
  ]) {
    put(log, lines.join('\n'));
  }
  put(
    join(paths.state, 'journal/events-1.log'),
    lines.map((text) => `0badcafe ${JSON.stringify({ text })}`).join('\n'),
  );
  put(join(paths.run, 'data'), 'linked-data');
  symlinkSync(join(paths.run, 'data'), join(paths.log, 'replica-link.log'));

  const { zip } = await collectFiles({
    paths,
    node: 'a',
    own: {},
    others: { 'doctor.json': JSON.stringify(lines) },
  });
  const files = new Map(
    readZip(Buffer.from(zip, 'base64'), { entries: 100, bytes: 1 << 24 }).map(({ name, data }) => [
      name,
      Buffer.from(data).toString(),
    ]),
  );
  const others = [...Object.keys(unstored), 'te&', btoa('mail mang'), 'linked-data'];
  const searched = [...files];
  const leaks = [...planted, ...others.map((one) => [one, one] as const)].flatMap(([kind, value]) =>
    searched.filter(([, text]) => text.includes(value)).map(([name]) => `${kind} in ${name}`),
  );
  assert.equal(leaks.length, 0, leaks.join('\n'));
  assert.equal(searched.filter(([, text]) => text.includes('the disk was full')).length, 5);
  assert.equal(JSON.parse(files.get('doctor.json') ?? '')[1], 'it said [removed] twice');
  assert.match(files.get('a/modules/db/userconfig.xml') ?? '', /name="PORT" value="5432"/);
});

test('nothing is collected if a file with secrets cannot be read', async (t) => {
  const paths = temporaryPaths(t);
  mkdirSync(paths.state, { recursive: true });
  symlinkSync('alert-settings.json', join(paths.state, 'alert-settings.json'));
  await assert.rejects(
    collectFiles({ paths, node: 'a', own: null, others: {} }),
    coded('HF-DOCTOR-051'),
  );
});

test('a configuration that is not well-formed is left out', () => {
  assert.doesNotMatch(
    cleanXml('<safe><macro name="PASSWORD" value="a"plum"/></safe>', 'safe'),
    /plum/,
  );
});

test('a secret that is also a label does not hide that label', () => {
  assert.equal(new Redactor(['password']).file('log', 'password=plum'), '[removed]=[removed]');
});

test('a secret that was cut off is removed, even if it begins like a path', () => {
  const secret = '/k3Jd+9sLq0/ZxT4mWb7yHc2';
  assert.equal(new Redactor([secret]).file('log', `key ${secret.slice(0, 20)}`), 'key [removed]');
});

test('what an application prints is not collected, even where a message quotes it', async (t) => {
  const paths = temporaryPaths(t);
  const dirs = moduleDirs(paths, 'db');
  const log = [
    'ERROR:  invalid input syntax for type integer: "asthma"',
    "[ERROR] Slave SQL: Duplicate entry 'asthma' for key 'note'",
    'argv[2]: "asthma"',
  ];
  put(dirs.userconfig, '<safe><service mode="light"/></safe>');
  put(join(dirs.log, 'userlog_1_start_prim.ulog'), log.join('\n'));
  const ends = [{ exit: 1 }, { signal: 'SIGSEGV' }, { timedOut: true }, { cancelled: true }];
  const why = ends
    .map((end) => failure({ refused: null, exit: null, ...end } as unknown as ScriptResult))
    .flatMap((end) => [`${end}: ${log[0]}`, [end, ...log].join(' | '), `bin/check: ${log[1]}`]);
  put(join(paths.log, 'holdfast.log'), why.join('\n'));
  process.env['PATH'] = paths.run;
  const own = { 'status.json': JSON.stringify({ why, lastDrill: { log } }) };
  const { zip } = await collectFiles({ paths, node: 'a', own, others: {} });
  const files = readZip(Buffer.from(zip, 'base64'), { entries: 100, bytes: 1 << 24 });
  const all = Buffer.concat(files.map(({ data }) => data)).toString();
  assert.doesNotMatch(all, /asthma/);
  assert.match(all, /signal SIGSEGV/);
});
