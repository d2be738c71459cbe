/**
 * Notices whether a balancer checks the health port of this server. No probe can show that for a
 * standby, and without it clients would not follow a takeover.
 */
import { anyDevice, Lookout } from './lookout.ts';
import { tcpFlag } from './packets.ts';

/** Watching costs a little for every packet of the server, so it rests after each check. */
const restMs = 30_000;
/** A balancer must check at least once a minute. */
const validMs = restMs + 65_000;

type Watching = Pick<Lookout, 'hasSeen' | 'close'>;

const watchFor = (port: number): Watching =>
  new Lookout(
    anyDevice,
    [port],
    ({ flags }) => (flags & (tcpFlag.syn | tcpFlag.ack)) === tcpFlag.syn,
  );

export class BalancerChecks {
  readonly port: number;
  readonly #watch: typeof watchFor;
  #lookout: Watching | null = null;
  #seenMs = -Infinity;

  constructor(port: number, watch = watchFor) {
    this.port = port;
    this.#watch = watch;
  }

  /** Call this about once a second. Returns whether there has been a recent check. */
  look(nowMs: number): boolean {
    const hasSeen = this.#lookout?.hasSeen;
    if (hasSeen) this.#seenMs = nowMs;
    if (hasSeen !== false) this.close();
    if (nowMs - this.#seenMs >= restMs) this.#lookout ??= this.#watch(this.port);
    return nowMs - this.#seenMs < validMs;
  }

  close(): void {
    this.#lookout?.close();
    this.#lookout = null;
  }
}
