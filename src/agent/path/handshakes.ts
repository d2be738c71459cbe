/**
 * Tells a balancer that answers nobody from one that loses only some connections of an observer.
 * One that keeps the client's address does so whenever it chooses the observer itself as the target.
 */
import type { Observation } from '../../core/path/types.ts';
import type { ProbeOrder } from './orders.ts';

/** With two members, all of these choose the observer once in 65,536 rounds. */
const sampleSize = 16;
/** In a large farm, a sample often has no loss. */
const lossCountsMs = 60_000;

type Observe = (order: ProbeOrder) => Promise<Observation | null>;

export class Handshakes {
  #lostMs = -Infinity;

  /** Tries the first port of an order many times. Returns whether some tries succeed and others get lost. */
  async areErratic(order: ProbeOrder, observe: Observe, nowMs: number): Promise<boolean> {
    const [first] = order.ports;
    if (first === undefined) return false;
    // Each order has a source port of its own, by which the balancer chooses.
    const bare = { ...order, ports: [{ ...first, request: null }] };
    const seen = await Promise.all(Array.from({ length: sampleSize }, () => observe(bare)));
    const outcomes = seen.map((one) => one?.ports[0]?.outcome);
    if (!outcomes.includes('accepted')) return false;
    if (outcomes.includes('silent')) this.#lostMs = nowMs;
    return nowMs - this.#lostMs < lossCountsMs;
  }
}
