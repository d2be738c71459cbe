/**
 * Describes the API as OpenAPI 3.1. The routes and their requests come from the table of routes, and the answers
 * from schema/answers.json, which is generated from the types.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { packageRoot } from '../system/version.ts';
import { wantsOperation } from './operations.ts';
import type { AnswerName, Route } from './route.ts';
import { StreamQuery } from './routes/node.ts';

/** A route whose answer the server writes itself. It is otherwise described like those of the table. */
export type SpecialRoute = Omit<Route, 'handle'>;

/** The streams of server-sent events, whose answers have no end. */
export const eventStreamRoute: SpecialRoute = {
  method: 'GET',
  path: '/events/stream',
  role: 'monitor',
  answer: 'EventStream',
  summary: 'The event journal as server-sent events; resumes after Last-Event-ID',
  query: StreamQuery,
};
export const summaryStreamRoute: SpecialRoute = {
  method: 'GET',
  path: '/summary/stream',
  role: 'monitor',
  answer: 'SummaryStream',
  summary: 'The summary of this server whenever it changes, as server-sent events',
};
export const overviewStreamRoute: SpecialRoute = {
  method: 'GET',
  path: '/cluster/overview/stream',
  role: 'monitor',
  answer: 'OverviewStream',
  summary: 'The overview, then each server whenever it changes, as server-sent events',
};

/** Describes the route that returns this document. */
export const openApiRoute: SpecialRoute = {
  method: 'GET',
  path: '/openapi.json',
  role: 'monitor',
  summary: 'This API as OpenAPI 3.1',
  answer: 'OpenApiDocument',
};

export const specialRoutes: readonly SpecialRoute[] = [
  eventStreamRoute,
  summaryStreamRoute,
  overviewStreamRoute,
  openApiRoute,
];

type Json = Readonly<Record<string, unknown>>;

interface AnswerSchemas {
  /** By the names that routes use. */
  readonly answers: Readonly<Record<string, Json>>;
  /** The schemas to which they refer. */
  readonly schemas: Json;
}

/** The media types of answers that are not JSON. */
const media: Readonly<Partial<Record<AnswerName, string>>> = {
  archive: 'application/octet-stream',
  metrics: 'text/plain',
  xml: 'application/xml',
  EventStream: 'text/event-stream',
  SummaryStream: 'text/event-stream',
  OverviewStream: 'text/event-stream',
};

/** What the parameters in paths are, by the segment before them. */
const pathParameters: Readonly<Record<string, string>> = {
  channels: 'Name of the channel',
  modules: 'Name of the module',
  operations: '`id` of the operation',
  people: 'Name of the person',
  readers: 'Name of the reader',
  runs: '`id` of the run',
  versions: '`id` of the version',
};

/** The groups of routes. Each route belongs to the first one that fits. */
const tags = [
  {
    name: 'modules',
    description: 'Modules: states, orders, packages and configurations',
    paths: /^\/(?:(?:cluster\/)?modules|watch|templates|schema)(?:\/|$)/,
  },
  {
    name: 'people',
    description: 'The people who may use the console, and its certificate',
    paths: /^\/(?:people|cluster\/console)(?:\/|$)/,
  },
  { name: 'cluster', description: 'The cluster as a whole', paths: /^\/cluster(?:\/|$)/ },
  { name: 'server', description: 'The server that answers', paths: /^/ },
] as const;

const inServer = { server: { default: 'localhost', description: 'Address of a server' } } as const;
const servers = [
  {
    url: 'http://agent',
    description:
      'For root on a server: the unix socket /run/holdfast/agent.sock. Any name of a host will do.',
  },
  {
    url: 'https://{server}:9453',
    description: 'For the nodes of the cluster, with their certificates',
    variables: inServer,
  },
  {
    url: 'https://{server}:9443',
    description: 'For people, through the console',
    variables: inServer,
  },
] as const;

const securitySchemes = {
  node: {
    type: 'mutualTLS',
    description:
      'On port 9453: the certificate of a node of the cluster, which has all rights, or that of a reader, which may read states and figures',
  },
  session: {
    type: 'apiKey',
    in: 'cookie',
    name: '__Host-holdfast-CLUSTER',
    description:
      'On port 9443: the cookie that `POST /console/session` sets after a login with `name` and `password`. Its name ends with a part that is different for each cluster. Orders also need the header `Origin` with the address of the console.',
  },
} as const;

const parameters = {
  Prefer: {
    name: 'Prefer',
    in: 'header',
    description: 'With `respond-async`, the answer is an operation, which can be followed',
    schema: { type: 'string', enum: ['respond-async'] },
  },
  LastEventId: {
    name: 'Last-Event-ID',
    in: 'header',
    description: 'The `id` of the last event that the reader has; takes precedence over `after`',
    schema: { type: 'string' },
  },
} as const;

const responses = {
  Accepted: {
    description: 'The order is being carried out',
    headers: {
      Location: {
        description: 'Address of the operation, relative to that of the order',
        schema: { type: 'string' },
      },
    },
    content: jsonContent({ $ref: '#/components/schemas/Operation' }),
  },
  Error: {
    description: 'The request was refused or has failed',
    content: jsonContent({ $ref: '#/components/schemas/ErrorAnswer' }),
  },
} as const;

const description = `Each server answers for itself. To reach another one, write \`/api/v1/nodes/NODE/\` instead of \`/api/v1/\`.

\`x-holdfast-role\` is the least role that may use a route. Later versions may add fields to every answer.`;

/** Returns the OpenAPI document. `version` is that of the product. */
export function openApi(routes: readonly Route[], version: string): Record<string, unknown> {
  // The file is read for each request, because hardly anybody asks and it would take up memory.
  const file = readFileSync(join(packageRoot, 'schema/answers.json'), 'utf8');
  const { answers, schemas } = JSON.parse(file) as AnswerSchemas;
  const paths: Record<string, Record<string, unknown>> = {};
  for (const route of [...routes, ...specialRoutes]) {
    if (route.console === true) continue;
    const path = `/api/v1${route.path.replace(/:(\w+)/g, '{$1}')}`;
    const operations = (paths[path] ??= {});
    operations[route.method.toLowerCase()] = operation(route, answers);
  }
  return {
    openapi: '3.1.0',
    info: { title: 'Holdfast', version, description, license: { name: 'Apache-2.0' } },
    servers,
    tags: tags.map(({ name, description }) => ({ name, description })),
    paths,
    components: { securitySchemes, parameters, responses, schemas },
  };
}

function operation(route: SpecialRoute, answers: AnswerSchemas['answers']): Json {
  const { method, path, summary, answer, role = 'admin', roleFor } = route;
  const isOpen = route.open === true;
  const isAsync = wantsOperation(route, 'respond-async');
  const body = requestBody(route);
  const given = [
    ...parametersOf(route),
    ...(isAsync ? [{ $ref: '#/components/parameters/Prefer' }] : []),
    ...(answer === 'EventStream' ? [{ $ref: '#/components/parameters/LastEventId' }] : []),
  ];
  return {
    operationId: operationId(method, path),
    tags: [tags.find(({ paths }) => paths.test(path))?.name],
    summary,
    ...(roleFor === undefined ? {} : { description: 'Some options require the role `admin`.' }),
    'x-holdfast-role': isOpen ? 'anybody' : role,
    security: isOpen ? [] : [{ node: [] }, { session: [] }],
    ...(given.length > 0 ? { parameters: given } : {}),
    ...(body === null ? {} : { requestBody: body }),
    responses: {
      200: response(answer, answers),
      ...(isAsync ? { 202: { $ref: '#/components/responses/Accepted' } } : {}),
      default: { $ref: '#/components/responses/Error' },
    },
  };
}

/**
 * Makes the name of an operation from its path, such as `getModule`, `moduleStart` and `setModuleConfig`. Programs
 * depend on these names.
 */
function operationId(method: Route['method'], path: string): string {
  const verb = { GET: 'get', POST: '', PUT: 'set', DELETE: 'remove' }[method];
  const nouns = path.replace(/\bpeople\/:\w+/g, 'person').replace(/s\/:\w+/g, '');
  const words = [verb, ...nouns.split(/\W+/)].filter((word) => word !== '');
  return words
    .map((word, index) => (index === 0 ? word : `${word.charAt(0).toUpperCase()}${word.slice(1)}`))
    .join('');
}

function parametersOf({ path, query }: SpecialRoute): readonly Json[] {
  const { properties = {}, required = [] } = (query === undefined ? {} : jsonSchema(query)) as {
    readonly properties?: Readonly<Record<string, Json>>;
    readonly required?: string[];
  };
  return [
    ...Array.from(path.matchAll(/(\w+)\/:(\w+)/g), ([, segment = '', name]) => ({
      name,
      in: 'path',
      required: true,
      description: pathParameters[segment],
      schema: { type: 'string' },
    })),
    ...Object.entries(properties).map(([name, { description, ...schema }]) => ({
      name,
      in: 'query',
      required: required.includes(name),
      description,
      schema,
    })),
  ];
}

function requestBody({ archive, body }: SpecialRoute): Json | null {
  if (archive === true) return { required: true, content: { 'application/octet-stream': {} } };
  if (body === undefined) return null;
  const required = !body.safeParse({}).success;
  return { required, content: jsonContent(jsonSchema(body)) };
}

function response(answer: AnswerName, answers: AnswerSchemas['answers']): Json {
  const type = media[answer];
  if (type === undefined) return { description: 'Done', content: jsonContent(answers[answer]) };
  if (type !== 'text/event-stream') return { description: 'Done', content: { [type]: {} } };
  const text = `Events without end. Their data is JSON, described by the schema \`${answer}\` under the name of the event.`;
  return { description: text, content: { [type]: { schema: { type: 'string' } } } };
}

function jsonContent(schema: unknown): Json {
  return { 'application/json': { schema } };
}

function jsonSchema(schema: z.ZodType): Json {
  const { $schema: _, ...rest } = z.toJSONSchema(schema, { io: 'input' });
  return rest;
}
