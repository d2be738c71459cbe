/**
 * Remembers on this server what the tests of a bucket have shown. A store that has once been unsafe
 * stays so until an operator intervenes, because it may pass the next race by chance.
 */
import { join } from 'node:path';
import * as z from 'zod';
import { DurableFile, type StoreKind } from '../system/store.ts';
import type { BucketAccess } from './bucket-store.ts';
import { testBucket, type TestResult } from './bucket-test.ts';

const Known = z.object({
  url: z.string(),
  result: z.discriminatedUnion('outcome', [
    z.object({ outcome: z.literal('passed'), tags: z.enum(['quoted', 'bare']) }),
    z.object({ outcome: z.literal('unsafe'), why: z.string() }),
  ]),
});

const kind: StoreKind<{ readonly url: string; readonly result: TestResult }> = {
  kind: 'bucket-trust',
  version: 1,
  parse: (content) => Known.parse(content),
};

export interface TrustOptions extends BucketAccess {
  readonly me: number;
  readonly stateFolder: string;
}

/** Writes cost money, so a store that has failed this often in a row is left alone for a while. */
const rest = { afterFailures: 3, forMs: 120_000 };

/** No method rejects. */
export class BucketTrust {
  readonly #options: TrustOptions;
  #file: Promise<DurableFile<ReturnType<typeof kind.parse>>> | null = null;
  #known: TestResult | null = null;
  #stored = '';
  #testing: Promise<TestResult> | null = null;
  #failed: { readonly result: TestResult; readonly count: number; readonly atMs: number } | null =
    null;
  #isClosed = false;

  constructor(options: TrustOptions) {
    this.#options = options;
  }

  /** Resolves with the result that counts, or with null if no test has come to one. */
  async known(): Promise<TestResult | null> {
    await this.#open();
    return this.#known;
  }

  /** Runs a short test, unless the store is known to be unsafe. Concurrent callers share it. */
  test(): Promise<TestResult> {
    return (this.#testing ??= this.#test().finally(() => (this.#testing = null)));
  }

  /** Like `test`, for callers who ask every few seconds while a fault lasts. */
  async inspect(): Promise<TestResult> {
    const failed = this.#failed;
    const isLasting = failed !== null && failed.count >= rest.afterFailures;
    return isLasting && performance.now() - failed.atMs < rest.forMs ? failed.result : this.test();
  }

  /** Runs a thorough test, whose result replaces even `unsafe`. */
  async renew(): Promise<TestResult> {
    return this.#note(await testBucket(this.#options));
  }

  /** The file may now belong to another bucket. */
  close(): void {
    this.#isClosed = true;
  }

  async #test(): Promise<TestResult> {
    const known = await this.known();
    if (known?.outcome === 'unsafe') return known;
    const result = await testBucket(this.#options, `.test-${this.#options.me}`);
    // A thorough test may have ended meanwhile.
    return this.#known?.outcome === 'unsafe' ? this.#known : this.#note(result);
  }

  async #note(result: TestResult): Promise<TestResult> {
    const count = (this.#failed?.count ?? 0) + 1;
    this.#failed = result.outcome === 'failed' ? { result, count, atMs: performance.now() } : null;
    if (result.outcome === 'failed' || this.#isClosed) return result;
    const file = await this.#open();
    this.#known = result;
    const text = JSON.stringify(result);
    if (text === this.#stored) return result;
    const { ok } = await file.write({ url: this.#options.config.url, result });
    this.#stored = ok ? text : '';
    // On a full disk, the next agent must at least not find the former result.
    if (!ok) await file.remove();
    return result;
  }

  #open() {
    const { stateFolder, config } = this.#options;
    return (this.#file ??= DurableFile.open(join(stateFolder, 'bucket-trust.json'), kind).then(
      ({ file, stored: { value, from } }) => {
        if (from === 'current' && value?.url === config.url) this.#known = value.result;
        return file;
      },
    ));
  }
}
