/**
 * Tests whether a store honours conditional writes, with an object that is no record. This exposes
 * bad stores, but cannot prove a good one. No content is ever written twice, so neither a lost
 * answer nor a late write of an earlier test can make a good store look unsafe.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '../errors.ts';
import { NoAnswer } from '../system/http-client.ts';
import {
  type BucketAccess,
  BucketStore,
  type Condition,
  ifUnchanged,
  type StoredObject,
  type TagForm,
} from './bucket-store.ts';

/** unsafe: the store could allow two primaries. failed: it cannot be used at present. */
export type TestResult =
  | { readonly outcome: 'passed'; readonly tags: TagForm }
  | { readonly outcome: 'unsafe' | 'failed'; readonly why: string };

/** Another server waits 15 s for the result. */
const limitMs = 10_000;
const writers = 4;
/** A thorough test repeats its race this often, unless the store is too slow for that. */
const thorough = { races: 10, forMs: 2000 };
/** Some stores allow one write a second to an object. */
const busyMs = 1100;

class Unsafe extends Error {}

/**
 * Never rejects. With a `key`, it is a short test that reuses this object, and so needs no right to
 * delete. Without one, it is thorough, and begins with a race to create a new object.
 */
export async function testBucket(access: BucketAccess, key?: string): Promise<TestResult> {
  const store = new BucketStore(access);
  const name = key ?? `.test-${randomUUID()}`;
  try {
    const tags = await new BucketTest(store, name).run(key === undefined ? thorough.races : 1);
    return { outcome: 'passed', tags };
  } catch (error) {
    return { outcome: error instanceof Unsafe ? 'unsafe' : 'failed', why: messageOf(error) };
  } finally {
    if (key === undefined) await store.delete(name, performance.now() + 1000).catch(() => null);
    store.http.close();
  }
}

const newContent = (): string => JSON.stringify({ test: randomUUID() });

class BucketTest {
  readonly #store: BucketStore;
  readonly #key: string;
  readonly #byMs = performance.now() + limitMs;
  #tags: TagForm = 'quoted';

  constructor(store: BucketStore, key: string) {
    this.#store = store;
    this.#key = key;
  }

  /** Resolves with the form of tags with which the store has passed. */
  async run(races: number): Promise<TagForm> {
    const enoughMs = performance.now() + thorough.forMs;
    const first = (await this.#store.get(this.#key, this.#byMs)) ?? (await this.#race(null));
    let held = await this.#race(first);
    for (let done = 1; done < races && performance.now() < enoughMs; done += 1) {
      held = await this.#race(held);
    }
    await this.#mustRefuse(ifUnchanged(first, this.#tags), 'it ignores If-Match');
    await this.#mustRefuse(ifUnchanged(null, this.#tags), 'it ignores If-None-Match');
    if (held.rule !== null) throw new Error(held.rule);
    return this.#tags;
  }

  /** Lets several writers replace the same object, and resolves with what the winner wrote. */
  async #race(held: StoredObject | null): Promise<StoredObject> {
    const contents = Array.from({ length: writers }, newContent);
    // This gives each writer a connection, so that they really arrive together. It also shows
    // whether the store would admit that the record of a new mirror is missing.
    await Promise.all(contents.map(() => this.#store.get('.missing', this.#byMs)));
    const condition = ifUnchanged(held, this.#tags);
    const results = await Promise.all(
      contents.map((text) => this.#put(text, condition).catch((error: Error) => error)),
    );
    const winners = results.filter((result) => result === 'written').length;
    if (winners > 1) throw new Unsafe(`${winners} of ${writers} competing writers have won`);
    const failure = results.find((result) => result instanceof Error);
    if (winners === 0 && failure !== undefined) throw failure;
    const now = await this.#store.get(this.#key, this.#byMs);
    if (winners === 1) {
      if (now !== null && now.text === contents[results.indexOf('written')]) return now;
      throw new Unsafe('a read has not returned what had just been written');
    }
    if (results.includes('busy')) await delay(busyMs);
    else if (now?.text === held?.text) this.#tryBareTags();
    return this.#race(now);
  }

  #tryBareTags(): void {
    if (this.#tags === 'bare') throw new Error('it refuses writes whose condition holds');
    this.#tags = 'bare';
  }

  async #mustRefuse(condition: Condition, flaw: string): Promise<void> {
    const result = await this.#put(newContent(), condition);
    if (result === 'written') throw new Unsafe(flaw);
    if (result === 'busy') await delay(busyMs).then(() => this.#mustRefuse(condition, flaw));
  }

  /** A single server error is worth no alert. If the write has landed all the same, the second one is refused. */
  #put(text: string, condition: Condition) {
    const put = () => this.#store.put(this.#key, text, condition, this.#byMs);
    return put().catch((error: unknown) => {
      if (!(error instanceof NoAnswer && error.mayLand)) throw error;
      return put().catch(() => Promise.reject(error));
    });
  }
}
