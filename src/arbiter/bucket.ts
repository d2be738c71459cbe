/**
 * A register in a bucket of an object store. Each mirror has one object. A swap reads it, compares
 * the record, and writes on the condition that the object's tag is unchanged. Records never repeat,
 * so a tag that is a hash of the content never returns, and a late write fails.
 */
import { setTimeout as delay } from 'node:timers/promises';
import * as z from 'zod';
import type { ArbiterAnswer, ArbiterRecord } from '../core/mirror/types.ts';
import { messageOf } from '../errors.ts';
import { NoAnswer } from '../system/http-client.ts';
import { within } from '../system/time-limit.ts';
import { BucketStore, ifUnchanged, type StoredObject } from './bucket-store.ts';
import type { TestResult } from './bucket-test.ts';
import { BucketTrust, type TrustOptions } from './bucket-trust.ts';
import { compare, recordForm, type RegisterQuestion, whyNotAsked } from './record.ts';
import type { Register } from './register.ts';

export interface BucketOptions extends TrustOptions {
  readonly timeLimitMs: number;
}

const Content = z.object({
  version: z.literal(1),
  cluster: z.string(),
  module: z.string(),
  record: recordForm,
});

const busyMs = 100;

export class BucketRegister implements Register {
  readonly text: string;
  readonly trust: BucketTrust;
  readonly #options: BucketOptions;
  readonly #store: BucketStore;
  #isClosed = false;

  constructor(options: BucketOptions) {
    this.#options = options;
    this.#store = new BucketStore(options);
    this.trust = new BucketTrust(options);
    this.text = `bucket ${options.config.url}`;
  }

  async read(module: string): Promise<ArbiterAnswer> {
    const byMs = performance.now() + this.#options.timeLimitMs;
    try {
      this.#check({ kind: 'read', module });
      const known = await this.#inTime(this.trust.known());
      if (known?.outcome === 'unsafe') throw new Error(faultIn(known));
      const held = await this.#store.get(module, byMs);
      return { outcome: 'record', record: this.#recordIn(held, module) };
    } catch (error) {
      return { outcome: 'unreachable', why: whyOf(error) };
    }
  }

  async swap(...[module, from, to]: Parameters<Register['swap']>): Promise<ArbiterAnswer> {
    const { clusterId: cluster, timeLimitMs } = this.#options;
    const byMs = performance.now() + timeLimitMs;
    const text = JSON.stringify({ version: 1, cluster, module, record: to });
    let mayLand = false;
    try {
      this.#check({ kind: 'swap', module, from, to });
      const tested = await this.#inTime(this.#tested());
      if (tested.outcome !== 'passed') throw new Error(faultIn(tested));
      for (let tries = 0; ; tries += 1) {
        // A remembered tag would save this read, but MinIO lets any tag match a deleted object.
        const held = await this.#store.get(module, byMs);
        const record = this.#recordIn(held, module);
        const result = compare(record, from, to);
        if (result === 'won') return { outcome: 'won' };
        if (result === 'lost') return { outcome: 'lost', record };
        const writing = this.#store.put(module, text, ifUnchanged(held, tested.tags), byMs);
        const written = await writing.catch((error: unknown) => {
          mayLand ||= !(error instanceof NoAnswer) || error.mayLand;
          throw error;
        });
        if (written === 'written') return { outcome: 'won' };
        // A proxy may have repeated the write, which has then lost against itself.
        mayLand = true;
        await delay(Math.max(0, Math.min(tries * busyMs, byMs - performance.now())));
      }
    } catch (error) {
      return { outcome: mayLand ? 'unknown' : 'unreachable', why: whyOf(error) };
    }
  }

  async inspect(): Promise<string | null> {
    const result = await this.trust.inspect();
    return result.outcome === 'passed' ? null : whyOf(faultIn(result));
  }

  leaveAddress(addr: string): void {
    this.#store.http.leaveAddress(addr);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.trust.close();
    this.#store.http.close();
  }

  #check(question: RegisterQuestion): void {
    const why = this.#isClosed ? 'it is closed' : whyNotAsked(question);
    if (why !== null) throw new Error(why);
  }

  /** A server that has joined later, or was away during the set-up, has not tested the store yet. */
  async #tested(): Promise<TestResult> {
    return (await this.trust.known()) ?? this.trust.test();
  }

  #inTime<T>(work: Promise<T>): Promise<T> {
    const late = () => Promise.reject(new Error('the test of the store has not ended yet'));
    return within(this.#options.timeLimitMs, work, late);
  }

  #recordIn(held: StoredObject | null, name: string): ArbiterRecord | null {
    if (held === null) return null;
    try {
      const { cluster, module, record } = Content.parse(JSON.parse(held.text));
      if (cluster === this.#options.clusterId && module === name) return record;
    } catch {
      throw new Error('the record is damaged');
    }
    throw new Error('the record was copied from another cluster or module');
  }
}

function faultIn({ outcome, why }: Exclude<TestResult, { outcome: 'passed' }>): string {
  if (outcome === 'failed') return why;
  return `the store is no longer trusted, because ${why}; repair or replace it, and set it again with \`holdfast cluster arbiter\``;
}

const whyOf = (error: unknown): string => messageOf(error).slice(0, 500);
