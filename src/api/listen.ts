/** Opens the places at which the API listens: the HTTPS port and the unix sockets. */
import { chmodSync, chownSync, lstatSync, mkdirSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import type { FastifyInstance } from 'fastify';
import { HoldfastError, messageOf } from '../errors.ts';
import type { Account } from '../system/accounts.ts';
import { makePrivateFolder } from '../system/durable.ts';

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
