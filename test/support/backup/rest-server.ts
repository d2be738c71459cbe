/** A repository server for restic, in memory, which has its own certificate and counts requests. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';

export class RestServer {
  readonly certificate: string;
  /** If true, it removes only locks, as `rest-server --append-only` does. */
  isAppendOnly = false;
  dataReads = 0;
  readonly #files = new Map<string, Buffer>();
  readonly #server: Server;

  private constructor(folder: string) {
    this.certificate = join(folder, 'certificate');
    const words = `req -x509 -newkey rsa:2048 -nodes -subj /CN=rest -keyout key -out certificate
      -addext subjectAltName=IP:127.0.0.1`;
    execFileSync('openssl', words.split(/\s+/), { cwd: folder, stdio: 'ignore' });
    const tls = { key: readFileSync(join(folder, 'key')), cert: readFileSync(this.certificate) };
    this.#server = createServer(tls, (request, response) => {
      const reply = (body: Buffer): void => {
        const [status, content = Buffer.alloc(0)] = this.#answer(request, body);
        response.writeHead(status, { 'content-length': content.length }).end(content);
      };
      buffer(request).then(reply, () => response.destroy());
    });
  }

  static async start(parent: string): Promise<RestServer> {
    const server = new RestServer(mkdtempSync(join(parent, 'rest-')));
    await once(server.#server.listen(0, '127.0.0.1'), 'listening');
    return server;
  }

  get location(): string {
    return `rest:https://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  #answer({ method, url = '', headers }: IncomingMessage, body: Buffer): [number, Buffer?] {
    if (method === 'DELETE' && this.isAppendOnly && !url.startsWith('/locks/')) return [403];
    if (method === 'DELETE') this.#files.delete(url);
    if (method === 'POST') this.#files.set(url, body);
    if (method === 'DELETE' || method === 'POST') return [200];
    if (url.endsWith('/')) {
      const names = [...this.#files.keys()].filter((name) => name.startsWith(url));
      return [200, Buffer.from(JSON.stringify(names.map((name) => name.slice(url.length))))];
    }
    const content = this.#files.get(url);
    if (content === undefined) return [404];
    if (method === 'GET' && url.startsWith('/data/')) this.dataReads++;
    const [, from, to] = /(\d+)-(\d*)/.exec(headers.range ?? '') ?? [];
    const part = content.subarray(Number(from ?? 0), to ? Number(to) + 1 : undefined);
    return [from === undefined ? 200 : 206, part];
  }
}
