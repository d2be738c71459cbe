/** Tests the commands of the program holdfast-witness as a user calls them, against a real server. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { after, before, describe, test, type TestContext } from 'node:test';
import { createServer } from 'node:tls';
import { type KeyPair, makeCa } from '../../../../src/cluster/certificates/pki.ts';
import { type ErrorCode, type ErrorSpec, errorRegistry } from '../../../../src/errors.ts';
import { builtFile } from '../../../../src/native/load.ts';
import { execute } from '../../../../src/system/spawn.ts';
import { packageRoot, version } from '../../../../src/system/version.ts';
import { freePort, TestCluster } from '../../../support/api/fixture.ts';

let cluster: TestCluster;
before(async () => {
  cluster = await TestCluster.make(['a']);
});
after(() => cluster.close());

const addr = (): string => `127.0.0.1:${cluster.port}`;
const newToken = (): string => cluster.node(0).cluster.issueToken().token;

async function witness(...words: readonly string[]) {
  const { error, stdout, stderr } = await execute(builtFile('holdfast-witness'), words);
  return { code: error?.code ?? 0, stdout, stderr };
}

const joinAt = (where: string, token: string, state = cluster.root().witness, name = 'w1') =>
  witness('join', where, '--token', token, '--name', name, '--state', state);

/** Runs a server that gives one answer to every request, and notes what it has received. */
async function standIn(t: TestContext, { cert, key }: KeyPair, answer: string) {
  const received: string[] = [];
  const chain = cert + cluster.node(0).keys.caCert;
  const server = createServer({ cert: chain, key }, (socket) => {
    socket.on('error', () => undefined);
    socket.once('data', (bytes) => {
      received.push(String(bytes));
      socket.end(answer);
    });
  });
  t.after(() => server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { where: `127.0.0.1:${(server.address() as AddressInfo).port}`, received };
}

describe('holdfast-witness join', () => {
  test('takes a token as it is pasted, and prints the next step', async () => {
    const token = newToken();
    const pasted = `\ufeff “HF1.${token.slice(4, 50)}\r\n  ${token.slice(50)}”.\r`;
    const name = 'w'.repeat(63);
    const { code, stdout, stderr } = await joinAt(` ${addr()}\r`, pasted, undefined, name);
    assert.equal(code, 0, stderr);
    assert.match(stdout, /next: start it here \(`holdfast-witness --state /);
    assert.ok(stdout.includes(`<arbiter type="witness" name="${name}" addr="127.0.0.1"/>`));
  });

  test('knows the members before any server has called', async () => {
    const state = cluster.root().witness;
    await joinAt(addr(), newToken(), state);
    const { stdout } = await witness('list', '--state', state);
    assert.match(stdout, /admits these servers\n +a /);
    const [, key = ''] = /this witness uses the key (\w+)/.exec(stdout) ?? [];
    assert.ok(cluster.node(0).keyService.keyring.list.includes(` ${key}\n`));
  });

  test('changes nothing the second time, but replaces damaged keys', async () => {
    const [state, used, fresh] = [cluster.root().witness, newToken(), newToken()];
    const joined = async (token: string) => {
      const words = ['--token', token, '--name', 'w1', '--state', state, '--json'];
      const { stdout } = await witness('join', addr(), ...words);
      return JSON.parse(stdout) as { clusterId: string; changed: boolean };
    };
    const first = await joined(used);
    assert.equal(first.changed, true);
    const file = join(state, first.clusterId, 'witness.key');
    const key = readFileSync(file, 'utf8');
    assert.deepEqual(await joined(used), { ...first, changed: false });
    assert.deepEqual(await joined(fresh), { ...first, changed: false });
    assert.equal(readFileSync(file, 'utf8'), key);
    const foreign = `hf1.${Buffer.alloc(64).toString('base64url')}`;
    assert.match((await joinAt(addr(), foreign, state)).stderr, /HF-CLUSTER-006/);
    writeFileSync(file, '');
    assert.deepEqual(await joined(fresh), first);
  });

  test('sends nothing to a server that only shows the certificate of the CA', async (t) => {
    const { where, received } = await standIn(t, await makeCa('other'), '');
    const { code, stderr } = await joinAt(where, newToken());
    assert.match(stderr, /^error\[HF-CLUSTER-016\] .*certificate verify failed/);
    assert.deepEqual([code, received], [1, []]);
  });

  test('writes nothing after a wrong answer', async (t) => {
    const { keys } = cluster.node(0);
    const ok = (body: object) => `HTTP/1.1 200 OK\r\n\r\n${JSON.stringify(body)}`;
    const answers = [
      ['hello', /HF-CLUSTER-017.*not HTTP/],
      ['', /HF-API-010.*closed the connection/],
      ['HTTP/1.1 502 Bad Gateway\r\n\r\n<html>', /HF-API-009.*HTTP status 502/],
      [ok({ cert: keys.cert, clusterId: '../../elsewhere' }), /HF-CLUSTER-017.*no id/],
      [ok({ cert: keys.cert, clusterId: '0'.repeat(16) }), /HF-CLUSTER-017.*private key/],
      [ok({ cert: 7, clusterId: '0'.repeat(16) }), /HF-CLUSTER-017.*no certificate/],
      [ok({ members: 'server a *' }), /HF-CLUSTER-017.*member list/],
    ] as const;
    const [state, token] = [cluster.root().witness, newToken()];
    for (const [answer, said] of answers) {
      const { where } = await standIn(t, keys, answer);
      assert.match((await joinAt(where, token, state)).stderr, said);
    }
    assert.ok(!existsSync(state));
  });

  test('does not use up the token if the keys could not be stored', async () => {
    const token = newToken();
    const { stderr } = await joinAt(addr(), token, join(packageRoot, 'package.json/state'));
    assert.match(stderr, /^error\[HF-CLUSTER-015\] .*Not a directory/);
    assert.equal((await joinAt(addr(), token)).code, 0);
  });

  test('names what is wrong with its arguments', async () => {
    const token = newToken();
    const wrong = [
      [['join'], 64, /HF-SETUP-003.*address of a server is missing/],
      [['join', addr()], 64, /--token is missing/],
      [['join', addr(), '--token'], 64, /--token needs a value/],
      [['join', addr(), '–token', token], 64, /HF-CLI-019/],
      [['list', '--name=w', '--json'], 64, /^\{"error":\{"code":"HF-SETUP-003".*option --name/],
      [['jion'], 2, /^usage: /],
    ] as const;
    for (const [words, code, said] of wrong) {
      const result = await witness(...words);
      assert.match(result.stderr, said);
      assert.equal(result.code, code, result.stderr);
    }
    for (const where of ['127.0.0.1:0', '127.0.0.1:', '[::1]x', ':1']) {
      assert.match((await joinAt(where, token)).stderr, /form ADDR:PORT/, where);
    }
    const closed = await joinAt(`127.0.0.1:${await freePort()}`, token);
    assert.match(closed.stderr, /^error\[HF-CLUSTER-016\] no answer from .*\nhint: /);
  });
});

test('holdfast-witness tells its version and its commands', async () => {
  assert.equal((await witness('--version')).stdout, `holdfast-witness ${version}\n`);
  assert.match((await witness('join', '--help')).stdout, /holdfast cluster token[^]*--no-start/);
});

test('the errors of holdfast-witness are those of the registry', () => {
  const source = readFileSync(join(packageRoot, 'native/witness/failure.cc'), 'utf8');
  const text = String.raw`("(?:[^"\\]|\\.)*")`;
  const entry = new RegExp(String.raw`\{"(HF-[\w-]+)",\s*${text},\s*${text},\s*(\d+)\}`, 'g');
  const entries = [...source.replace(/"\n\s*"/g, '').matchAll(entry)];
  assert.equal(entries.length, source.match(/"HF-/g)?.length);
  for (const [, code = '', ...own] of entries) {
    const { sentence, hint, exit = 1 }: ErrorSpec = errorRegistry[code as ErrorCode];
    const values = own.map((value): unknown => JSON.parse(value));
    assert.deepEqual(values, [sentence, hint, exit], code);
  }
});
