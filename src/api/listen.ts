/** Opens the places at which the API listens: the HTTPS port and the unix sockets. */
import { chmodSync, chownSync, lstatSync, mkdirSync, rmSync } from 'node:fs';
import type { Socket } from 'node:net';
import { dirname } from 'node:path';
import type { Server } from 'node:tls';
import type { FastifyInstance } from 'fastify';
import { Accepted } from '../cluster/transport/accepted-connections.ts';
import { followKeys } from '../cluster/transport/dial.ts';
import type { NodeKeys } from '../cluster/certificates/pki.ts';
import type { Agent } from '../contract/agent.ts';
import { HoldfastError, messageOf } from '../errors.ts';
import type { Account } from '../system/accounts.ts';
import { makePrivateFolder } from '../system/durable.ts';
import type { Admittance } from './caller.ts';

const maxStrangers = 256;

/** Keeps room for the other servers on the HTTPS port. Readers count as strangers, so they cannot fill it either. */
export function keepRoom({ server }: FastifyInstance, agent: Agent, admittance: Admittance): void {
  const accepted = new Accepted(maxStrangers, (address) =>
    agent.cluster().config.lans.some(({ nodes }) => nodes.some(({ addr }) => addr === address)),
  );
  server.maxConnections += 2 * maxStrangers;
  server.on('connection', (socket: Socket) => accepted.add(socket));
  server.on('secureConnection', (socket: Socket) => {
    if (admittance.isMember(socket)) accepted.know(socket);
  });
}

/**
 * Follows the keys on the HTTPS port. A stream ends when its caller's key is no longer listed. An order is still
 * answered, because it may be the one that removes the caller or renews its key.
 */
export function followMembers(app: FastifyInstance, keys: NodeKeys, admittance: Admittance): void {
  followKeys(app.server as unknown as Server, keys);
  app.server.on('request', ({ method, socket }, response) => {
    if (method !== 'GET' || !admittance.isMember(socket)) return;
    const forget = keys.live?.onChange(() => {
      if (!admittance.isMember(socket)) socket.destroy();
    });
    response.once('close', () => forget?.());
  });
}

/** Rejects with HF-API-013. */
export async function listenRemote(
  app: FastifyInstance,
  port: number,
  listenAddr: string | undefined,
): Promise<void> {
  const hosts = listenAddr === undefined ? ['::', '0.0.0.0'] : [listenAddr];
  for (const [index, host] of hosts.entries()) {
    try {
      await app.listen({ port, host });
      return;
    } catch (cause) {
      // A kernel without IPv6 has no "::".
      const { code = '' } = cause as NodeJS.ErrnoException;
      if (index + 1 < hosts.length && /^(EAFNOSUPPORT|EADDRNOTAVAIL)$/.test(code)) continue;
      throw cannotListen(`port ${port}`, cause);
    }
  }
}

/** Opens the socket for root. Rejects with HF-API-013. */
export async function listenLocal(app: FastifyInstance, path: string): Promise<void> {
  try {
    // The folder keeps others out from the start, and the agent's lock guarantees that no other
    // agent is listening.
    makePrivateFolder(dirname(path));
    rmSync(path, { force: true });
    await app.listen({ path });
    chmodSync(path, 0o600);
  } catch (cause) {
    throw cannotListen(path, cause);
  }
}

/**
 * Opens the socket for the console's process. Its account can enter the folder, but not create files there, so it
 * cannot replace the socket by a link to a file whose owner would then change. Rejects with HF-API-013.
 */
export async function listenConsole(
  app: FastifyInstance,
  path: string,
  user: Account,
): Promise<void> {
  try {
    const folder = dirname(path);
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    if (!lstatSync(folder).isDirectory()) throw new Error(`${folder} is not a folder`);
    chownSync(folder, process.getuid?.() ?? 0, user.gid);
    chmodSync(folder, 0o710);
    rmSync(path, { force: true });
    await app.listen({ path });
    chmodSync(path, 0o600);
    chownSync(path, user.uid, user.gid);
  } catch (cause) {
    throw cannotListen(path, cause);
  }
}

function cannotListen(where: string, cause: unknown): HoldfastError {
  const reason = messageOf(cause);
  return new HoldfastError('HF-API-013', { where, reason }, null, cause);
}
