/**
 * A repository that discards its data. `restic copy` into it reads a snapshot pack by pack and
 * checks every blob, without needing any space. `restic dump` would make one request for each blob,
 * and `restic check` would read all other backups too.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { finished } from 'node:stream/promises';
import type { Repository } from './repository.ts';
import { idOf, questionMs, runRestic } from './restic.ts';

/** Speaks restic's REST protocol, and keeps only what it takes to open a repository. */
class Sink {
  /** Other accounts can connect, but cannot know this. */
  readonly root = `/${randomUUID()}/`;
  readonly #kept = new Map<string, Buffer>();
  hasSnapshot = false;

  async answer(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
    const { method, url = '' } = request;
    if (!url.startsWith(this.root)) return response.writeHead(404).end();
    const name = url.slice(this.root.length);
    if (method === 'POST' && /^(?:config|keys\/\w+)$/.test(name))
      this.#kept.set(name, await buffer(request));
    else await finished(request.resume());
    this.hasSnapshot ||= method === 'POST' && name.startsWith('snapshots/');
    if (method === 'POST' || method === 'DELETE') return response.end();
    if (name.endsWith('/')) {
      const inside = [...this.#kept.keys()].filter((one) => one.startsWith(name));
      return response.end(JSON.stringify(inside.map((one) => one.slice(name.length))));
    }
    const content = this.#kept.get(name);
    if (content === undefined) return response.writeHead(404).end();
    return response.writeHead(200, { 'content-length': content.length }).end(content);
  }
}

/**
 * Lends `copy` a repository for which `restic copy` reads from `source`. Rejects unless a snapshot
 * has arrived, because restic exits with 0 if it does not find one.
 */
export async function copyToNowhere(
  source: Repository,
  signal: AbortSignal,
  copy: (sink: Repository) => Promise<void>,
): Promise<void> {
  const sink = new Sink();
  const server = createServer((request, response) => {
    sink.answer(request, response).catch(() => response.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const { RESTIC_REPOSITORY = '', RESTIC_PASSWORD = '', RESTIC_CACHE_DIR } = source.env;
  const env = { ...source.env, RESTIC_REPOSITORY: `rest:http://127.0.0.1:${port}${sink.root}` };
  const from = { RESTIC_FROM_REPOSITORY: RESTIC_REPOSITORY, RESTIC_FROM_PASSWORD: RESTIC_PASSWORD };
  let id: string | undefined;
  try {
    await runRestic({ ...source, env }, ['init'], { signal, limitMs: questionMs });
    id = await idOf({ ...source, env });
    await copy({ ...source, env: { ...env, ...from, RESTIC_COMPRESSION: 'off' } });
    if (!sink.hasSnapshot) throw new Error('restic has not read it back');
  } finally {
    server.close().closeAllConnections();
    if (id && RESTIC_CACHE_DIR)
      await rm(join(RESTIC_CACHE_DIR, id), { recursive: true, force: true });
  }
}
