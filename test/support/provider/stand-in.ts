/** What the local stand-ins for providers share: a rate limit, and requests that are late or fail. */
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

export interface Machine {
  readonly name: string;
  readonly addrs: readonly string[];
  readonly mac: string;
}

export interface Request {
  readonly method: string;
  readonly url: URL;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

export interface Reply {
  readonly status: number;
  readonly body: string;
  readonly headers?: Readonly<Record<string, string | number>>;
}

export abstract class StandIn {
  /** The value of a secret that is accepted. */
  abstract readonly secret: string;
  /** Matches the requests that move an address. */
  abstract readonly moving: RegExp;
  readonly machines: Machine[];
  /** The method, path and body of each request so far. */
  readonly requests: string[] = [];
  /** How many requests the rate limit still allows. */
  remaining: number;
  mayWrite = true;
  nowMs = (): number => performance.now();
  /** Makes the network follow. */
  onMove: (addr: string, machine: string) => Promise<void> = async () => {};
  protected readonly limit: { readonly burst: number; readonly perS: number };
  readonly #faults: { readonly match: RegExp; readonly act: () => Promise<Reply | null> }[] = [];
  #refilledMs: number | null = null;
  readonly #server = createServer((incoming, outgoing) => {
    const { method = '', headers } = incoming;
    const url = new URL(incoming.url ?? '', 'http://localhost');
    text(incoming)
      .then((body) => this.handle({ method, url, headers, body }))
      .then((reply) => outgoing.writeHead(reply.status, reply.headers).end(reply.body))
      .catch(() => outgoing.destroy());
  });

  constructor(machines: readonly Machine[], limit: StandIn['limit']) {
    this.machines = [...machines];
    this.limit = limit;
    this.remaining = limit.burst;
  }

  /** Returns the name of the machine that gets the packets for an address. */
  abstract holderOf(addr: string): string | null;
  /** Returns an error in the provider's format. */
  abstract error(status: number, code: string, message?: string): Reply;
  protected abstract answer(request: Request, isThrottled: boolean): Promise<Reply>;

  /** Listens on a Unix socket, or on the loopback address. Returns the port there. */
  async listen(path?: string): Promise<number> {
    this.#server.listen(path === undefined ? { host: '127.0.0.1', port: 0 } : { path }).unref();
    await once(this.#server, 'listening');
    return (this.#server.address() as AddressInfo).port;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  /** Answers the next such request in this way, without carrying it out. */
  failNext(match: RegExp, reply: Reply): void {
    this.#faults.push({ match, act: async () => reply });
  }

  /** Resolves when such a request arrives. It takes effect on release, even if its sender is gone. */
  holdNext(match: RegExp): Promise<() => void> {
    return new Promise((arrived) => {
      const act = () => new Promise<null>((resolve) => arrived(() => resolve(null)));
      this.#faults.push({ match, act });
    });
  }

  count(match: RegExp): number {
    return this.requests.filter((line) => match.test(line)).length;
  }

  async handle(request: Request): Promise<Reply> {
    const line = `${request.method} ${request.url.pathname} ${request.body}`;
    this.requests.push(line);
    const nowMs = this.nowMs();
    const gained = ((nowMs - (this.#refilledMs ?? nowMs)) / 1000) * this.limit.perS;
    this.#refilledMs = nowMs;
    this.remaining = Math.min(this.limit.burst, this.remaining + gained);
    if (this.remaining < 1) return this.answer(request, true);
    this.remaining--;
    const at = this.#faults.findIndex(({ match }) => match.test(line));
    const [fault] = at === -1 ? [] : this.#faults.splice(at, 1);
    return (await fault?.act()) ?? this.answer(request, false);
  }
}
