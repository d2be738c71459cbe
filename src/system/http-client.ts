/**
 * Sends requests to a service on which a takeover depends. Each one ends within its time limit,
 * and a failure says whether the request may still take effect. Redirects are never followed.
 */
import { readFile } from 'node:fs/promises';
import * as http from 'node:http';
import * as https from 'node:https';
import { isIP, type LookupFunction, type Socket } from 'node:net';
import { type ConnectionOptions, createSecureContext, type SecureContext } from 'node:tls';
import { messageOf } from '../errors.ts';
import { type Names, systemNames } from './names.ts';
import { systemBundle } from './outbound.ts';
import { within } from './time-limit.ts';

export interface HttpOptions {
  /** PEM files. By default, the system's authorities count, and there is no client certificate. */
  readonly caFile?: string | null;
  readonly certFile?: string | null;
  readonly keyFile?: string | null;
  /** How long an unused connection is kept; 0 means for ever. Many servers close it after 5 s. */
  readonly idleMs?: number;
  readonly maxAnswerBytes?: number;
  readonly names?: Names;
}

export interface HttpRequest {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  readonly url: string | URL;
  readonly headers?: http.OutgoingHttpHeaders;
  readonly body?: string;
  readonly limitMs: number;
  readonly signal?: AbortSignal;
}

export interface HttpAnswer {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly text: string;
}

/** There is no usable answer. mayLand: the request was sent, and may still take effect. */
export class NoAnswer extends Error {
  readonly mayLand: boolean;
  constructor(why: string, mayLand: boolean) {
    super(why);
    this.mayLand = mayLand;
  }
}

const minVersion = 'TLSv1.2';
/** A kept connection that is silent for this long may have been forgotten by a firewall. */
const doubtMs = 500;

/** Parsing all authorities of the system blocks the agent for too long to do it repeatedly. */
const systemContexts = new Map<string, { readonly pem: Buffer; readonly context: SecureContext }>();

/** Returns the name or the address in a URL, without the brackets of IPv6. */
export const hostOf = (url: string | URL): string => new URL(url).hostname.replace(/^\[|\]$/g, '');

export class HttpClient {
  readonly #options: HttpOptions;
  readonly #agents: { readonly http: http.Agent; readonly https: https.Agent };
  readonly #open = new Set<http.ClientRequest>();
  #isClosed = false;

  constructor(options: HttpOptions = {}) {
    this.#options = options;
    const kept = { keepAlive: true, timeout: options.idleMs ?? 4000 };
    this.#agents = { http: new http.Agent(kept), https: new https.Agent({ ...kept, minVersion }) };
  }

  /**
   * Resolves with an answer of any status, or rejects with NoAnswer. Only a GET is ever repeated:
   * on a new connection, if a kept one fails or is silent.
   */
  async send(request: HttpRequest): Promise<HttpAnswer> {
    const deadlineMs = performance.now() + request.limitMs;
    const outgoing = await this.#begin(request, deadlineMs);
    const first = this.#finish(outgoing, request, deadlineMs);
    if (request.method !== 'GET' || !outgoing.reusedSocket) return first;
    const prompt = await within(doubtMs, first, () => null).catch(() => null);
    if (prompt !== null || performance.now() >= deadlineMs) return first;
    for (const socket of this.#sockets('freeSockets')) socket.destroy();
    const second = this.#begin(request, deadlineMs).then((again) =>
      this.#finish(again, request, deadlineMs),
    );
    return Promise.any([first, second]).catch(() => second);
  }

  /** Ends the connections from an address that this server no longer has. */
  leaveAddress(addr: string): void {
    for (const socket of [...this.#sockets('sockets'), ...this.#sockets('freeSockets')]) {
      if (socket.localAddress === addr) socket.destroy();
    }
  }

  /** Makes the open requests and all later ones fail. */
  close(): void {
    this.#isClosed = true;
    for (const outgoing of this.#open) outgoing.destroy(new Error('it was closed'));
    for (const agent of Object.values(this.#agents)) agent.destroy();
  }

  #sockets(pool: 'sockets' | 'freeSockets'): Socket[] {
    const lists = Object.values(this.#agents).flatMap((agent) => Object.values(agent[pool]));
    return lists.flatMap((sockets) => sockets ?? []);
  }

  async #begin(request: HttpRequest, deadlineMs: number): Promise<http.ClientRequest> {
    const { method, headers, limitMs, signal } = request;
    const leftMs = (): number => Math.max(1, deadlineMs - performance.now());
    try {
      const url = new URL(request.url);
      const addrs = await (this.#options.names ?? systemNames).find(hostOf(url), leftMs());
      if (addrs === null) throw new Error(`the name ${url.hostname} cannot be resolved`);
      const late = () => Promise.reject(new Error('its certificates cannot be read in time'));
      const tls = url.protocol === 'https:' ? await within(leftMs(), this.#identity(), late) : null;
      if (this.#isClosed) throw new Error('it is closed');
      const options = {
        ...{ method, headers, signal, lookup: lookupIn(addrs), autoSelectFamily: true },
        // An answer takes three round trips, so an address is kept while it could give one in time.
        autoSelectFamilyAttemptTimeout: Math.max(250, Math.ceil(limitMs / 3)),
      };
      return tls === null
        ? http.request(url, { ...options, agent: this.#agents.http })
        : https.request(url, { ...options, agent: this.#agents.https, ...tls });
    } catch (error) {
      throw new NoAnswer(messageOf(error), false);
    }
  }

  async #finish(
    outgoing: http.ClientRequest,
    { body, limitMs }: HttpRequest,
    deadlineMs: number,
  ): Promise<HttpAnswer> {
    let hasLeft = false;
    onLeaving(outgoing, () => (hasLeft = true));
    this.#open.add(outgoing);
    const answer = new Promise<HttpAnswer>((resolve, reject) => {
      outgoing.on('error', reject).on('response', (incoming) => {
        // A server that refuses a request before it has read the body may drop the connection.
        if (body !== undefined && (incoming.statusCode ?? 0) >= 300)
          outgoing.shouldKeepAlive = false;
        readAnswer(incoming, this.#options.maxAnswerBytes ?? 1024 * 1024).then(resolve, reject);
      });
      outgoing.end(body);
    });
    const late = () => Promise.reject(new Error(`no answer within ${Math.round(limitMs)} ms`));
    try {
      return await within(Math.max(1, Math.ceil(deadlineMs - performance.now())), answer, late);
    } catch (error) {
      outgoing.destroy();
      // If a name has several addresses, each has failed for a reason of its own.
      const cause: unknown = error instanceof AggregateError ? error.errors[0] : error;
      throw new NoAnswer(messageOf(cause), hasLeft);
    } finally {
      this.#open.delete(outgoing);
    }
  }

  /**
   * Reads the files for each request, because they are renewed in place. Connections are reused
   * only for the same content.
   */
  async #identity(): Promise<ConnectionOptions> {
    const { caFile, certFile, keyFile } = this.#options;
    const read = (file: string | null = null) => (file === null ? undefined : readFile(file));
    const [ca, cert, key] = await Promise.all([read(caFile), read(certFile), read(keyFile)]);
    const own = cert === undefined || key === undefined ? {} : { cert, key };
    if (ca !== undefined) return { ca, ...own };
    const system = await read(systemBundle());
    if (system === undefined) return own;
    // Node.js ignores this variable once it is given authorities, and tolerates a missing file.
    const extra = await read(process.env['NODE_EXTRA_CA_CERTS'])?.catch(() => undefined);
    const authorities = extra === undefined ? [system] : [system, extra];
    const pem = Buffer.concat([system, extra, cert, key].filter((one) => one !== undefined));
    let known = systemContexts.get(certFile ?? '');
    if (known === undefined || !known.pem.equals(pem)) {
      known = { pem, context: createSecureContext({ ca: authorities, ...own, minVersion }) };
      systemContexts.set(certFile ?? '', known);
    }
    return { secureContext: known.context, ...own };
  }
}

/** Like a real lookup, it answers in a later turn, when the socket has a listener for errors. */
function lookupIn(addrs: readonly string[]): LookupFunction {
  const found = addrs.map((address) => ({ address, family: isIP(address) }));
  return (_name, _options, done) => void setImmediate(() => done(null, found));
}

/** Calls back when the first bytes of a request may be sent, because it has a connection. */
function onLeaving(outgoing: http.ClientRequest, leaves: () => void): void {
  const isTls = outgoing.protocol === 'https:';
  outgoing.once('socket', (socket: Socket) => {
    if (outgoing.reusedSocket || (!isTls && !socket.connecting)) leaves();
    else socket.once(isTls ? 'secureConnect' : 'connect', leaves);
  });
}

async function readAnswer(incoming: http.IncomingMessage, maxBytes: number): Promise<HttpAnswer> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of incoming as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > maxBytes) throw new Error('the answer is too long');
    chunks.push(chunk);
  }
  const { statusCode: status = 0, headers } = incoming;
  return { status, headers, text: Buffer.concat(chunks).toString('utf8') };
}
