/** The HTTPS server of the console: the page, logins, and the agent's API for people who are logged in. */
import type { Server as HttpsServer } from 'node:https';
import type { Socket } from 'node:net';
import Fastify, { type FastifyInstance } from 'fastify';
import type { ConsoleAccess } from '../contract/answers/access.ts';
import { HoldfastError } from '../errors.ts';
import { AgentRefusal, type AgentLink } from './agent-link.ts';
import { Door } from './door.ts';
import { Forwarder, maxJsonBytes } from './forward.ts';
import { Later } from './later.ts';
import { Logins } from './logins.ts';
import { Oidc } from './oidc.ts';
import type { Pages } from './pages.ts';
import { addressOf, checkOrigin } from './visitor.ts';

/** Logins and passwords are short. Other requests go to the agent, which has its own limits. */
const maxLoginBytes = 16 * 1024;
const requestTimeoutMs = 30_000;
const headersTimeoutMs = 10_000;
/** Idle connections are closed after this time. A browser opens another one when it needs it. */
const keepAliveMs = 10_000;

const securityHeaders = {
  'cache-control': 'no-store',
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
    "base-uri 'none'; form-action 'self'; frame-ancestors 'none'",
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
} as const;

export class ConsoleServer {
  readonly #link: AgentLink;
  readonly #app: FastifyInstance;
  readonly #forwarder: Forwarder;
  readonly #door: Door;
  #tls: ConsoleAccess['tls'];

  constructor(link: AgentLink, pages: Pages) {
    this.#link = link;
    this.#tls = link.access.tls;
    this.#forwarder = new Forwarder(link);
    this.#app = build(link, pages, this.#forwarder, (socket) => this.#door.know(socket));
    this.#door = new Door(this.#app.server, (address) => link.access.trustProxy.includes(address));
  }

  /** Brings the port and the certificate up to date. Rejects with HF-API-013 if the port is taken. */
  async update(): Promise<void> {
    const { tls, port } = this.#link.access;
    if (tls.cert !== this.#tls.cert || tls.key !== this.#tls.key) {
      (this.#app.server as unknown as HttpsServer).setSecureContext(tls);
      this.#tls = tls;
    }
    await this.#app.ready();
    await this.#door.moveTo(port);
  }
}

function build(
  link: AgentLink,
  pages: Pages,
  forwarder: Forwarder,
  onSession: (socket: Socket) => void,
): FastifyInstance {
  const app = Fastify({
    bodyLimit: maxLoginBytes,
    requestTimeout: requestTimeoutMs,
    keepAliveTimeout: keepAliveMs,
    forceCloseConnections: true,
    rewriteUrl: (request) => withoutPath(request.url ?? '/', link.access.publicUrl),
    https: {
      ...link.access.tls,
      handshakeTimeout: headersTimeoutMs,
      headersTimeout: headersTimeoutMs,
    },
  }) as unknown as FastifyInstance;
  const logins = new Logins(link, forwarder);
  app.addHook('onRequest', async (request, reply) => {
    reply.headers(securityHeaders);
    checkOrigin(request.raw, link.access);
  });
  app.setErrorHandler((error, request, reply) => {
    // Fastify closes the connection after a refused body, so a client that is still sending would miss the answer.
    if (Number(request.headers['content-length']) <= maxJsonBytes) reply.removeHeader('connection');
    if (error instanceof AgentRefusal) return reply.status(error.status).send(error.answer);
    const known = errorOf(error);
    if (known instanceof Later) reply.header('retry-after', known.seconds);
    else if (known.http === 503) reply.header('retry-after', 1);
    return reply.status(known.http).send({ error: known.toRecord() });
  });
  logins.addRoutes(app);
  new Oidc(link, logins).addRoutes(app);
  void app.register(async (api) => {
    // Bodies are passed on without parsing.
    api.removeAllContentTypeParsers();
    api.addContentTypeParser('*', (_request, payload, done) => done(null, payload));
    api.all('/api/v1/*', async (request, reply) => {
      const from = addressOf(request.raw, link.access.trustProxy);
      const session = logins.session(request);
      onSession(request.raw.socket);
      await forwarder.forward(request, reply, session, from);
    });
  });
  // The manual's links are relative, so its address needs the slash.
  app.get('/manual', (_request, reply) => reply.redirect('manual/'));
  app.setNotFoundHandler((request, reply) => {
    const [path = ''] = request.url.split('?');
    const page = pages.find(path, request.headers['accept-encoding']?.toString() ?? '');
    if (page === null || !/^(GET|HEAD)$/.test(request.method)) {
      throw new HoldfastError('HF-API-003', { method: request.method, path: path.slice(0, 200) });
    }
    return reply.headers(page.headers).send(page.body);
  });
  return app;
}

/** Removes the path of `publicurl`, which some proxies pass on. */
function withoutPath(url: string, publicUrl: string | null): string {
  const path = publicUrl === null ? '/' : new URL(publicUrl).pathname.replace(/\/*$/, '/');
  return url.startsWith(path) ? url.slice(path.length - 1) : url;
}

function errorOf(cause: unknown): HoldfastError {
  if (cause instanceof HoldfastError) return cause;
  const { statusCode = 500, message = String(cause) } = (cause ?? {}) as {
    statusCode?: number;
    message?: string;
  };
  if (statusCode === 413) return new HoldfastError('HF-API-004', { limit: maxLoginBytes });
  if (statusCode < 500) return new HoldfastError('HF-API-012', { reason: message });
  return new HoldfastError('HF-API-005', { reason: message }, null, cause);
}
