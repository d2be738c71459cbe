/** Receivers in the process of the test, which behave as well or as badly as it wishes. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import {
  createServer as httpServer,
  type IncomingHttpHeaders,
  type RequestListener,
  type ServerResponse,
} from 'node:http';
import { createServer as httpsServer } from 'node:https';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import type { Certificate } from './certificate.ts';
import { type Cleanup, loopback } from './process.ts';

export interface ReceivedRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

export type Answer = (response: ServerResponse, request: ReceivedRequest) => void;

export interface HttpReceiver {
  /** The URL without a path. */
  readonly url: string;
  readonly requests: ReceivedRequest[];
  /** Answers the next requests. At first, the answer is 200. */
  answer: Answer;
}

async function listen(t: Cleanup, server: Server, addr: string): Promise<number> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket: Socket) => sockets.add(socket.on('error', () => {})));
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, addr), 'listening');
  return (server.address() as AddressInfo).port;
}

/** Starts an HTTP server that records its requests. With a certificate, it speaks HTTPS. */
export async function startHttp(
  t: Cleanup,
  { tls, addr = loopback.addr }: { readonly tls?: Certificate; readonly addr?: string } = {},
): Promise<HttpReceiver> {
  const serve: RequestListener = (request, response) => {
    const { method = '', url: path = '', headers } = request;
    let body = '';
    request.setEncoding('utf8').on('data', (text: string) => (body += text));
    request.on('end', () => {
      const received = { method, path, headers, body };
      receiver.requests.push(received);
      receiver.answer(response, received);
    });
  };
  const server =
    tls === undefined
      ? httpServer(serve)
      : httpsServer({ cert: readFileSync(tls.cert), key: readFileSync(tls.key) }, serve);
  const url = `${tls === undefined ? 'http' : 'https'}://${addr}:${await listen(t, server, addr)}`;
  const receiver: HttpReceiver = { url, requests: [], answer: (response) => response.end('ok') };
  return receiver;
}

/** Starts a TCP server, and returns its port. */
export function startTcp(t: Cleanup, serve: (socket: Socket) => void): Promise<number> {
  return listen(t, createServer(serve), loopback.addr);
}
