/** Tests that the agent does not load the library for certificates, which would stop it for too long. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { test } from 'node:test';
import { makeConsoleCertificate } from '../../../../src/cluster/users/console-certificate.ts';

test('another process makes the certificate of the console', async () => {
  const { cert, key } = await makeConsoleCertificate(['db1', '10.0.0.1'], Date.now());
  const found = new X509Certificate(cert);
  assert.equal(found.subjectAltName, 'DNS:db1, IP Address:10.0.0.1');
  assert.match(key, /^-----BEGIN PRIVATE KEY-----/);
  // The library cannot be loaded without this addition to JavaScript.
  assert.ok(!('getMetadata' in Reflect));
});
