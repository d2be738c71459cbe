/** A line between a server and the tests' own named, on which messages are delayed, changed or lost. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import type { TestContext } from 'node:test';

/** Returns the answer to a request, or null to close the connection. `pass` asks the real server. */
export type Carry = (request: Buffer, pass: () => Promise<Buffer>) => Promise<Buffer | null>;

export const isUpdate = (message: Buffer): boolean => (message.readUInt8(2) >> 3) % 16 === 5;

function receive(socket: Socket): Promise<Buffer> {
  socket.on('error', () => undefined);
  return new Promise((resolve) => {
    let all = Buffer.alloc(0);
    socket.on('data', (chunk: Buffer) => {
      all = Buffer.concat([all, chunk]);
      if (all.length > 2 && all.length === 2 + all.readUInt16BE(0)) resolve(all.subarray(2));
    });
  });
}

/** Sends the length and the message separately, as a network may deliver them. */
function send(socket: Socket, message: Buffer): void {
  socket.write(Buffer.of(message.length >> 8));
  setImmediate(() => socket.write(Buffer.concat([Buffer.of(message.length & 255), message])));
}

/** Returns the port on which the line begins. */
export async function line(t: TestContext, to: number, carry: Carry): Promise<number> {
  const sockets: Socket[] = [];
  const serve = async (socket: Socket): Promise<void> => {
    sockets.push(socket);
    const request = await receive(socket);
    const answer = await carry(request, () => {
      const far = connect({ port: to, host: '127.0.0.1', noDelay: true });
      sockets.push(far);
      send(far, request);
      return receive(far).finally(() => far.destroy());
    });
    if (answer === null) socket.end();
    else send(socket, answer);
  };
  const server = createServer({ noDelay: true }, (socket) => void serve(socket));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return (server.address() as AddressInfo).port;
}
