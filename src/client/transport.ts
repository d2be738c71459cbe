/**
 * HTTP to an agent, for the client, the proxy between nodes and the console. Each request has its own connection:
 * the agent may close an idle one at any time, and an order must not be sent twice.
 */
import { type ClientRequest, type IncomingMessage, request, type RequestOptions } from 'node:http';
import type { Duplex, Readable } from 'node:stream';

export interface AgentRequest extends Pick<RequestOptions, 'method' | 'path' | 'signal'> {
  readonly headers: Readonly<Record<string, string>>;
  /** A value that is sent as JSON, in place of `body`. */
  readonly json?: unknown;
  readonly body?: Readable | Uint8Array | undefined;
}

/**
 * The headers for passing on a body that the agent may refuse unread. Without them, it may close the connection while
 * the end of the body is being written. That is an error, and the answer would be lost.
 */
export const keptOpen = { connection: 'keep-alive' } as const;

/** Sends a request to the path of a unix socket, or over an open connection. Rejects like `answerTo`. */
export async function send(
  to: string | Duplex,
  { json, body, ...options }: AgentRequest,
): Promise<IncomingMessage> {
  const headers: Record<string, string> = { host: 'agent', ...options.headers };
  const content = json === undefined ? body : Buffer.from(JSON.stringify(json));
  if (json !== undefined) headers['content-type'] = 'application/json';
  if (content instanceof Uint8Array) headers['content-length'] = String(content.length);
  const via =
    typeof to === 'string' ? { socketPath: to, agent: false } : { createConnection: () => to };
  return answerTo(request({ ...options, ...via, headers }), content);
}

/** Sends the body, if there is one, and resolves with the answer. Rejects with the error of the connection. */
export function answerTo(
  outgoing: ClientRequest,
  body: Readable | Uint8Array | undefined,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    outgoing.once('response', resolve);
    // This listener stays, because an error after the answer must not become an uncaught exception.
    outgoing.on('error', reject);
    if (body === undefined) outgoing.end();
    else if (body instanceof Uint8Array) outgoing.end(body);
    else {
      body.pipe(outgoing);
      // The rest of a body is read even if nobody wants it. Otherwise, its sender would not come to read the answer.
      outgoing.once('close', () => body.unpipe(outgoing).resume());
    }
  });
}

/** Reads the body of a message. Returns null, and closes the connection, if it has more than `maxBytes`. */
export async function readBody(answer: Readable, maxBytes: number): Promise<Buffer | null> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of answer as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > maxBytes) return null;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
