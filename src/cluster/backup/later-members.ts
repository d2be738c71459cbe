/** Finds servers that have joined since a backup was made: they keep calling the address of the lost server. */
import type { Socket } from 'node:net';
import { createServer } from 'node:tls';
import { certificateNode, type NodeAddress, tlsIdentity } from '../transport/dial.ts';
import type { NodeKeys } from '../certificates/pki.ts';

/** Listens on the port for calls between agents, and returns the first server of the cluster that calls in time. */
export async function firstCaller(
  keys: NodeKeys,
  port: number,
  limitMs: number,
): Promise<NodeAddress[]> {
  const server = createServer({
    ...tlsIdentity(keys),
    requestCert: true,
    rejectUnauthorized: true,
  });
  const sockets: Socket[] = [];
  server.on('connection', (socket: Socket) => sockets.push(socket));
  let timer: NodeJS.Timeout | undefined;
  const found = await new Promise<NodeAddress[]>((resolve) => {
    timer = setTimeout(() => resolve([]), limitMs);
    server.on('error', () => resolve([]));
    server.on('secureConnection', (socket) => {
      socket.on('error', () => undefined);
      const name = certificateNode(socket.getPeerCertificate());
      const addr = socket.remoteAddress?.replace(/^::ffff:/, '');
      if (name !== null && addr !== undefined) resolve([{ id: -1, name, addrs: [addr] }]);
    });
    server.listen(port);
  });
  clearTimeout(timer);
  server.close();
  for (const socket of sockets) socket.destroy();
  return found;
}
