/**
 * The connection to the agent of this server. It keeps what the agent last said about people, keys and settings, so
 * that pages and logins work while the agent is away.
 */
import type { IncomingMessage } from 'node:http';
import { setTimeout as wait } from 'node:timers/promises';
import { logoutOf } from '../cluster/users/logouts.ts';
import type { ConsoleAccess, Logouts, SessionId } from '../contract/answers/access.ts';
import { type AgentRequest, keptOpen, readBody, send } from '../client/transport.ts';
import { fromHeader } from '../contract/caller-headers.ts';
import { HoldfastError, messageOf } from '../errors.ts';

/** The agent answers after 20 s even if nothing has changed. */
const answerMs = 30_000;
/** Pauses after an answer, and after a question without one. */
const pauseMs = 100;
const retryMs = 500;
const maxAnswerBytes = 16 * 1024 * 1024;

export class AgentLink {
  readonly socketPath: string;
  readonly #onChange: (access: ConsoleAccess) => void;
  /** Logouts that the agent's answers may not contain yet. */
  readonly #logouts = new Set<Logouts>();
  #access: ConsoleAccess | null = null;

  constructor(socketPath: string, onChange: (access: ConsoleAccess) => void) {
    this.socketPath = socketPath;
    this.#onChange = onChange;
  }

  /** Returns the last known state. Throws HF-LOGIN-007 if the agent has not answered yet. */
  get access(): ConsoleAccess {
    if (this.#access === null)
      throw new HoldfastError('HF-LOGIN-007', { reason: 'it is starting' });
    if (this.#logouts.size === 0) return this.#access;
    return { ...this.#access, logouts: [...(this.#access.logouts ?? []), ...this.#logouts] };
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
    return this.#take(await this.#ask({ path, signal }));
  }

  /**
   * Stores the hash of a password. `invitation` is the secret of the invitation that allows it, or null if the
   * person has shown their former password. `from` is their address, for the audit. Returns when the change
   * is in force here.
   */
  async setPassword(
    name: string,
    password: string,
    invitation: string | null,
    from = '',
  ): Promise<void> {
    const json = { name, password, invitation };
    await this.#ask(
      { method: 'PUT', path: '/api/v1/console/password', json },
      { [fromHeader]: from },
    );
    this.#take(await this.#ask({ path: '/api/v1/console/access' }));
  }

  /** Ends a session here at once. Resolves when the agent has stored that and has told the servers that it reaches. */
  async endSession(session: SessionId): Promise<void> {
    const logout = logoutOf(session);
    this.#logouts.add(logout);
    await this.deliver('logout', session);
    setTimeout(() => this.#logouts.delete(logout), answerMs).unref();
  }

  /** Repeats a request until the agent answers. Rejects if it refuses. */
  async deliver(route: 'audit' | 'logout', json: unknown): Promise<void> {
    for (;;) {
      try {
        await this.#ask({ method: 'POST', path: `/api/v1/console/${route}`, json });
        return;
      } catch (cause) {
        if (cause instanceof AgentRefusal) throw cause;
        await wait(retryMs, null, { ref: false });
      }
    }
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

  async #ask({ signal, ...call }: Omit<AgentRequest, 'headers'>, headers = {}): Promise<unknown> {
    const ends = AbortSignal.any([
      AbortSignal.timeout(answerMs),
      ...(signal === undefined ? [] : [signal]),
    ]);
    const answer = await this.send({ ...call, headers, signal: ends });
    const body = await readBody(answer, maxAnswerBytes);
    if (body === null)
      throw new HoldfastError('HF-LOGIN-007', { reason: 'its answer is too long' });
    const answered: unknown = JSON.parse(body.toString());
    if (answer.statusCode === 200) return answered;
    throw new AgentRefusal(answer.statusCode ?? 502, answered);
  }

  /** Sends a request to the agent. Rejects with HF-LOGIN-007. */
  send(call: AgentRequest, body = call.body): Promise<IncomingMessage> {
    const headers = { ...call.headers, ...keptOpen };
    return send(this.socketPath, { ...call, headers, body }).catch((cause: unknown) => {
      throw new HoldfastError('HF-LOGIN-007', { reason: messageOf(cause) }, null, cause);
    });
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
