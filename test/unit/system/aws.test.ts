/** Tests the credentials, the signed requests and the HTTP client below them. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { test, type TestContext } from 'node:test';
import { AwsClient, credentialsIn } from '../../../src/system/aws.ts';
import { HttpClient, type HttpOptions } from '../../../src/system/http-client.ts';
import { Names } from '../../../src/system/names.ts';
import { SecretProblem } from '../../../src/system/secret.ts';
import { freePort } from '../../support/ports.ts';

const [id, key, token] = ['MADEUPID', 'made/up+key=', 'made/up+token=='];
const limitMs = 20_000;

test('credentials are read in the forms that people paste', () => {
  const plain = { accessKeyId: id, secretAccessKey: key };
  for (const text of [
    ...[' ', '\t', ':', ', ', ';', '\r\n'].map((between) => ` ${id}${between}${key}\n`),
    `[default]\n# aws_access_key_id = old\naws_secret_access_key = ${key}\naws_access_key_id=${id}`,
    `export AWS_ACCESS_KEY_ID="${id}"\nexport AWS_SECRET_ACCESS_KEY='${key}'`,
    `S3_ACCESS_KEY=${id}; S3_SECRET_KEY=${key};`,
    `\ufeffUser name,Access key ID,Secret access key\r\nholdfast,${id},"${key}"\r\n`,
    `Access Key: ${id}\nSecret Key: ${key}\nExpiration: no-expiry`,
    JSON.stringify({ AccessKey: { AccessKeyId: id, SecretAccessKey: key } }, null, 2),
    JSON.stringify({ accessKey: id, secretKey: key, api: 's3v4' }),
  ]) {
    assert.deepEqual(credentialsIn(text), plain, text);
  }
  const session = { ...plain, sessionToken: token };
  for (const text of [`${id} ${key} ${token}`, JSON.stringify(session)]) {
    assert.deepEqual(credentialsIn(text), session);
  }
});

test('wrong credentials are refused without being quoted', () => {
  const profile = `aws_access_key_id=${id}\naws_secret_access_key=${key}\n`;
  for (const text of [
    null,
    '',
    key,
    `aws_access_key_id=${id}`,
    profile.repeat(2),
    `${id} “${key}”`,
  ]) {
    const isQuiet = (error: unknown) =>
      error instanceof SecretProblem && !/made/i.test(error.message);
    assert.throws(() => credentialsIn(text), isQuiet);
  }
});

async function serve(t: TestContext, listener: RequestListener, options: HttpOptions = {}) {
  const [port, http] = [await freePort(), new HttpClient(options)];
  const server = createServer(listener).listen(port, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close().closeAllConnections());
  return { http, url: `http://127.0.0.1:${port}/` };
}

test('an error that quotes the credentials is shown without them', async (t) => {
  const { http, url } = await serve(t, (_, out) =>
    out.writeHead(403).end(`<Code>Bad</Code><Message>${id}\nhas ${token}.</Message>`),
  );
  const aws = new AwsClient(http, {
    service: 's3',
    region: 'a',
    secret: () => `${id} ${key} ${token}`,
  });
  assert.equal((await aws.send({ method: 'GET', url, limitMs })).summary, 'HTTP 403 Bad: … has …');
});

test('only a read is repeated if a kept connection is dead', async (t) => {
  const used = new Set<unknown>();
  const { http, url } = await serve(t, ({ socket, url: path }, out) => {
    if (!used.has(socket)) out.end(`${used.add(socket).size}`);
    else if (path === '/reset') socket.destroy();
  });
  for (const [at, path] of ['', 'reset', 'silent'].entries()) {
    assert.equal((await http.send({ method: 'GET', url: url + path, limitMs })).text, `${at + 1}`);
  }
  const write = http.send({ method: 'PUT', url: `${url}reset`, body: '1', limitMs });
  await assert.rejects(write, { mayLand: true });
});

test('a name server that hangs delays no request to a known name', async (t) => {
  let nowMs = 0;
  const lookup = () => new Promise<string[]>((found) => nowMs === 0 && found(['127.0.0.1']));
  const names = new Names(() => nowMs, lookup);
  const { http, url } = await serve(t, (_, out) => out.setHeader('connection', 'close').end(), {
    names,
  });
  const send = (name: string, ms: number) =>
    http.send({ method: 'PUT', url: url.replace('127.0.0.1', name), limitMs: ms });
  for (nowMs of [0, 3_600_000]) assert.equal((await send('store.test', limitMs)).status, 200);
  await assert.rejects(send('new.test', 10), { message: /cannot be resolved/, mayLand: false });
});
