/** Strangers who hold more connections than a port has room for keep no member out. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { test, type TestContext } from 'node:test';
import { connect as connectTls, type ConnectionOptions, createSecureContext } from 'node:tls';
import { tlsIdentity } from '../../../../src/cluster/transport/dial.ts';
import { TestCluster } from '../../../support/api/fixture.ts';
import { Console } from '../../../support/console/fixture.ts';

const anonymous = { secureContext: createSecureContext() };

async function open(
  t: TestContext,
  port: number,
  localAddress: string,
  tls?: ConnectionOptions,
): Promise<Socket> {
  const plain = connect({ host: '127.0.0.1', port, localAddress });
  const socket = tls ? connectTls({ ...tls, socket: plain, rejectUnauthorized: false }) : plain;
  t.after(() => void socket.destroy());
  await once(
    socket.on('error', () => null),
    tls ? 'secureConnect' : 'connect',
  );
  return socket;
}

/** Some of the strangers complete a handshake before they fall silent. */
async function crowd(t: TestContext, port: number, from: string): Promise<void> {
  for (let i = 0; i < 900; i++) await open(t, port, from, i % 3 === 0 ? anonymous : undefined);
}

test('the API serves members among strangers', { timeout: 90_000 }, async (t) => {
  const cluster = await TestCluster.make(['a', 'b']);
  t.after(() => cluster.close());
  const { addr, keys } = cluster.node(1);
  const ask = async (path: string): Promise<Socket> => {
    const socket = await open(t, cluster.port, addr, tlsIdentity(keys));
    socket.write(`GET /api/v1/${path} HTTP/1.0\r\n\r\n`);
    return socket;
  };
  const stream = await ask('events/stream');
  await once(stream, 'data');
  await crowd(t, cluster.port, addr);
  assert.match(await text(await ask('status')), /^HTTP\/1.1 200/);
  assert.equal(stream.closed, false);
});

test('the console serves people among strangers', { timeout: 90_000 }, async (t) => {
  const console = await Console.start();
  t.after(() => console.stop());
  const { cookie } = await console.logIn('anna');
  const stream = await console.open('GET', 'api/v1/events/stream', { cookie });
  stream.on('error', () => null).resume();
  await crowd(t, console.port, '127.0.0.1');
  assert.equal((await console.logIn('anna')).status, 200);
  assert.equal(stream.closed, false);
});
