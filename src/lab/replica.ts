/**
 * Runs a replicated directory on two hosts of a lab, with the two replica processes and no other
 * part of the product. Tests and benchmarks of the write interceptor use it.
 */
import { randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { makeCa, makeRequest, signRequest } from '../cluster/certificates/pki.ts';
import { ReplicaClient, replicaProgram, type ReplicaStatus } from '../native/replica.ts';
import type { Host } from './host.ts';
import type { Lab } from './lab.ts';
import { until } from './tool.ts';

export interface ReplicaOptions {
  /**
   * Distinguishes several pairs of one lab, in the names of their sockets and folders and in the
   * port.
   */
  readonly name: string;
  /**
   * The replicated directory, with the same path on both hosts. It is created if it does not exist.
   */
  readonly dir: string;
  /** The folder for the engine's own files on both hosts. */
  readonly stateDir: string;
  readonly port?: number;
  readonly ack?: 'fsync' | 'strict';
  readonly async?: 'none' | 'second';
  readonly ringBytes?: number;
  readonly journalBytes?: number;
  /** The directory is the store of a volume. */
  readonly isStore?: boolean;
}

const certificates = '/run/replica-pki';
const startMs = 5000;

/** Creates a CA for the lab and one certificate per host, unless they exist. */
async function writeCertificates(hosts: readonly Host[]): Promise<void> {
  if (hosts.every((host) => host.exists(`${certificates}/cert.pem`))) return;
  const ca = await makeCa('lab');
  for (const host of hosts) {
    const { key, request } = await makeRequest(host.name);
    const cert = await signRequest(ca, request, host.name, [host.address()]);
    host.writeFile(`${certificates}/ca.pem`, ca.cert);
    host.writeFile(`${certificates}/cert.pem`, cert);
    host.writeFile(`${certificates}/key.pem`, key, 0o600);
  }
}

/** The replica process of one host, with a client of its control socket. */
export class ReplicaProcess {
  readonly host: Host;
  readonly #socket: string;
  client: ReplicaClient;

  private constructor(host: Host, socket: string, client: ReplicaClient) {
    this.host = host;
    this.#socket = socket;
    this.client = client;
  }

  static async start(host: Host, name: string): Promise<ReplicaProcess> {
    const socket = `/run/replica-${name}.sock`;
    const log = `/run/replica-${name}.log`;
    const argv = [replicaProgram, '--control', socket, '--name', name, '--log', log];
    await host.spawn(argv, { detach: true });
    for (const end = performance.now() + startMs; ; await delay(3)) {
      // The socket of an earlier process may still exist.
      const client = await ReplicaClient.connect(host.path(socket)).catch(() => null);
      if (client !== null) return new ReplicaProcess(host, socket, client);
      if (performance.now() > end) throw new Error(`no engine answers at ${socket}`);
    }
  }

  /** Connects to the new worker after the previous one has died. */
  async reconnect(): Promise<void> {
    this.client.close();
    this.client = await ReplicaClient.connect(this.host.path(this.#socket));
  }

  status(): Promise<ReplicaStatus> {
    return this.client.status();
  }

  /** Closes the role cleanly, then ends both processes. Resolves when they are gone. */
  async stop(): Promise<void> {
    await this.client.request('close', {});
    await this.client.request('quit', {}).catch(() => {});
    this.client.close();
    const own = () => this.host.processes().some(({ command }) => command.includes(this.#socket));
    if (!(await until(() => !own(), startMs))) throw new Error(`${this.#socket} does not end`);
  }
}

/** A pair that begins with PRIM on the first host of the lab and SECOND on the second one. */
export class ReplicaPair {
  prim: ReplicaProcess;
  second: ReplicaProcess;
  readonly dir: string;
  readonly #name: string;
  readonly #common: Readonly<Record<string, string | number>>;
  readonly #port: number;
  #epoch = 1;
  #primNode = 0;

  private constructor(
    options: ReplicaOptions,
    prim: ReplicaProcess,
    second: ReplicaProcess,
    common: Readonly<Record<string, string | number>>,
    port: number,
  ) {
    this.prim = prim;
    this.second = second;
    this.dir = options.dir;
    this.#name = options.name;
    this.#common = common;
    this.#port = port;
  }

  get #listen(): string {
    return `${this.second.host.address()}:${this.#port}`;
  }

  /** Starts a pair. Resolves when both are in sync. */
  static async start(lab: Lab, options: ReplicaOptions): Promise<ReplicaPair> {
    const pair = await ReplicaPair.open(lab, options);
    await pair.settled();
    return pair;
  }

  /** Starts a pair. Resolves when both have their roles. */
  static async open(lab: Lab, options: ReplicaOptions): Promise<ReplicaPair> {
    const [first, other] = lab.hosts;
    if (first === undefined || other === undefined) throw new Error('a pair needs two hosts');
    const hosts = [first, other];
    await writeCertificates(hosts);
    for (const host of hosts) await host.exec(['mkdir', '-p', options.dir, options.stateDir]);
    const port = options.port ?? 5600;
    const common = {
      set: randomBytes(16).toString('hex'),
      state: options.stateDir,
      dir: options.dir,
      cert: `${certificates}/cert.pem`,
      key: `${certificates}/key.pem`,
      ca: `${certificates}/ca.pem`,
      ack: options.ack ?? 'fsync',
      async: options.async ?? 'none',
      ring: options.ringBytes ?? 64 << 20,
      journal: options.journalBytes ?? 256 << 20,
      ...(options.isStore === true && { reserved: 1 }),
    };
    const second = await ReplicaProcess.start(other, options.name);
    const prim = await ReplicaProcess.start(first, options.name);
    const pair = new ReplicaPair(options, prim, second, common, port);
    await pair.#openSecond();
    await pair.#openPrim();
    return pair;
  }

  async #openSecond(): Promise<void> {
    const values = {
      ...this.#common,
      role: 'second',
      node: 1 - this.#primNode,
      listen: this.#listen,
    };
    await this.second.client.request('open', { ...values, epoch: this.#epoch });
  }

  async #openPrim(): Promise<void> {
    const values = { ...this.#common, role: 'prim', node: this.#primNode, peer: this.#listen };
    await this.prim.client.request('open', { ...values, epoch: this.#epoch });
  }

  /** Stops the secondary and its processes cleanly. */
  stopSecond(): Promise<void> {
    return this.second.stop();
  }

  /** Starts the secondary again, without waiting until it is in sync. */
  async startSecond(): Promise<void> {
    this.second = await ReplicaProcess.start(this.second.host, this.#name);
    await this.#openSecond();
  }

  /** Lets the primary continue without the secondary, in a new epoch. */
  async alone(): Promise<void> {
    this.#epoch++;
    await this.prim.client.request('alone', { epoch: this.#epoch });
  }

  /** Makes the secondary the primary, alone. The former one must be stopped, and can return by `startSecond`. */
  async promoteSecond(): Promise<void> {
    [this.prim, this.second] = [this.second, this.prim];
    this.#primNode = 1 - this.#primNode;
    this.#epoch++;
    await this.prim.client.request('close', { follows: 1 });
    await this.#openPrim();
    await this.prim.client.request('alone', { epoch: this.#epoch });
  }

  /** Closes the role of the primary cleanly and opens it again. */
  async reopenPrim(): Promise<void> {
    await this.prim.client.request('close', {});
    await this.#openPrim();
  }

  /** Resolves when the secondary has applied every change of the primary. */
  async settled(timeoutMs = 60_000): Promise<void> {
    const end = performance.now() + timeoutMs;
    for (;;) {
      const { last } = await this.prim.status();
      const { applied } = await this.second.status();
      if (applied >= last && (await this.prim.status()).peer === 'connected') return;
      if (performance.now() > end) throw new Error(`the second has ${applied} of ${last}`);
      await until(() => false, 20);
    }
  }

  async stop(): Promise<void> {
    await this.prim.stop();
    await this.second.stop();
  }
}
