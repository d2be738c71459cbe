/**
 * Remembers who gave the order that is being carried out, so that the records which it writes can name that person
 * without passing the name through every function.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { EventRecord } from '../../contract/agent.ts';
import type { Orderer } from '../../contract/caller-headers.ts';

/** `by` becomes null when the order is done, because its timers and scripts may live on. */
const orders = new AsyncLocalStorage<{ by: Orderer | null }>();
let running = 0;

/** Carries out an order. What happens after its end is nobody's order, even if it was the cause. */
export async function inOrderOf<T>(by: Orderer, work: () => T | Promise<T>): Promise<T> {
  const order: { by: Orderer | null } = { by };
  running += 1;
  try {
    return await orders.run(order, work);
  } finally {
    order.by = null;
    // While the storage is enabled, Node.js calls a hook for every promise, timer and socket.
    if (--running === 0) orders.disable();
  }
}

/** Does something that the agent decides itself, even if an order happens to be the cause. */
export function unordered<T>(work: () => T): T {
  return running === 0 ? work() : orders.run({ by: null }, work);
}

/** Returns who gave the order that is being carried out, or null if there is none. */
export function orderer(): Orderer | null {
  return orders.getStore()?.by ?? null;
}

/** Adds `by` and `from` to the data of a record, if it reports what somebody ordered. */
export function withOrderer(
  kind: EventRecord['kind'],
  data: EventRecord['data'],
): EventRecord['data'] {
  const by = kind === 'command' || kind === 'config' ? orderer() : null;
  if (by === null || by.person === '') return data;
  return { ...data, by: by.person, ...(by.from === '' ? {} : { from: by.from }) };
}
