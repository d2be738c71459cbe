/** Tests what people write (`<dns>` and key files) and what comes from the network. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { parseModuleConfig } from '../../../src/config/index.ts';
import { counted, readReply } from '../../../src/dns/wire.ts';
import { readClaim, writeClaim } from '../../../src/dns/claim.ts';
import { parseKey, readKey } from '../../../src/dns/key.ts';
import { dnsCluster, dnsXml } from '../../support/config/dns-cases.ts';
import { config, edited } from '../../support/config/fixtures.ts';
import { temporaryPaths } from '../../support/module/helpers.ts';
import { fc } from '../../support/random.ts';

const dnsOf = (xml: string) =>
  config(parseModuleConfig(xml, { name: 'db', cluster: dnsCluster })).dns;

test('<dns> is read in any letter case, with final dots, blanks and CR LF', () => {
  const xml = edited(
    dnsXml,
    ['zone="example.test"', 'zone=" Example.TEST. " ttl="1m"'],
    ['10.0.0.53', '10.0.0.53,\n [FD00::53] 10.0.0.53'],
    ['10.2.0.1', ' FD00:0::2 '],
  ).replaceAll('\n', '\r\n');
  for (const name of ['DB', 'db.example.test', ' Db.Example.Test. ']) {
    assert.deepEqual(dnsOf(xml.replace('db.example.test', name)), {
      zone: 'example.test',
      servers: ['10.0.0.53', 'fd00::53'],
      port: 53,
      keyFile: '/etc/holdfast/dns.key',
      ttlS: 60,
      timeoutMs: 3000,
      names: [
        {
          name: 'db.example.test',
          addresses: [
            { node: 'db1', addr: '10.1.0.1' },
            { node: 'db2', addr: 'fd00::2' },
          ],
        },
      ],
    });
  }
  assert.equal(dnsOf(xml.replace('db.example.test', '@'))?.names[0]?.name, 'example.test');
});

const secret = 'c2Vj//JldA==';
const keyText = `key "holdfast" {\n\talgorithm hmac-sha256;\n\tsecret "${secret}";\n};\n`;

test('a key file may have comments, CR LF, capitals and another order', () => {
  for (const text of [
    keyText,
    `\ufeff${keyText.replaceAll('\n', '\r\n')}`,
    `# key "old" { 5" disk\n/* secret "x"; */ KEY Holdfast. { // it's new\n secret "${secret}"; Algorithm "HMAC-SHA256"; };`,
  ]) {
    const key = parseKey(text, 'f');
    const found = [key.name, key.hash, key.secret.export()];
    assert.deepEqual(found, ['holdfast', 'sha256', Buffer.from(secret, 'base64')]);
    assert.doesNotMatch(inspect(key, { depth: 9 }) + JSON.stringify(key), /c2Vj|73 65 63|115,101/);
  }
  assert.equal(parseKey(keyText.replace('holdfast', 'secret'), 'f').name, 'secret');
});

test('a wrong key file is explained without quoting it', async (t) => {
  for (const [text, reason] of [
    [secret, /no "key" statement/],
    [keyText + keyText, /more than one key/],
    [keyText.replace('sha256', 'md5'), /the algorithm is not/],
    [keyText.replace('hmac-sha256', secret), /the algorithm is not/],
    [keyText.replace('==', '!'), /not in base64/],
    [keyText.replace(secret, ''), /not in base64/],
  ] as const) {
    assert.throws(
      () => parseKey(text, 'f'),
      (error: Error) => reason.test(error.message) && !/c2Vj/i.test(inspect(error)),
    );
  }
  const { run } = temporaryPaths(t);
  mkdirSync(run, { recursive: true });
  await assert.rejects(readKey(join(run, 'key')), /does not exist on this server/);
  execFileSync('mkfifo', [join(run, 'key')]);
  await assert.rejects(readKey(join(run, 'key')), /not a regular file/);
});

test('a claim of a later version, with further fields, is understood', () => {
  const term = { incarnation: 2, epoch: 7, sinceS: 5, forced: true };
  const claim = { cluster: 'c1', module: 'db.1', node: 'DB-1', ...term };
  assert.deepEqual(readClaim(Buffer.concat([writeClaim(claim), counted('more=1')])), claim);
  assert.equal(readClaim(writeClaim(claim).subarray(0, 30)), null);
});

test('malformed messages are refused, and names that point at themselves end', async () => {
  const header = Buffer.of(0, 1, 0x84, 0, 0, 0, 0, 1, 0, 0, 0, 0);
  assert.throws(() => readReply(Buffer.concat([header, Buffer.of(0xc0, 12)])), /malformed/);
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
      assert.equal(readClaim(Buffer.from(bytes)), null);
      try {
        assert.equal(readReply(Buffer.concat([header, bytes])).answers.length, 1);
      } catch (error) {
        assert.ok(error instanceof RangeError, String(error));
      }
    }),
  );
});
