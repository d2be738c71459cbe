/** Reads the overview of a server as the console does. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import type { Operation } from '../../../src/contract/answers/operation.ts';
import type { Overview, ServerView } from '../../../src/contract/answers/overview.ts';
import { exchange, followStream } from '../../../src/client/client.ts';

/** Returns the answer to a GET request. */
export async function read<T>(socketPath: string, path: string): Promise<T> {
  const answer = await exchange({ socketPath }, { method: 'GET', path: `/api/v1${path}` });
  return JSON.parse(answer.toString()) as T;
}

/** Gives an order without waiting for its end. */
export async function order(socketPath: string, path: string): Promise<Operation> {
  const headers = { prefer: 'respond-async', 'content-type': 'application/json' };
  const outgoing = request({ socketPath, method: 'POST', path: `/api/v1${path}`, headers });
  outgoing.end('{}');
  const [answer] = (await once(outgoing, 'response')) as [IncomingMessage];
  assert.equal(answer.statusCode, 202);
  return JSON.parse((await answer.toArray()).join('')) as Operation;
}

/** Follows the overview of a server, and keeps the newest view of each server. */
export class OverviewReader {
  readonly views = new Map<string, ServerView>();
  readonly #abort = new AbortController();
  readonly #events: ReturnType<typeof followStream>;

  constructor(socketPath: string) {
    const path = '/api/v1/cluster/overview/stream';
    this.#events = followStream({ socketPath }, path, this.#abort.signal);
  }

  /** Resolves when the views of some server are as wanted. */
  async until(node: string, isWanted: (view: ServerView) => boolean): Promise<ServerView> {
    for (;;) {
      const view = this.views.get(node);
      if (view !== undefined && isWanted(view)) return view;
      const next = await this.#events.next();
      assert.ok(next.done !== true, 'the stream has ended');
      const { kind, data } = next.value;
      const news: unknown = JSON.parse(data);
      if (kind === 'server') this.#take(news as ServerView);
      if (kind === 'overview') for (const one of (news as Overview).servers) this.#take(one);
    }
  }

  end(): void {
    this.#abort.abort();
  }

  #take(view: ServerView): void {
    this.views.set(view.node, view);
  }
}
