/** Remembers how far a balancer, a provider or a route has followed one address since it came here. */
import { greetingPorts } from '../../config/model.ts';
import { isRouted } from '../../core/path/assess.ts';
import type { PathEvidence, Round } from '../../core/path/types.ts';
import type { ProbeOrder, ProbeRequest } from './orders.ts';

/** A greeting that came from another server is asked for again after a quarter of the time so far. */
const backoff = 0.25;

export class Carriage {
  #sinceMs: number | null = null;
  #isSettling: boolean;
  #isReached = false;
  #hadArrived: boolean | undefined;
  /** Until when each port whose server speaks first is spared. */
  readonly #greeted = new Map<number, number>();

  constructor(hasMoved: boolean) {
    this.#isSettling = hasMoved;
  }

  /** True from the first round until the network has followed, or its time is over. */
  get isSettling(): boolean {
    return this.#isSettling && this.#sinceMs !== null;
  }

  /** True if a probe, a router or a client has got here, and nothing has failed since. */
  get isReached(): boolean {
    return this.#isReached;
  }

  /**
   * Returns what to send through a proxy to a port without a known request. Servers that speak
   * first, such as MariaDB, would block the proxy for connections without a login.
   */
  requestFor(port: number, nowMs: number): ProbeRequest | null {
    return nowMs < (this.#greeted.get(port) ?? 0) ? null : { kind: 'connection' };
  }

  /** Takes what the lookout has seen during a probe, and returns `Round.hasArrived`. */
  arrival(
    order: ProbeOrder,
    seen: Round['observation'],
    hasSeen: boolean | undefined,
    nowMs: number,
  ): boolean | undefined {
    const restMs = hasSeen === false ? (nowMs - (this.#sinceMs ?? nowMs)) * backoff : Infinity;
    for (const { port, outcome } of seen?.ports ?? []) {
      const isBare = order.ports.some(
        (one) => one.port === port && one.request?.kind === 'connection',
      );
      // MariaDB may look up the proxy's name first, and greet too late.
      const greets =
        outcome === 'answered' || (outcome === 'accepted' && port === greetingPorts.mysql);
      if (isBare && greets) this.#greeted.set(port, nowMs + restMs);
    }
    // A proxy does not pass on half a handshake.
    const isSent = order.carrier !== 'proxy' || order.ports.some(({ request }) => request !== null);
    if (isSent || hasSeen) this.#hadArrived = hasSeen;
    return this.#hadArrived;
  }

  learn(round: Round, { state }: PathEvidence, settleMs: number, nowMs: number): void {
    const hasSigns = this.#isReached || isRouted(round) || round.hasArrived === true;
    this.#isReached = state === 'answered' || (state === 'unobserved' && hasSigns);
    this.#sinceMs ??= nowMs;
    if (this.#isReached || nowMs - this.#sinceMs >= settleMs) this.#isSettling = false;
  }
}
