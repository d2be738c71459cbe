/**
 * A register in an etcd cluster, accessed through the JSON gateway of the v3 API. Each mirror has one key, which
 * is changed by a transaction that compares the whole value. If one member does not answer a question, the next
 * one is asked. A transaction that succeeded in the meantime is then found to be done, and one that arrives
 * later finds a different value than it expects. The later answer is therefore valid for both attempts.
 */
import * as z from 'zod';
import type { ArbiterConfig } from '../config/index.ts';
import type { ArbiterAnswer, ArbiterRecord } from '../core/mirror/types.ts';
import { HttpClient, NoAnswer } from '../system/http-client.ts';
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

const KeyValues = z.object({ kvs: z.array(z.object({ value: z.string().optional() })).optional() });
/** An answer that is not from etcd (a proxy's `{}`, for example) must not count as an empty register. */
const Header = z.object({ cluster_id: z.string().min(1), revision: z.string().min(1) });
const RangeAnswer = KeyValues.extend({ header: Header });
const TxnAnswer = z.object({
  header: Header,
  succeeded: z.boolean().optional(),
  responses: z.array(z.object({ response_range: KeyValues.optional() })).optional(),
});

/** Thrown if the value of a key is not a record. */
class Damaged extends Error {}

export class EtcdRegister implements Register {
  readonly text: string;
  readonly #options: EtcdOptions;
  readonly #http: HttpClient;
  #isClosed = false;
  /** Index of the last endpoint that answered. */
  #good = 0;

  constructor(options: EtcdOptions) {
    this.#options = options;
    this.#http = new HttpClient({ ...options.config, idleMs: 0, maxAnswerBytes });
    this.text = `etcd ${options.config.endpoints.join(' ')}`;
  }

  leaveAddress(addr: string): void {
    this.#http.leaveAddress(addr);
  }

  read(module: string): Promise<ArbiterAnswer> {
    return this.#ask({ kind: 'read', module });
  }

  swap(...[module, from, to]: Parameters<Register['swap']>): Promise<ArbiterAnswer> {
    return this.#ask({ kind: 'swap', module, from, to });
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#http.close();
    return Promise.resolve();
  }

  async #ask(question: RegisterQuestion): Promise<ArbiterAnswer> {
    const bad = this.#isClosed ? 'it is closed' : whyNotAsked(question);
    if (bad !== null) return { outcome: 'unreachable', why: bad };
    const deadlineMs = performance.now() + this.#options.timeLimitMs;
    const { endpoints } = this.#options.config;
    const whys: string[] = [];
    let mayLand = false;
    for (let left = endpoints.length; left > 0; left -= 1) {
      const leftMs = deadlineMs - performance.now();
      if (leftMs <= 0 || this.#isClosed) break;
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

  /** Rejects with NoAnswer. */
  async #post(endpoint: string, path: string, body: object, limitMs: number): Promise<unknown> {
    const isTls = endpoint.startsWith('https:');
    const { status, text } = await this.#http.send({
      method: 'POST',
      url: `${endpoint}${path}`,
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
      limitMs,
    });
    if (status !== 200) {
      throw new NoAnswer(whyRefused(status, reasonIn(text), isTls), !refusals.has(status));
    }
    try {
      return JSON.parse(text);
    } catch {
      throw new NoAnswer('the answer is not JSON', true);
    }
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
