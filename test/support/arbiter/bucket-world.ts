import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type BucketOptions, BucketRegister } from '../../../src/arbiter/bucket.ts';
import { type BucketAccess, BucketStore } from '../../../src/arbiter/bucket-store.ts';
import type { BucketConfig } from '../../../src/config/model.ts';
import { freeze } from '../freeze.ts';
import { eventually } from '../lab/support.ts';
import { freePort } from '../ports.ts';
import type { World } from './contract.ts';
import { bucketName, credentials, storeCommand, type StoreName } from './stores.ts';

/** An object store with its own folder. It is slow to start, so tests share it as clusters do. */
export class BucketWorld implements World {
  readonly folder = mkdtempSync(join(tmpdir(), 'holdfast-bucket-'));
  readonly readsFirst = true;
  readonly #name: StoreName;
  readonly #registers: BucketRegister[] = [];
  #child: ChildProcess | null = null;
  port = 0;
  clusterId = 'first';
  /** Set these before the store is started. */
  variables: readonly string[] = [];
  settings: Partial<BucketConfig> = {};

  constructor(name: StoreName) {
    this.#name = name;
  }

  get origin(): string {
    return `${this.settings.caFile ? 'https' : 'http'}://127.0.0.1:${this.port}`;
  }

  async nextCluster(): Promise<void> {
    await Promise.all(this.#registers.splice(0).map((register) => register.close()));
    await this.resume();
    this.clusterId = randomBytes(8).toString('hex');
  }

  access(changes: Partial<BucketConfig> = {}): BucketAccess {
    const url = `${this.origin}/${bucketName}`;
    const usual = { type: 'bucket', url, region: 'us-east-1', secret: '', caFile: null } as const;
    const config = { ...usual, ...this.settings, ...changes };
    return { config, clusterId: this.clusterId, secret: () => credentials };
  }

  open(me: number, timeLimitMs = 20_000, more: Partial<BucketOptions> = {}): BucketRegister {
    const stateFolder = join(this.folder, `${this.clusterId}-${me}`);
    const register = new BucketRegister({
      ...this.access(),
      me,
      stateFolder,
      timeLimitMs,
      ...more,
    });
    this.#registers.push(register);
    return register;
  }

  async crash(): Promise<void> {
    await this.down();
    await this.up();
  }

  readonly hang = (): Promise<void> => freeze(this.#child?.pid);

  async resume(): Promise<void> {
    this.#child?.kill('SIGCONT');
  }

  async down(): Promise<void> {
    const child = this.#child;
    this.#child = null;
    if (child?.kill('SIGKILL')) await once(child, 'exit');
  }

  async up(): Promise<void> {
    this.port ||= await freePort();
    const listen = `127.0.0.1:${this.port}`;
    const [program = '', ...args] = storeCommand(this.#name, listen, this.folder, this.variables);
    this.#child = spawn(program, args, { stdio: 'ignore' });
    const store = new BucketStore(this.access());
    const look = () =>
      store.get('any', performance.now() + 5000).then(
        () => true,
        () => null,
      );
    await eventually(`${this.#name} to answer`, look, 60_000).finally(() => store.http.close());
  }

  async end(): Promise<void> {
    await this.nextCluster();
    await this.down();
    rmSync(this.folder, { recursive: true, maxRetries: 3 });
  }
}
