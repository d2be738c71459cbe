/**
 * Lets several servers compete for one object. Some stores are atomic only within one gateway, which no test by a
 * single server shows. Each server replaces the object again and again for a while, so they need no common clock. In a
 * good store, no content is replaced twice.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import type { BucketRace } from '../core/bucket-race.ts';
import {
  type BucketAccess,
  BucketStore,
  ifUnchanged,
  type TagForm,
  type Written,
} from './bucket-store.ts';

const race = { forMs: 2000, leastRounds: 3, limitMs: 10_000, restMs: 100 };

/** Takes part in the race with this id. Rejects with NoAnswer if the store has answered no write. */
export async function raceForBucket(access: BucketAccess, id: string): Promise<BucketRace> {
  const store = new BucketStore(access);
  const key = `.test-${id}`;
  const beganMs = performance.now();
  const byMs = beganMs + race.limitMs;
  const replaced: string[] = [];
  const times: Record<Written, number[]> = { written: [], refused: [], busy: [] };
  let isVersioned = false;
  let tags: TagForm = 'quoted';
  let refusedAt: string | undefined;
  let failure: unknown;
  const round = async (): Promise<void> => {
    const atMs = performance.now();
    const held = await store.get(key, byMs);
    isVersioned ||= held?.isVersioned === true;
    // The condition did hold, so the store wants the other form.
    if (held !== null && held.tag === refusedAt) tags = tags === 'bare' ? 'quoted' : 'bare';
    const result = await store.put(key, randomUUID(), ifUnchanged(held, tags), byMs);
    refusedAt = result === 'refused' ? held?.tag : undefined;
    if (result === 'written') replaced.push(held?.text ?? '');
    times[result].push(performance.now() - atMs);
  };
  for (let done = 0; done < race.leastRounds || performance.now() < beganMs + race.forMs; done++) {
    await round().catch((error: unknown) => {
      failure ??= error;
      return delay(race.restMs);
    });
  }
  store.http.close();
  // A refusal takes less time than a write, but a server may have lost every round.
  const taken = Object.values(times).find((list) => list.length > 0) ?? [];
  const swapMs = taken.sort((a, b) => a - b)[taken.length >> 1];
  if (swapMs === undefined) throw failure;
  return { replaced, swapMs: Math.round(swapMs), isVersioned };
}

/** Removes the object of a race, if the key may do that. All servers must have finished. */
export async function endRace(access: BucketAccess, id: string): Promise<void> {
  const store = new BucketStore(access);
  await store.delete(`.test-${id}`, performance.now() + 1000).catch(() => null);
  store.http.close();
}
