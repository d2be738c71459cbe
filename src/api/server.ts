/**
 * Serves the API of the agent, from one table of routes, in three places: on the unix socket that
 * only root can open, which has full rights; on the socket of the console's process, where each person has
 * a role; and over HTTPS. There, a client certificate of a node in the cluster has full rights, and that of a reader
 * may read states and figures. Other clients can only use the open routes: health, ready.txt, and joining as a server
 * or a witness.
 */
import type { Readable } from 'node:stream';
import Fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from 'fastify';
import { HoldfastError } from '../errors.ts';
import type { Account } from '../system/accounts.ts';
import type { Agent } from '../contract/agent.ts';
import type { Operation } from '../contract/answers/operation.ts';
import type { OperationTable } from '../agent/operation-table.ts';
import { auditedAdmit, carryOut, isAudited, isChange } from './audit.ts';
import { Admittance, type Need, type Place } from './caller.ts';
import { checked, errorAnswer } from './validation.ts';
import { apiPort, handshakeMs, tlsIdentity } from '../cluster/transport/dial.ts';
import { innerBody, type InnerRoute, innerRoute } from './forwarded-route.ts';
import { JoinLimit } from '../system/rate-limit.ts';
import { followMembers, keepRoom, listenConsole, listenLocal, listenRemote } from './listen.ts';
import {
  eventStreamRoute,
  openApi,
  openApiRoute,
  overviewStreamRoute,
  specialRoutes,
  summaryStreamRoute,
} from './openapi.ts';
import { locationOf, type Operations, verbOf, wantsOperation } from './operations.ts';
import type { NodeKeys } from '../cluster/certificates/pki.ts';
import { forward, type Forwarding, innerPath, localUrl } from './proxy.ts';
import {
  type Caller,
  maxArchiveBytes,
  maxJsonBytes,
  metricsType,
  type Role,
  type Route,
  type RouteContext,
  type RouteRequest,
} from './route.ts';
import { routes } from './routes.ts';
import { openViews, type Views } from './views.ts';
import { EventStreams } from './journal-stream.ts';

export interface ApiOptions extends Omit<RouteContext, 'agent' | 'views' | 'limitJoin'> {
  readonly keys: NodeKeys;
  /** The agent's table, in which the orders are entered. By default, the API has one of its own. */
  readonly operations?: OperationTable;
  /** Path of the unix socket for root, or null for none. */
  readonly socketPath: string | null;
  /** The socket for the console's process; none by default. */
  readonly console?: ConsoleSocket;
  /** HTTPS port of this node and the others; 9453 by default. 0 is for tests with a single node. */
  readonly port?: number;
  /** Address to listen on; all by default. */
  readonly listenAddr?: string;
}

export interface ConsoleSocket {
  readonly path: string;
  /** The account of the console's process. Nobody else can use the socket. */
  readonly user: Account;
  /** Returns the most that anybody may do in the console. */
  readonly maxRole: () => Role;
  /** Called if the socket cannot be opened. The agent then works without it. */
  readonly onTrouble: (error: HoldfastError) => void;
}

/** The HTTPS server and the server on the unix socket. */
export interface Api {
  /** The HTTPS port in use. */
  readonly port: number;
  /** Returns counters for the metrics. */
  stats(): Readonly<Record<string, number>>;
  /** Ends open streams and stops listening. */
  close(): Promise<void>;
}

/**
 * Time limit for receiving a complete request. A response may take as long as the modules' scripts.
 */
const requestTimeoutMs = 30_000;
/** Idle connections are closed soon, because strangers can open them too. */
const keepAliveMs = 5000;
const maxConnections = 256;
const prefix = '/api/v1';

const securityHeaders = {
  'cache-control': 'no-store',
  'content-security-policy': "default-src 'none'; frame-ancestors 'none'",
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
} as const;

/** Starts the API. Rejects with HF-API-013 if the port or the socket cannot be opened. */
export async function startApi(agent: Agent, options: ApiOptions): Promise<Api> {
  const streams = new EventStreams(agent);
  const views = openViews(agent, options.keys, options.port ?? apiPort, options.operations);
  const context = { agent, streams, views, limit: new JoinLimit(), ...options };
  const remote = buildApi({ ...context, place: 'https' });
  const local = options.socketPath === null ? null : buildApi({ ...context, place: 'root' });
  const { console } = options;
  const forConsole = console === undefined ? null : buildApi({ ...context, place: 'console' });
  const close = async (): Promise<void> => {
    streams.closeAll();
    views.close();
    await Promise.all([remote.close(), local?.close(), forConsole?.close()]);
  };
  try {
    await listenRemote(remote, options.port ?? apiPort, options.listenAddr);
    if (local !== null && options.socketPath !== null) await listenLocal(local, options.socketPath);
  } catch (cause) {
    await close();
    throw cause;
  }
  if (console !== undefined && forConsole !== null) {
    await listenConsole(forConsole, console.path, console.user).catch(console.onTrouble);
  }
  const address = remote.server.address();
  return {
    port: typeof address === 'object' && address !== null ? address.port : 0,
    stats: () => {
      const all = [streams.stats(), views.overview.stats()];
      return {
        streams_open: all.reduce((sum, { open }) => sum + open, 0),
        streams_cut_off: all.reduce((sum, { cutOff }) => sum + cutOff, 0),
        joins_limited: context.limit.refused,
      };
    },
    close,
  };
}

export interface BuildOptions extends ApiOptions {
  readonly agent: Agent;
  readonly streams: EventStreams;
  readonly limit: JoinLimit;
  readonly views: Views;
  readonly place: Place;
}

/** Creates a server with all routes, which does not listen yet. */
export function buildApi(options: BuildOptions): FastifyInstance {
  const { agent, audit, keys, limit, place, streams, trail, views } = options;
  const app = Fastify({
    bodyLimit: maxJsonBytes,
    requestTimeout: requestTimeoutMs,
    keepAliveTimeout: keepAliveMs,
    forceCloseConnections: true,
    routerOptions: { maxParamLength: 100 },
    rewriteUrl: (request) => localUrl(request.url ?? '/', agent.node),
    ...(place !== 'https'
      ? {}
      : {
          https: {
            ...tlsIdentity(keys),
            requestCert: true,
            // Callers without a certificate may still use the open routes, and cluster/certificates/readers.ts knows its own.
            rejectUnauthorized: false,
            handshakeTimeout: handshakeMs,
          },
        }),
  }) as FastifyInstance;
  app.server.maxConnections = maxConnections;
  app.addHook('onRequest', async (request, reply) => {
    reply.headers(securityHeaders);
    // This happens before the body is read. A request for an unknown route is not worth parsing.
    if (request.is404) {
      const path = request.url.slice(0, 200);
      throw new HoldfastError('HF-API-003', { method: request.method, path });
    }
  });
  app.setErrorHandler((error, request, reply) => {
    const { status, body } = errorAnswer(error, request.routeOptions.bodyLimit ?? maxJsonBytes);
    return reply.status(status).send(body);
  });
  const maxRole = options.console?.maxRole ?? (() => 'admin' as const);
  const admittance = new Admittance({
    agent,
    keys,
    place,
    maxRole,
    readers: options.people.readers,
  });
  if (place === 'https') {
    keepRoom(app, agent, admittance);
    followMembers(app, keys, admittance);
  }
  const admit = auditedAdmit(admittance, options);
  const limitJoin = (from: string): void => limit.take(from);
  const table = routes({ ...options, limitJoin });
  const { operations, running } = views;
  for (const route of table) {
    if (place === 'console' || route.console !== true)
      addRoute(app, route, { admit, audit, trail, operations, running });
  }
  app.get(`${prefix}/openapi.json`, (request, reply) => {
    admit(request, openApiRoute);
    return reply.send(openApi(table, agent.status().version));
  });
  app.get(`${prefix}/events/stream`, (request, reply) => {
    admit(request, eventStreamRoute);
    streams.serve(request, reply);
  });
  app.get(`${prefix}/summary/stream`, (request, reply) => {
    admit(request, summaryStreamRoute);
    views.overview.serveSummary(reply);
  });
  app.get(`${prefix}/cluster/overview/stream`, (request, reply) => {
    admit(request, overviewStreamRoute);
    views.overview.serve(reply);
  });
  app.get('/metrics', async (request, reply) => {
    admit(request, { role: 'monitor', path: '/metrics' });
    return reply.type(metricsType).send(agent.metrics());
  });
  type ReadyRequest = { Params: { module: string }; Querystring: { running?: string } };
  app.get<ReadyRequest>('/var/modules/:module/ready.txt', (request, reply) => {
    admit(request, { open: true, role: 'monitor' });
    const { module } = request.params;
    const status = agent.status().modules.find(({ name }) => name === module);
    const runs = status?.readiness === 'Ready' && status.state !== 'SECOND';
    // A module that depends on this one must not stop because this server is drained. The checks
    // of older agents send no query.
    const isCheck =
      request.query.running !== undefined || request.headers['user-agent'] === 'holdfast-check';
    const isReady = runs && (status.takesClients !== false || isCheck);
    return reply
      .status(isReady ? 200 : 404)
      .type('text/plain; charset=utf-8')
      .send(isReady ? 'Ready\n' : 'NotReady\n');
  });
  const inner = [...table.filter((route) => route.console !== true), ...specialRoutes];
  addNodes(app, inner, admit, { agent, keys, port: options.port ?? apiPort });
  return app;
}

/** Adds the routes that other nodes answer. `table` contains what this version knows of them. */
function addNodes(
  app: FastifyInstance,
  table: readonly InnerRoute[],
  admit: Behind['admit'],
  to: Pick<Forwarding, 'agent' | 'keys' | 'port'>,
): void {
  void app.register(async (scope) => {
    // Bodies are passed on without parsing.
    scope.removeAllContentTypeParsers();
    scope.addContentTypeParser('*', (_request, payload, done) => done(null, payload));
    scope.all(`${prefix}/nodes/:node/*`, { bodyLimit: maxArchiveBytes }, async (request, reply) => {
      const path = innerPath(request.raw.url);
      const route = innerRoute(table, request.method, path);
      const caller = admit(request, { role: route?.role });
      if (route?.roleFor === undefined || caller.role === 'admin') {
        await forward(request, reply, { ...to, caller, path });
        return;
      }
      const json = await innerBody(route, request.body as Readable | undefined);
      admit(request, { role: route.roleFor(json) });
      await forward(request, reply, { ...to, caller, path, json });
    });
  });
}

/** What is behind every route of one place. */
interface Behind extends Pick<RouteContext, 'audit' | 'trail'> {
  readonly admit: (request: FastifyRequest, need: Need) => Caller;
  readonly operations: Operations;
  readonly running: OperationTable;
}

function addRoute(app: FastifyInstance, route: Route, behind: Behind): void {
  if (route.archive !== true) return addHandler(app, route, behind);
  // A scope is costly, so only the routes that need a parser of their own get one.
  void app.register(async (scope) => {
    scope.removeAllContentTypeParsers();
    scope.addContentTypeParser(
      'application/octet-stream',
      { parseAs: 'buffer' },
      (_request, body, done) => done(null, body),
    );
    addHandler(scope, route, behind);
  });
}

function addHandler(scope: FastifyInstance, route: Route, behind: Behind): void {
  const { admit, operations } = behind;
  scope.route({
    method: route.method,
    url: `${prefix}${route.path}`,
    bodyLimit: route.limit ?? maxJsonBytes,
    // This happens before the body is read, because a stranger's body is not worth the memory.
    onRequest: async (request) => void admit(request, route),
    handler: async (request, reply) => {
      const query = checkedOr(route.query, request.query, 'query');
      const body = route.archive === true ? null : checkedOr(route.body, request.body, 'body');
      const archive = request.body instanceof Uint8Array ? request.body : new Uint8Array();
      const params = request.params as Record<string, string>;
      const from = request.raw.socket.remoteAddress ?? '';
      const role = route.roleFor?.(body) ?? route.role;
      const caller = admit(request, { ...route, role });
      const order = { params, query, body, archive, from, caller };
      if (wantsOperation(route, request.headers['prefer'])) {
        const run = async () => (await answerTo(route, order, behind)).body;
        return acceptOrder(reply, route, operations.begin(route, order, caller.person, run));
      }
      const answer = await answerTo(route, order, behind);
      if (answer.type !== undefined) return reply.type(answer.type).send(answer.body);
      return reply
        .type('application/json; charset=utf-8')
        .send(JSON.stringify(answer.body ?? null));
    },
  });
}

/** Carries out a request. One that may change something is in the table of operations meanwhile, whoever has sent it. */
async function answerTo(route: Route, request: RouteRequest, { audit, trail, running }: Behind) {
  if (!isChange(route.method) || route.open === true || route.audit === 'never')
    return carryOut(route, request, audit, trail);
  const { caller, params } = request;
  const operation = running.track(
    { kind: 'order', modules: params['module'] === undefined ? null : [params['module']] },
    { title: `the order ${verbOf(route)}`, caller, isShown: isAudited(route, caller) },
  );
  return carryOut(route, request, audit, trail).finally(operation.end);
}

/** Answers an order that goes on without its caller. */
function acceptOrder(reply: FastifyReply, route: Route, operation: Operation): FastifyReply {
  return reply
    .status(202)
    .header('preference-applied', 'respond-async')
    .header('location', locationOf(route, operation))
    .send(operation);
}

function checkedOr(schema: Route['body'], value: unknown, where: 'body' | 'query'): unknown {
  return schema === undefined ? null : checked(schema, value ?? {}, where);
}
