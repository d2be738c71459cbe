/** Sends the requests of all modules that use the same credentials, within one budget. */
import type { IncomingHttpHeaders } from 'node:http';
import { HoldfastError, messageOf } from '../errors.ts';
import { unlessAborted } from '../system/time-limit.ts';
import type { Budget, Purpose } from './budget.ts';

export const requestLimitMs = 10_000;
const reasonChars = 200;

export interface Call {
  readonly purpose: Purpose;
  readonly signal: AbortSignal;
}

export interface ApiRequest {
  /** An action, or a method and a path. Errors quote it. */
  readonly name: string;
  readonly body: string;
}

export interface ApiAnswer {
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
  /** `busy` and `throttled` pass by themselves, whereas `refused` needs an operator. */
  readonly outcome: 'done' | 'busy' | 'throttled' | 'refused';
  /** The provider's code and message. */
  readonly reason: string;
}

/** Authenticates and sends one request in the way of a provider. */
export type Transport = (request: ApiRequest, signal: AbortSignal) => Promise<ApiAnswer>;

export interface ApiOptions {
  readonly provider: string;
  readonly secret: { readonly name: string; readonly value: string };
  readonly budget: Budget;
  readonly transport: Transport;
}

export class ProviderApi {
  readonly #options: ApiOptions;
  /** The routine requests that are on their way. Modules that ask the same share the answer. */
  readonly #pending = new Map<string, Promise<string>>();

  constructor(options: ApiOptions) {
    this.#options = options;
  }

  /** Rejects with HF-PROVIDER-002 or -003, also if `parse` throws. */
  async ask<T>(request: ApiRequest, call: Call, parse: (text: string) => T): Promise<T> {
    call.signal.throwIfAborted();
    const answer = call.purpose === 'move' ? this.#send(request, call) : this.#share(request);
    const text = await unlessAborted(answer, call.signal);
    try {
      return parse(text);
    } catch {
      throw this.failure(request.name, 'its answer has an unexpected form');
    }
  }

  failure(request: string, said: string, isRefusal = false): HoldfastError {
    const { provider, secret } = this.#options;
    const reason = withoutSecret(said, secret.value)
      .replace(/[\s\p{Cc}]+/gu, ' ')
      .slice(0, reasonChars);
    const values = { provider, request, reason, name: secret.name };
    return new HoldfastError(isRefusal ? 'HF-PROVIDER-002' : 'HF-PROVIDER-003', values);
  }

  #share(request: ApiRequest): Promise<string> {
    const key = `${request.name} ${request.body}`;
    const call = { purpose: 'routine', signal: new AbortController().signal } as const;
    const answer =
      this.#pending.get(key) ?? this.#send(request, call).finally(() => this.#pending.delete(key));
    this.#pending.set(key, answer);
    return answer;
  }

  async #send(request: ApiRequest, { purpose, signal }: Call): Promise<string> {
    const { budget, transport } = this.#options;
    await budget.turn(purpose, signal);
    signal.throwIfAborted();
    const { headers, text, outcome, reason } = await transport(request, signal).catch(
      (error: unknown) => {
        throw this.failure(request.name, messageOf(error));
      },
    );
    budget.note(headers, outcome === 'throttled');
    if (outcome === 'done') return text;
    throw this.failure(request.name, reason, outcome === 'refused');
  }
}

/** Hides a secret and its longer parts, which a proxy or a script may repeat in a message. */
export function withoutSecret(text: string, secret: string): string {
  const parts = [secret.trim(), ...(secret.match(/[\w/+.~-]{8,}/g) ?? [])];
  return parts.reduce((rest, part) => (part === '' ? rest : rest.replaceAll(part, '***')), text);
}
