/** Runs a real object store on a host of a lab, behind a proxy that can add faults. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host, HostProcess } from '../../../src/lab/host.ts';
import { eventually } from '../lab/support.ts';
import type { StoreFault } from './store-proxy.ts';
import { bucketName, credentials, storeCommand, type StoreName } from './stores.ts';

const ports = { minio: 9000, rclone: 9002 } as const;

export class LabBucket {
  readonly url: string;
  /** Holds the store's data. Like the next path, it is valid on all hosts and outside them. */
  readonly folder: string;
  readonly credentialsFile: string;
  readonly #host: Host;
  readonly #name: StoreName;
  readonly #behind: string;
  #store: HostProcess | null = null;

  private constructor(host: Host, name: StoreName, addr: string) {
    this.#host = host;
    this.#name = name;
    this.#behind = `127.0.0.1:${ports[name] + 1}`;
    this.url = `http://${addr}:${ports[name]}/${bucketName}`;
    this.folder = host.kept(name);
    this.credentialsFile = join(this.folder, 'credentials');
  }

  static async up(
    host: Host,
    name: StoreName = 'minio',
    addr = host.address(),
  ): Promise<LabBucket> {
    const bucket = new LabBucket(host, name, addr);
    mkdirSync(bucket.folder, { recursive: true });
    writeFileSync(bucket.credentialsFile, credentials);
    bucket.setFault(null);
    await host.spawn([
      ...[process.execPath, join(import.meta.dirname, 'store-proxy.js'), addr, `${ports[name]}`],
      ...[`http://${bucket.#behind}`, join(bucket.folder, 'fault')],
    ]);
    await bucket.start();
    await bucket.#answers(bucket.url);
    return bucket;
  }

  /** Starts the store, or starts it again after SIGKILL. */
  async start(variables: readonly string[] = []): Promise<void> {
    await this.#store?.ended;
    const command = storeCommand(this.#name, this.#behind, this.folder, variables);
    this.#store = await this.#host.spawn(command);
    this.#store.child.stdout?.resume();
    this.#store.child.stderr?.resume();
    await this.#answers(`http://${this.#behind}/${bucketName}`);
  }

  kill(signal: 'SIGKILL' | 'SIGSTOP' | 'SIGCONT'): void {
    this.#store?.kill(signal);
  }

  setFault(fault: StoreFault | null): void {
    writeFileSync(join(this.folder, 'fault'), fault ?? '');
  }

  /** A store that is ready refuses a request without a signature. */
  async #answers(url: string): Promise<void> {
    const curl = [
      'curl',
      '-s',
      '-m5',
      '--noproxy',
      '*',
      '-o/dev/null',
      '-w%{http_code}',
      `${url}/x`,
    ];
    const look = async () =>
      (await this.#host.exec(curl, { check: false })).stdout.startsWith('4') || null;
    await eventually(`${this.#name} to answer`, look, 60_000);
  }
}

/** Starts MinIO on a host, and makes it the arbiter with the command from the manual. */
export async function addBucket(
  cluster: LabCluster,
  host: Host,
  addr?: string,
): Promise<LabBucket> {
  const [server] = cluster.hosts;
  if (server === undefined) throw new Error('a cluster without servers has no arbiter');
  const bucket = await LabBucket.up(host, 'minio', addr);
  const words = ['bucket', `url=${bucket.url}`, '--credentials', bucket.credentialsFile];
  await cluster.cli(server, ['cluster', 'arbiter', ...words]);
  return bucket;
}
