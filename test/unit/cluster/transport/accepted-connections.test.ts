import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { test } from 'node:test';
import { Accepted } from '../../../../src/cluster/transport/accepted-connections.ts';

test('of the strangers on a port the oldest gives way; who has shown a certificate stays', async (t) => {
  const accepted = new Accepted(3);
  const server = createServer();
  t.after(() => {
    accepted.close();
    server.close();
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const sockets: Socket[] = [];
  const come = async (): Promise<Socket> => {
    const client = connect(port, '127.0.0.1');
    client.on('error', () => undefined);
    const [socket] = (await once(server, 'connection')) as [Socket];
    accepted.add(socket);
    sockets.push(socket);
    return socket;
  };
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
