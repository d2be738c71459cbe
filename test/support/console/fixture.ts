/** The console's process, a browser's requests to it, and an agent that answers as docs/internals/console.md says. */
import { type ChildProcess, spawn } from 'node:child_process';
import { createHash, randomBytes, scryptSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { request } from 'node:https';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as wait } from 'node:timers/promises';
import type { ConsoleAccess, PersonAccess } from '../../../src/contract/answers/access.ts';
import type { LoginReport } from '../../../src/contract/answers/audit.ts';
import { makeConsoleCertificate } from '../../../src/cluster/users/console-certificate.ts';
import { memoryFlags } from '../../../src/system/unprivileged.ts';
import { proofOf } from '../../../src/console/session.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { freePort, makeRoot } from '../api/fixture.ts';

/** The password of everybody in these tests. */
export const password = 'correct horse battery';
const salt = Buffer.alloc(16, 1);
const hash = scryptSync(password, salt, 32, { N: 2 ** 10, r: 8, p: 1 });
/** A hash with a lower cost, so that the tests are quick. */
export const storedPassword = `scrypt$10$${salt.toString('base64url')}$${hash.toString('base64url')}`;

export function person(name: string, over: Partial<PersonAccess> = {}): PersonAccess {
  return { name, role: 'admin', generation: 1, password: storedPassword, ...over };
}

/** Serves what the console asks of its agent. Tests set `access` and look at `requests`. */
export class AgentStandIn {
  readonly #socketPath: string;
  readonly requests: { readonly line: string; readonly headers: IncomingMessage['headers'] }[] = [];
  readonly reports: LoginReport[] = [];
  /** Bytes that were sent as an endless answer. */
  flooded = 0;
  #access: ConsoleAccess;
  /** Questions for the next change. */
  #waiting: (() => void)[] = [];
  /** Called when the console knows the current state. */
  #known: (() => void)[] = [];
  #server: Server | null = null;

  constructor(socketPath: string, access: ConsoleAccess) {
    this.#socketPath = socketPath;
    this.#access = access;
  }

  get access(): ConsoleAccess {
    return this.#access;
  }

  /** Resolves when the console knows the change. */
  async change(over: Partial<ConsoleAccess>): Promise<void> {
    const known = new Promise<void>((resolve) => this.#known.push(resolve));
    this.#set(over);
    await known;
  }

  #set(over: Partial<ConsoleAccess>): void {
    this.#access = { ...this.#access, ...over, revision: randomBytes(4).toString('hex') };
    for (const answer of this.#waiting.splice(0)) answer();
  }

  async start(): Promise<void> {
    mkdirSync(dirname(this.#socketPath), { recursive: true });
    this.#server = createServer((incoming, answer) => void this.#serve(incoming, answer));
    this.#server.listen(this.#socketPath);
    await once(this.#server, 'listening');
  }

  async stop(): Promise<void> {
    const closed = new Promise((resolve) => this.#server?.close(resolve));
    this.#server?.closeAllConnections();
    await closed;
  }

  async #serve(incoming: IncomingMessage, answer: ServerResponse): Promise<void> {
    const { method = '', url = '', headers } = incoming;
    const json = (body: unknown, status = 200): void => {
      answer.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    };
    const { pathname, searchParams } = new URL(url, 'http://agent');
    if (pathname === '/api/v1/console/access') {
      if (searchParams.get('after') !== this.#access.revision) {
        json(this.#access);
        return;
      }
      this.#waiting.push(() => json(this.#access));
      for (const tell of this.#known.splice(0)) tell();
      return;
    }
    const body = await text(incoming);
    if (pathname === '/api/v1/console/password') {
      this.#setPassword(JSON.parse(body) as PasswordOrder);
      json({});
      return;
    }
    if (pathname === '/api/v1/console/audit') {
      this.reports.push(...(JSON.parse(body) as { reports: LoginReport[] }).reports);
      json(null);
      return;
    }
    this.requests.push({ line: `${method} ${url}`, headers });
    if (pathname === '/api/v1/events/stream') {
      answer.writeHead(200, { 'content-type': 'text/event-stream' }).write(': hello\n\n');
    } else if (pathname === '/api/v1/flood') {
      answer.writeHead(200, { 'content-type': 'text/event-stream' });
      const flood = (): void => {
        do this.flooded += 65_536;
        while (answer.write(Buffer.alloc(65_536, 'x')));
      };
      answer.on('drain', flood);
      flood();
    } else {
      answer.setHeader('location', '/api/v1/operations/7');
      answer.setHeader('holdfast-secret', 'x');
      json({ method, url, body });
    }
  }

  #setPassword(order: PasswordOrder): void {
    const { people, invitations } = this.#access;
    const secretHash = createHash('sha256')
      .update(order.invitation ?? '')
      .digest('hex');
    const former = people.find(({ name }) => name === order.name);
    const role = invitations.find((one) => one.secretHash === secretHash)?.role ?? former?.role;
    this.#set({
      people: [
        ...people.filter((one) => one !== former),
        person(order.name, {
          role: role ?? 'monitor',
          generation: (former?.generation ?? 0) + 1,
          password: order.password,
        }),
      ],
      invitations: invitations.filter((one) => one.secretHash !== secretHash),
    });
  }
}

interface PasswordOrder {
  readonly name: string;
  readonly password: string;
  readonly invitation: string | null;
}

export interface Answer {
  readonly status: number;
  readonly headers: IncomingMessage['headers'];
  readonly text: string;
  /** The cookie of a session, as a browser would send it back. */
  readonly cookie: string;
}

export interface Sent {
  readonly cookie?: string;
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
}

export class Console {
  readonly agent: AgentStandIn;
  readonly port: number;
  /** Where requests go: to the console itself, or to a proxy. */
  #target: number;
  readonly process: ChildProcess;

  private constructor(agent: AgentStandIn, port: number, child: ChildProcess) {
    this.agent = agent;
    this.port = port;
    this.#target = port;
    this.process = child;
  }

  /** Starts the process, and waits until it answers. */
  static async start(over: Partial<ConsoleAccess> = {}): Promise<Console> {
    const { paths, remove } = makeRoot();
    const port = await freePort();
    const agent = new AgentStandIn(paths.consoleSocket, {
      revision: '1',
      node: 'web1',
      version: '0',
      port,
      publicUrl: null,
      trustProxy: [],
      maxRole: 'admin',
      sessionKey: randomBytes(32).toString('hex'),
      tls: await makeConsoleCertificate(['127.0.0.1'], Date.now()),
      people: [person('anna')],
      invitations: [],
      oidc: null,
      ...over,
    });
    await agent.start();
    const child = spawn(
      process.execPath,
      [...memoryFlags, join(packageRoot, 'dist/programs/console.js')],
      {
        env: { ...process.env, HOLDFAST_ROOT: join(paths.etc, '../..') },
        stdio: ['pipe', 'inherit', 'inherit'],
      },
    );
    child.once('exit', remove);
    const console = new Console(agent, port, child);
    await until(async () => (await console.ask('GET', 'console/session')).status === 401);
    return console;
  }

  /** Sends all further requests to another port. */
  at(port: number): void {
    this.#target = port;
  }

  async stop(): Promise<void> {
    const exited = once(this.process, 'exit');
    this.process.stdin?.end();
    await exited;
    await this.agent.stop();
  }

  /** Sends a request as a page of the console does. */
  ask(method: string, path: string, sent: Sent = {}): Promise<Answer> {
    const headers = { 'sec-fetch-site': 'same-origin', ...sent.headers };
    return this.send(method, path, { ...sent, headers });
  }

  /** Sends a request without the headers of a browser. */
  async send(method: string, path: string, sent: Sent = {}): Promise<Answer> {
    const incoming = await this.open(method, path, sent);
    const cookies = incoming.headers['set-cookie'] ?? [];
    return {
      status: incoming.statusCode ?? 0,
      headers: incoming.headers,
      text: await text(incoming),
      cookie: cookies.map((cookie) => cookie.split(';')[0]).join('; '),
    };
  }

  /** Like `send`, but returns when the answer begins. */
  async open(method: string, path: string, sent: Sent = {}): Promise<IncomingMessage> {
    const body = sent.body === undefined ? null : JSON.stringify(sent.body);
    const outgoing = request({
      method,
      port: this.#target,
      host: '127.0.0.1',
      path: `/${path}`,
      agent: false,
      rejectUnauthorized: false,
      headers: {
        ...(sent.cookie === undefined
          ? {}
          : { cookie: sent.cookie, 'holdfast-proof': proofOf(this.agent.access, sent.cookie) }),
        ...(body === null
          ? {}
          : { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) }),
        ...sent.headers,
      },
    });
    outgoing.end(body);
    const [incoming] = (await once(outgoing, 'response')) as [IncomingMessage];
    return incoming;
  }

  logIn(name: string, over: Readonly<Record<string, unknown>> = {}): Promise<Answer> {
    return this.ask('POST', 'console/session', { body: { name, password, ...over } });
  }
}

/** Waits until a condition holds. The limit of the test is the only one. */
export async function until(holds: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await Promise.resolve(holds()).catch(() => false))) await wait(20);
}
