import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { test, type TestContext } from 'node:test';
import { Accepted } from '../../../../src/cluster/transport/accepted-connections.ts';

async function openPort(t: TestContext) {
  const accepted = new Accepted(3, (address) => address === '127.0.0.2');
  const server = createServer();
  t.after(() => {
    accepted.close();
    server.close();
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const sockets: Socket[] = [];
  const come = async (localAddress = '127.0.0.1', says = ''): Promise<Socket> => {
    const client = connect({ port, host: '127.0.0.1', localAddress });
    client.on('error', () => undefined);
    const [socket] = (await once(server, 'connection')) as [Socket];
    accepted.add(socket);
    sockets.push(socket);
    client.write(says);
    if (says !== '') await once(socket, 'data');
    return socket;
  };
  return { accepted, sockets, come };
}

test('of the strangers on a port the oldest gives way; who has shown a certificate stays', async (t) => {
  const { accepted, sockets, come } = await openPort(t);
  accepted.know(await come());
  await come();
  for (let i = 0; i < 3; i++) {
    // oxlint-disable-next-line no-await-in-loop
    await come();
  }
  assert.deepEqual(
    sockets.map(({ destroyed }) => destroyed),
    [false, true, false, false, false],
  );
});

for (const [crowd, from, strangerAt, says] of [
  ['busy strangers at many addresses', '127.0.0.2', (i: number) => `127.0.1.${i}`, 'hello'],
  ['a busy stranger, even if its address is new', '127.0.0.3', () => '127.0.1.1', 'hello'],
  ['silent strangers at its own address', '127.0.0.2', () => '127.0.0.2', ''],
] as const) {
  test(`a handshake outlasts ${crowd}`, async (t) => {
    const { sockets, come } = await openPort(t);
    const member = await come(from, 'hello');
    for (let i = 1; i <= 20; i++) await come(strangerAt(i), says);
    assert.equal(member.destroyed, false, 'the member has been dropped');
    assert.ok(sockets.filter(({ destroyed }) => !destroyed).length <= 4);
  });
}
