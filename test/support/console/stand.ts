/** Serves the built page with given answers, for tests of how it draws them. */
import { readFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { basename, extname, join } from 'node:path';
import type { Overview, ServerView } from '../../../src/contract/answers/overview.ts';
import { packageRoot } from '../../../src/system/version.ts';

const types: Readonly<Record<string, string>> = {
  '.html': 'text/html',
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml',
};

export interface Stand {
  readonly url: string;
  /** Sends one changed server to all open pages. */
  show(view: ServerView): void;
  showAll(overview: Overview): void;
  close(): void;
}

export type Answers = Readonly<Record<string, unknown>>;

/** Answers each request anew, depending on its query. */
export type Answer = (query: URLSearchParams) => unknown;

/** `answers` maps paths below `api/v1` and `console/session` to bodies; others are answered with 404. */
export async function openStand(first: Overview, answers: Answers = {}): Promise<Stand> {
  let overview = first;
  const streams = new Set<ServerResponse>();
  const session = {
    person: 'anna',
    role: 'admin',
    expiresWallMs: 0,
    node: first.node,
    version: '0.1.0',
  };
  const all: Answers = { 'console/session': session, ...answers };
  const send = (kind: string, body: unknown): void => {
    for (const stream of streams) stream.write(`event: ${kind}\ndata: ${JSON.stringify(body)}\n\n`);
  };
  const server = createServer((request, reply) => {
    const path = (request.url ?? '/').replace(/^\//, '').replace(/\?.*$/, '');
    if (path === 'api/v1/cluster/overview/stream') {
      reply.writeHead(200, { 'content-type': 'text/event-stream' });
      streams.add(reply);
      request.once('close', () => streams.delete(reply));
      reply.write(`event: overview\ndata: ${JSON.stringify(overview)}\n\n`);
      return;
    }
    const found =
      all[decodeURIComponent(path)] ?? all[path.replace(/^api\/v1\/nodes\/[^/]+/, 'api/v1')];
    const query = new URL(request.url ?? '/', 'http://stand').searchParams;
    const answer = typeof found === 'function' ? (found as Answer)(query) : found;
    if (answer !== undefined) {
      // An order that goes on is answered like this by the agent.
      const isRunning = (answer as { readonly state?: unknown } | null)?.state === 'running';
      const status = isRunning ? 202 : 200;
      reply.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(answer));
      return;
    }
    try {
      const name = path === '' ? 'index.html' : basename(path);
      const content = readFileSync(join(packageRoot, 'dist/page', name));
      reply.writeHead(200, { 'content-type': types[extname(name)] ?? 'text/plain' }).end(content);
    } catch {
      const error = { code: 'HF-API-003', message: 'there is no such route', hint: '' };
      reply.writeHead(404, { 'content-type': 'application/json' }).end(JSON.stringify({ error }));
    }
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const alive = setInterval(() => send('alive', {}), 500);
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    show: (view) => send('server', view),
    showAll: (next) => {
      overview = next;
      send('overview', next);
    },
    close: () => {
      clearInterval(alive);
      server.close();
      server.closeAllConnections();
    },
  };
}
