/** Tests the settings of backups, from what people type to the environment of restic. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { attributesFor, withBackup, withoutLogin } from '../../../src/backup/settings.ts';
import { withPlainCredentials } from '../../../src/backup/credentials-file.ts';
import { credentialsIn, repositoryOf } from '../../../src/backup/repository.ts';
import { parseKeep, parseRepository } from '../../../src/config/backup-values.ts';
import { parseClusterConfig, parseModuleConfig } from '../../../src/config/index.ts';
import { mergeConfig } from '../../../src/config/merge.ts';
import { pathsBelow } from '../../../src/system/paths.ts';
import { config } from '../../support/config/fixtures.ts';

const nodes = '<node name="s1" addr="10.50.0.1"/><node name="s2" addr="10.50.0.2"/>';
const cluster = config(
  parseClusterConfig(`<cluster><lans><lan name="net1">${nodes}</lan></lans></cluster>`),
);
const template = readFileSync('modules/postgresql/conf/userconfig.xml', 'utf8');
const parse = (xml: string) => parseModuleConfig(xml, { name: 'db', cluster });

test('what to keep is read as people write it', () => {
  for (const text of [
    '2d hourly=24 daily=7',
    ' Daily = 7, HOURLY: 24; within=2d ',
    '24 hourly, 7 daily, 2 days',
    '24 hourly 7 daily 2d',
    '--keep-within 2d --keep-hourly 24 --keep-daily=7',
  ])
    assert.equal(parseKeep(text), 'within=2d hourly=24 daily=7', text);
  const read = ['10', '10 daily=7', '2w', '48h', '1y', 'ALL'].map(parseKeep);
  assert.equal(parseKeep('6 Months, 12 monthly'), 'within=186d monthly=12');
  assert.deepEqual(['1y6m', '--keep-within 1m2d', '1d12h'].map(parseKeep), [
    'within=551d',
    'within=33d',
    'within=36h',
  ]);
  const ages = ['within=14d', 'within=48h', 'within=365d'];
  assert.deepEqual(read, ['last=10', 'last=10 daily=7', ...ages, 'all']);
  for (const text of [
    '',
    '0',
    '6m',
    '1d6m',
    'daily=0',
    'daily',
    'dayly=7',
    '1d 2d',
    'all 7d',
    '-1',
    '1.5d',
  ])
    assert.equal(parseKeep(text), null, text);
});

test('so are intervals', () => {
  const every = (text: string) => attributesFor({ every: text }).every;
  for (const text of ['1h', ' 1 H ', '1hr', '60M', '60min', '60 minutes', 'hourly', '3600s'])
    assert.equal(every(text), '1h', text);
  assert.deepEqual(['1h30m', '1.5h', '1 hour and 30 min'].map(every), ['90m', '90m', '90m']);
  assert.deepEqual(['off', '0', '2 weeks'].map(every), ['0', '0', '14d']);
  for (const text of ['', '90', '30s', '90ms', '1month', '400d', '1M', '12 M', '1h30'])
    assert.throws(() => every(text), { code: 'HF-BACKUP-216' }, text);
});

test('a repository has one spelling, and no password', () => {
  for (const text of ['/mnt/b', ' /mnt//b/ ', 'local:/mnt/b'])
    assert.equal(parseRepository(text), '/mnt/b');
  for (const text of ['sftp:ann@nas:/', 'sftp://ann@nas:22//b', 's3:https://nas:9000/b'])
    assert.equal(parseRepository(text), text);
  for (const text of ['', 'b', 'nas:/b', 'https://nas/b', 'rest:http://a:b@nas', '/a\nb'])
    assert.equal(parseRepository(text), null, text);
  assert.throws(
    () => attributesFor({ repository: 's3:https://key:hidden@nas/b' }),
    ({ message }: Error) => !message.includes('hidden'),
  );
});

test("the login of a REST server becomes a secret, and returns only in restic's URL", () => {
  const url = 'rest:https://ann:a%40%22%24%26%20%23b@nas:8000/db';
  const { repository = '', credentials = null } = withoutLogin({ repository: url });
  assert.equal(repository, 'rest:https://nas:8000/db');
  const secretOf = (name: string) => (name === 's' ? '\ufeff pass word \r\n' : credentials);
  const user = { module: 'db', node: 's1', paths: pathsBelow('/'), secretOf };
  const { env } = repositoryOf(user, { repository, secret: 's' });
  assert.deepEqual([env['RESTIC_REPOSITORY'], env['RESTIC_PASSWORD']], [url, 'pass word']);
});

test('credentials come in the usual forms, and cannot redirect restic', () => {
  for (const text of [
    'AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=a/b=',
    '\ufeff# backups\r\nexport AWS_ACCESS_KEY_ID="id" # ours\r\n\r\n AWS_SECRET_ACCESS_KEY=\'a/b=\' \r\n',
    '[default]\naws_access_key_id = id\naws_secret_access_key = a/b=\n',
  ])
    assert.deepEqual(credentialsIn(text), {
      AWS_ACCESS_KEY_ID: 'id',
      AWS_SECRET_ACCESS_KEY: 'a/b=',
    });
  for (const name of ['RESTIC_REPOSITORY', 'RESTIC_PASSWORD_COMMAND', 'LD_PRELOAD', 'PATH'])
    assert.throws(() => credentialsIn(`${name}=x`), /not allowed/);
  assert.throws(() => credentialsIn('B2_ACCOUNT_ID=1\nB2_ACCOUNT_ID=2'), /twice/);
});

const variablesOf = (credentials: string) =>
  credentialsIn(withPlainCredentials({ credentials }).credentials ?? '');

test('a file of credentials may be any that AWS hands out', () => {
  const keys = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'a/b=' };
  for (const text of [
    '\ufeffAccess key ID,Secret access key\r\nid,a/b=\r\n',
    '{"AccessKey": {"AccessKeyId": "id",\n"SecretAccessKey": "a/b="}}',
    'export AWS_ACCESS_KEY_ID="id";\nexport AWS_SECRET_ACCESS_KEY=a/b= # ours',
  ])
    assert.deepEqual(variablesOf(text), keys, text);
  const profile =
    '[x]\naws_access_key_id = id\naws_secret_access_key = a/b=\nregion = r\noutput = json';
  assert.deepEqual(variablesOf(profile), { ...keys, AWS_DEFAULT_REGION: 'r' });
});

test('its values mean what they mean to a shell, and what is stored keeps its meaning', () => {
  const spellings = { '"a\\$b\\"\\n"': 'a$b"\\n', 'a\\$\\ b': 'a$ b', "'$(a)\\$'": '$(a)\\$' };
  for (const [spelled, meant] of Object.entries(spellings))
    assert.deepEqual(variablesOf(`B2_ACCOUNT_KEY=${spelled}`), { B2_ACCOUNT_KEY: meant });
  for (const spelled of ['$(cat key)', '"`cat key`"', '$KEY'])
    assert.throws(() => variablesOf(`B2_ACCOUNT_KEY=${spelled}`), /B2_ACCOUNT_KEY needs a shell/);
  assert.deepEqual(credentialsIn('B2_ACCOUNT_KEY="a\\$(b)"'), { B2_ACCOUNT_KEY: 'a\\$(b)' });
});

test('the environment file of restic gives the repository and the password, unless they conflict', () => {
  const credentials =
    'RESTIC_REPOSITORY=b2:x\nRESTIC_PASSWORD=p\nRESTIC_CACHE_DIR=/c\nB2_ACCOUNT_ID=1';
  const read = { repository: 'b2:x', password: 'p', credentials: 'B2_ACCOUNT_ID="1"' };
  assert.deepEqual(withPlainCredentials({ credentials }), read);
  assert.throws(() => withPlainCredentials({ credentials, repository: 'b2:y' }), /another repo/);
  assert.throws(() => withPlainCredentials({ credentials, password: 'q' }), /differs/);
  const file = { credentials: 'RESTIC_PASSWORD_FILE=/root/p' };
  assert.throws(() => withPlainCredentials(file), /--password-file/);
  const given = withPlainCredentials({ ...file, password: 'p' });
  assert.deepEqual(credentialsIn(given.credentials ?? ''), {});
});

test('the element is added, changed and removed without touching the rest', () => {
  const repository = '/mnt/100% "a"  & <b>';
  const first = withBackup(template, attributesFor({ repository, keep: '7d' }));
  const { backup } = config(parse(first));
  assert.deepEqual([backup?.repository, backup?.everyMs], [repository, 3_600_000]);
  assert.equal(backup?.signatureWithout, config(parse(template)).signature);
  assert.equal(withBackup(first, attributesFor({ repository, keep: '1w' }, backup)), first);
  const second = withBackup(first, attributesFor({ every: 'off' }, backup));
  assert.deepEqual(config(parse(second)).backup, { ...backup, everyMs: null });
  assert.equal(withBackup(second, null), template);
  const newer = template.replace('</service>', '<probe/></service>');
  assert.match(mergeConfig(template, second, newer)?.xml ?? '', /<backup repository=/);
});

test('a file with an unusable element is refused', () => {
  const dir = config(parse(template)).rfs?.directories[0]?.dir;
  for (const [wrong, code] of [
    [{ repository: `${dir}/backups` }, '016'],
    [{ repository: 'backups' }, '016'],
    [{ keep: 'some' }, '016'],
    [{ every: '5s' }, '072'],
  ] as const) {
    const { errors } = parse(withBackup(template, { repository: '/b', secret: 's', ...wrong }));
    assert.equal(errors.map((error) => error.code).join(), `HF-CONFIG-${code}`);
  }
});
