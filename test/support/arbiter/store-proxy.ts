/**
 * Stands in front of a real store, and adds the faults that other stores and their gateways have.
 * As a program, it takes ADDR PORT UPSTREAM FILE, and reads the present fault from that file.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders, type Server } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { AwsClient } from '../../../src/system/aws.ts';
import { type HttpAnswer, HttpClient, type HttpRequest } from '../../../src/system/http-client.ts';
import { credentials } from './stores.ts';

export interface Exchange {
  readonly method: string;
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  /** Passes the request on: as it is, or signed again with these headers instead of its own. */
  readonly pass: (headers?: IncomingHttpHeaders, method?: 'GET') => Promise<HttpAnswer>;
}

/** If it rejects, the client loses its connection. */
export type Behaviour = (exchange: Exchange) => Promise<HttpAnswer> | HttpAnswer;

export function refusal(
  status: number,
  code: string,
  headers: IncomingHttpHeaders = {},
): HttpAnswer {
  return { status, headers, text: `<Error><Code>${code}</Code></Error>` };
}

export const healthy: Behaviour = ({ pass }) => pass();

export const onWrites =
  (behaviour: Behaviour): Behaviour =>
  (exchange) =>
    exchange.method === 'PUT' ? behaviour(exchange) : exchange.pass();

let turn = 0;
const nextTurn = (): number => (turn += 1);

/** Faults during which a store still keeps its promises. */
const ofGoodStores = {
  throttles: onWrites(({ pass }) => (nextTurn() % 3 > 0 ? refusal(429, 'SlowDown') : pass())),
  'denies access': () => refusal(403, 'AccessDenied'),
  'loses answers': onWrites(({ pass }) => pass().then(() => Promise.reject(new Error('lost')))),
  'fails after writing': onWrites(({ pass }) => pass().then(() => refusal(500, 'InternalError'))),
  'repeats writes': onWrites(({ pass }) => pass().then(() => pass())),
  'writes late': onWrites(({ pass }) => {
    delay(500 + (nextTurn() % 6) * 1000, null, { ref: false })
      .then(() => pass())
      .catch(() => null);
    return refusal(504, 'GatewayTimeout');
  }),
} satisfies Record<string, Behaviour>;

export const faults = { ...ofGoodStores, 'ignores conditions': onWrites(({ pass }) => pass({})) };
export type StoreFault = keyof typeof faults;
export const outages = Object.keys(ofGoodStores) as StoreFault[];

export async function startProxy(
  addr: string,
  port: number,
  upstream: string,
  behave: Behaviour,
): Promise<Server> {
  const http = new HttpClient();
  const aws = new AwsClient(http, {
    service: 's3',
    region: 'us-east-1',
    secret: () => credentials,
  });
  const server = createServer((incoming, outgoing) => {
    const { url: path = '', headers } = incoming;
    const method = incoming.method as HttpRequest['method'];
    const serve = async (): Promise<void> => {
      const body = await text(incoming);
      const pass: Exchange['pass'] = (others, read) => {
        const content = method === 'PUT' && read === undefined ? { body } : {};
        const request = {
          method: read ?? method,
          url: upstream + path,
          limitMs: 30_000,
          ...content,
        };
        if (others === undefined) return http.send({ ...request, headers });
        return aws.send({ ...request, headers: { ...others, 'content-type': 'application/json' } });
      };
      const answer = await behave({ method, path, headers, pass });
      outgoing.writeHead(answer.status, answer.headers).end(answer.text);
    };
    serve().catch(() => outgoing.destroy());
  });
  await once(server.listen(port, addr), 'listening');
  return server.on('close', () => http.close());
}

if (process.argv[1] === import.meta.filename) {
  const [addr = '', port, upstream = '', file = ''] = process.argv.slice(2);
  await startProxy(addr, Number(port), upstream, (exchange) =>
    (faults[readFileSync(file, 'utf8') as StoreFault] ?? healthy)(exchange),
  );
}
