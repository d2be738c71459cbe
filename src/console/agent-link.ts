/**
 * The connection to the agent of this server. It keeps what the agent last said about people, keys and settings, so
 * that pages and logins work while the agent is away.
 */
import { type IncomingMessage, request, type RequestOptions } from 'node:http';
import type { Readable } from 'node:stream';
import { setTimeout as wait } from 'node:timers/promises';
import type { ConsoleAccess } from '../contract/answers/access.ts';
import { answerTo, keptOpen } from '../api/request-body.ts';
import { HoldfastError } from '../errors.ts';

/** The agent answers after 20 s even if nothing has changed. */
const answerMs = 30_000;
/** Pauses after an answer, and after a question without one. */
const pauseMs = 100;
const retryMs = 500;
const maxAnswerBytes = 16 * 1024 * 1024;

interface Sent extends Pick<RequestOptions, 'method' | 'path' | 'signal'> {
  readonly headers: Readonly<Record<string, string>>;
}

export class AgentLink {
  readonly socketPath: string;
  readonly #onChange: (access: ConsoleAccess) => void;
  #access: ConsoleAccess | null = null;

  constructor(socketPath: string, onChange: (access: ConsoleAccess) => void) {
    this.socketPath = socketPath;
    this.#onChange = onChange;
  }

  /** Returns the last known state. Throws HF-LOGIN-007 if the agent has not answered yet. */
  get access(): ConsoleAccess {
    if (this.#access === null)
      throw new HoldfastError('HF-LOGIN-007', { reason: 'it is starting' });
    return this.#access;
  }

  /** Asks for each change until `signal` ends it. */
  async follow(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const isAnswered = await this.#next(signal).catch(() => false);
      await wait(isAnswered ? pauseMs : retryMs, null, { signal }).catch(() => null);
    }
  }

  async #next(signal: AbortSignal): Promise<boolean> {
    const after = encodeURIComponent(this.#access?.revision ?? '');
    const path = `/api/v1/console/access${after === '' ? '' : `?after=${after}`}`;
    return this.#take(await this.#ask('GET', path, null, signal));
  }

  /**
   * Stores the hash of a password. `invitation` is the secret of the invitation that allows it, or null if the
   * person has shown their former password. Returns when the change is in force here.
   */
  async setPassword(name: string, password: string, invitation: string | null): Promise<void> {
    await this.#ask('PUT', '/api/v1/console/password', { name, password, invitation });
    this.#take(await this.#ask('GET', '/api/v1/console/access', null));
  }

  /** Returns false for the answer null: nobody has been invited. */
  #take(answer: unknown): boolean {
    const access = answer as ConsoleAccess | null;
    if (access === null) return false;
    if (access.revision !== this.#access?.revision) {
      this.#access = access;
      this.#onChange(access);
    }
    return true;
  }

  async #ask(
    method: 'GET' | 'PUT',
    path: string,
    json: unknown,
    signal?: AbortSignal,
  ): Promise<unknown> {
    const bytes = json === null ? undefined : Buffer.from(JSON.stringify(json));
    const headers =
      bytes === undefined
        ? {}
        : { 'content-type': 'application/json', 'content-length': String(bytes.length) };
    const ends = AbortSignal.any([
      AbortSignal.timeout(answerMs),
      ...(signal === undefined ? [] : [signal]),
    ]);
    const answer = await this.send({ method, path, headers, signal: ends }, bytes);
    const parts: Buffer[] = [];
    let length = 0;
    for await (const part of answer as AsyncIterable<Buffer>) {
      length += part.length;
      if (length > maxAnswerBytes) {
        throw new HoldfastError('HF-LOGIN-007', { reason: 'its answer is too long' });
      }
      parts.push(part);
    }
    const answered: unknown = JSON.parse(Buffer.concat(parts).toString());
    if (answer.statusCode === 200) return answered;
    throw new AgentRefusal(answer.statusCode ?? 502, answered);
  }

  /**
   * Sends a request to the agent, over a connection of its own: the agent may close an idle one at any time, and
   * an order must not be sent twice. Rejects with HF-LOGIN-007.
   */
  async send(
    { headers, ...options }: Sent,
    body: Readable | Uint8Array | undefined,
  ): Promise<IncomingMessage> {
    try {
      const own = { socketPath: this.socketPath, agent: false } as const;
      return await answerTo(
        request({ ...options, ...own, headers: { ...headers, ...keptOpen } }),
        body,
      );
    } catch (cause) {
      const reason = cause instanceof Error ? cause.message : String(cause);
      throw new HoldfastError('HF-LOGIN-007', { reason }, null, cause);
    }
  }
}

/** An error with which the agent has answered. It is passed on as it is. */
export class AgentRefusal extends Error {
  readonly status: number;
  readonly answer: unknown;

  constructor(status: number, answer: unknown) {
    super(`the agent answered with ${status}`);
    this.status = status;
    this.answer = answer;
  }
}
