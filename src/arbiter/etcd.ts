/**
 * A register in an etcd cluster, accessed through the JSON gateway of the v3 API. Each mirror has one key, which
 * is changed by a transaction that compares the whole value. If one member does not answer a question, the next
 * one is asked. A transaction that succeeded in the meantime is then found to be done, and one that arrives
 * later finds a different value than it expects. The later answer is therefore valid for both attempts.
 */
import { readFile } from 'node:fs/promises';
import { Agent as HttpAgent, type ClientRequest, request as httpRequest } from 'node:http';
import { Agent as HttpsAgent, request as httpsRequest } from 'node:https';
import type { Socket } from 'node:net';
import { type ConnectionOptions, createSecureContext, type SecureContext } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import type { ArbiterConfig } from '../config/index.ts';
import type { ArbiterAnswer, ArbiterRecord } from '../core/mirror/types.ts';
import { systemBundle } from '../system/outbound.ts';
import { isEqual, parseRecord, type RegisterQuestion, whyNotAsked } from './record.ts';
import type { Register } from './register.ts';
import { messageOf } from '../errors.ts';

export interface EtcdOptions {
  readonly config: Extract<ArbiterConfig, { readonly type: 'etcd' }>;
  readonly clusterId: string;
  readonly timeLimitMs: number;
}

/** The answer to a question about one key has a few hundred bytes. */
const maxAnswerBytes = 64 * 1024;
/** HTTP status codes that show that nothing was changed: not understood, not allowed, or not found. */
const refusals = new Set([400, 401, 403, 404, 405, 413]);
const minVersion = 'TLSv1.2';

const KeyValues = z.object({ kvs: z.array(z.object({ value: z.string().optional() })).optional() });
/** An answer that is not from etcd (a proxy's `{}`, for example) must not count as an empty register. */
const Header = z.object({ cluster_id: z.string().min(1), revision: z.string().min(1) });
const RangeAnswer = KeyValues.extend({ header: Header });
const TxnAnswer = z.object({
  header: Header,
  succeeded: z.boolean().optional(),
  responses: z.array(z.object({ response_range: KeyValues.optional() })).optional(),
});

/** Thrown if there is no answer. mayLand: the question was sent, and may still take effect. */
class NoAnswer extends Error {
  readonly mayLand: boolean;
  constructor(why: string, mayLand: boolean) {
    super(why);
    this.mayLand = mayLand;
  }
}

/** Thrown if the value of a key is not a record. */
class Damaged extends Error {}

export class EtcdRegister implements Register {
  readonly text: string;
  readonly #options: EtcdOptions;
  readonly #closing = new AbortController();
  readonly #agents = {
    http: new HttpAgent({ keepAlive: true }),
    https: new HttpsAgent({ keepAlive: true, minVersion }),
  };
  /** Index of the last endpoint that answered. */
  #good = 0;
  /** Parsing all authorities of the system blocks the agent for too long to do it for each connection. */
  #system: { readonly files: object; readonly context: SecureContext } | null = null;

  constructor(options: EtcdOptions) {
    this.#options = options;
    this.text = `etcd ${options.config.endpoints.join(' ')}`;
  }

  leaveAddress(addr: string): void {
    const pools = Object.values(this.#agents).flatMap((one) => [one.sockets, one.freeSockets]);
    for (const socket of pools.flatMap((pool) => Object.values(pool)).flat()) {
      if (socket?.localAddress === addr) socket.destroy();
    }
  }

  read(module: string): Promise<ArbiterAnswer> {
    return this.#ask({ kind: 'read', module });
  }

  swap(...[module, from, to]: Parameters<Register['swap']>): Promise<ArbiterAnswer> {
    return this.#ask({ kind: 'swap', module, from, to });
  }

  close(): Promise<void> {
    this.#closing.abort();
    for (const agent of Object.values(this.#agents)) agent.destroy();
    return Promise.resolve();
  }

  async #ask(question: RegisterQuestion): Promise<ArbiterAnswer> {
    const bad = this.#closing.signal.aborted ? 'it is closed' : whyNotAsked(question);
    if (bad !== null) return { outcome: 'unreachable', why: bad };
    const deadlineMs = performance.now() + this.#options.timeLimitMs;
    const { endpoints } = this.#options.config;
    const whys: string[] = [];
    let mayLand = false;
    for (let left = endpoints.length; left > 0; left -= 1) {
      const leftMs = deadlineMs - performance.now();
      if (leftMs <= 0 || this.#closing.signal.aborted) break;
      const endpoint = endpoints[this.#good % endpoints.length] ?? '';
      try {
        return await this.#askOne(endpoint, question, leftMs / left);
      } catch (error) {
        const why = messageOf(error);
        if (error instanceof Damaged) return { outcome: 'unreachable', why };
        mayLand ||= !(error instanceof NoAnswer) || error.mayLand;
        whys.push(`${endpoint}: ${why}`);
        this.#good = (this.#good + 1) % endpoints.length;
      }
    }
    const why = whys.join('; ').slice(0, 500);
    return { outcome: mayLand && question.kind === 'swap' ? 'unknown' : 'unreachable', why };
  }

  async #askOne(
    endpoint: string,
    question: RegisterQuestion,
    limitMs: number,
  ): Promise<ArbiterAnswer> {
    const { config, clusterId } = this.#options;
    const key = base64(`${config.prefix}${clusterId}/${question.module}`);
    if (question.kind === 'read') {
      const answer = await this.#post(endpoint, '/v3/kv/range', { key }, limitMs);
      return { outcome: 'record', record: recordIn(shaped(RangeAnswer, answer)) };
    }
    const { from, to } = question;
    const compare =
      from === null
        ? { key, target: 'CREATE', result: 'EQUAL', create_revision: '0' }
        : { key, target: 'VALUE', result: 'EQUAL', value: base64(textOf(from)) };
    const body = {
      compare: [compare],
      success: [{ request_put: { key, value: base64(textOf(to)) } }],
      failure: [{ request_range: { key } }],
    };
    const answer = shaped(TxnAnswer, await this.#post(endpoint, '/v3/kv/txn', body, limitMs));
    if (answer.succeeded === true) return { outcome: 'won' };
    const record = recordIn(answer.responses?.[0]?.response_range ?? {});
    // An earlier attempt of the same swap has succeeded.
    return isEqual(record, to) ? { outcome: 'won' } : { outcome: 'lost', record };
  }

  /**
   * Reads the files for each question, because they are renewed in place. Connections are reused only for the same
   * content.
   */
  async #identity(): Promise<ConnectionOptions> {
    const { caFile, certFile, keyFile } = this.#options.config;
    const read = (file: string | null) => (file === null ? undefined : readFile(file));
    const [ca, cert, key] = await Promise.all([read(caFile), read(certFile), read(keyFile)]);
    const own = cert === undefined || key === undefined ? {} : { cert, key };
    if (ca !== undefined) return { ca, ...own };
    const system = await read(systemBundle());
    if (system === undefined) return own;
    // Node.js ignores this variable once it is given authorities, and tolerates a missing file.
    const extra = await read(process.env['NODE_EXTRA_CA_CERTS'] ?? null)?.catch(() => undefined);
    const files = { ca: extra === undefined ? [system] : [system, extra], ...own };
    if (this.#system === null || !isDeepStrictEqual(this.#system.files, files)) {
      this.#system = { files, context: createSecureContext({ ...files, minVersion }) };
    }
    return { secureContext: this.#system.context, ...own };
  }

  /** Rejects with NoAnswer. */
  async #post(endpoint: string, path: string, body: object, limitMs: number): Promise<unknown> {
    const isTls = endpoint.startsWith('https:');
    const bytes = Buffer.from(JSON.stringify(body));
    const headers = { 'content-type': 'application/json', 'content-length': bytes.length };
    // An answer takes three round trips, so an address is not abandoned while it could still give one in time.
    const autoSelectFamilyAttemptTimeout = Math.max(250, Math.ceil(limitMs / 3));
    const common = { method: 'POST', headers, autoSelectFamilyAttemptTimeout } as const;
    let outgoing: ClientRequest;
    try {
      const { http, https } = this.#agents;
      outgoing = isTls
        ? httpsRequest(`${endpoint}${path}`, {
            ...common,
            agent: https,
            ...(await this.#identity()),
          })
        : httpRequest(`${endpoint}${path}`, { ...common, agent: http });
    } catch (error) {
      // A file or a key is missing, so nothing was sent.
      throw new NoAnswer(messageOf(error), false);
    }
    return await new Promise((resolve, reject) => {
      let hasLeft = false;
      const fail = (why: string, mayLand: boolean): void => {
        clearTimeout(timer);
        this.#closing.signal.removeEventListener('abort', onClose);
        reject(new NoAnswer(why, mayLand));
        outgoing.destroy();
      };
      const onClose = (): void => fail('it was closed', hasLeft);
      const timer = setTimeout(
        () => fail(`no answer within ${Math.round(limitMs)} ms`, hasLeft),
        limitMs,
      );
      this.#closing.signal.addEventListener('abort', onClose);
      onLeaving(outgoing, isTls, () => {
        hasLeft = true;
      });
      outgoing.on('error', (error) => fail(error.message, hasLeft));
      outgoing.on('response', (incoming) => {
        const status = incoming.statusCode ?? 0;
        const chunks: Buffer[] = [];
        let size = 0;
        incoming.on('data', (chunk: Buffer) => {
          size += chunk.length;
          if (size > maxAnswerBytes) fail('the answer is too long', true);
          else chunks.push(chunk);
        });
        incoming.on('error', (error) => fail(error.message, true));
        incoming.on('end', () => {
          const text = Buffer.concat(chunks).toString('utf8');
          if (status !== 200) {
            fail(whyRefused(status, reasonIn(text), isTls), !refusals.has(status));
            return;
          }
          clearTimeout(timer);
          this.#closing.signal.removeEventListener('abort', onClose);
          try {
            resolve(JSON.parse(text));
          } catch {
            fail('the answer is not JSON', true);
          }
        });
      });
      outgoing.end(bytes);
    });
  }
}

/** Explains the failures that only the gateway has, which are puzzling because `etcdctl` works. */
function whyRefused(status: number, reason: string, isTls: boolean): string {
  // In etcd 3.4, the gateway is off if a configuration file does not switch it on.
  if (status === 404) {
    return 'its JSON gateway is off: set enable-grpc-gateway: true in its configuration file, or start it with --enable-grpc-gateway';
  }
  if (/CommonName|user name is empty/.test(reason)) {
    return 'it has users and roles (`etcdctl auth enable`), which Holdfast does not support: use an etcd without them, or another arbiter';
  }
  if (isTls && status === 503 && /connection|transport|certificate/.test(reason)) {
    return `${status} ${reason}; if this lasts, check that the server certificate of etcd also has the usage clientAuth, which its JSON gateway needs`;
  }
  return `${status} ${reason}`;
}

/** Calls back when the first bytes of a request may be sent. Before that, there is no connection for them. */
function onLeaving(outgoing: ClientRequest, isTls: boolean, leaves: () => void): void {
  outgoing.once('socket', (socket: Socket) => {
    if (outgoing.reusedSocket || (!isTls && !socket.connecting)) leaves();
    else socket.once(isTls ? 'secureConnect' : 'connect', leaves);
  });
}

/** Returns the answer of a member if it has the required form. */
function shaped<T>(form: z.ZodType<T>, answer: unknown): T {
  const parsed = form.safeParse(answer);
  if (!parsed.success) throw new NoAnswer('the answer is not that of etcd', true);
  return parsed.data;
}

function recordIn({ kvs }: z.infer<typeof KeyValues>): ArbiterRecord | null {
  const [found] = kvs ?? [];
  if (found === undefined) return null;
  const text = Buffer.from(found.value ?? '', 'base64').toString('utf8');
  try {
    const record = parseRecord(JSON.parse(text));
    // Transactions compare texts, so a record in any other form would never match.
    if (textOf(record) !== text) throw new Error('it is written in another way');
    return record;
  } catch {
    throw new Damaged('the value in etcd is not the record of a mirror');
  }
}

/** Returns a record as the value of its key. Equal records have equal texts. */
function textOf({ incarnation, epoch, primary, inSync, leaseMs }: ArbiterRecord): string {
  return JSON.stringify({ incarnation, epoch, primary, inSync, leaseMs });
}

function reasonIn(text: string): string {
  try {
    const { message } = JSON.parse(text) as { readonly message?: unknown };
    return typeof message === 'string' ? message.slice(0, 200) : '';
  } catch {
    return text.slice(0, 100).trim();
  }
}

const base64 = (text: string): string => Buffer.from(text).toString('base64');
