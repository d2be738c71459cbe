/**
 * Some network cards (ixgbe, i40e, mlx5) reset when native XDP is attached to them, and the link is down for
 * seconds. A module that starts during that time would mistake the silence of the other servers for their death.
 */

/**
 * Maximum time to wait for a link. There may be another device, and an unplugged cable may stay
 * unplugged.
 */
const limitMs = 15_000;

export interface SettlingPorts {
  /** Returns whether the device is on and has a carrier. */
  readonly isUp: (device: string) => boolean;
  readonly nowMs: () => number;
  /** Returns how long the link must have been up. All other servers have been heard by then. */
  readonly restMs: () => number;
}

export class Settling {
  readonly #ports: SettlingPorts;
  readonly #devices = new Map<string, { readonly sinceMs: number; upMs: number | null }>();

  constructor(ports: SettlingPorts) {
    this.#ports = ports;
  }

  /** Runs `work`, which may interrupt the link of the device, and records whether it did. */
  watch<T>(device: string, work: () => T): T {
    const { isUp, nowMs } = this.#ports;
    const wasUp = isUp(device);
    const done = work();
    if (wasUp && !isUp(device)) this.#devices.set(device, { sinceMs: nowMs(), upMs: null });
    return done;
  }

  /** Returns false until the link is back and there was time to hear the other servers over it. */
  isReady(device: string): boolean {
    const one = this.#devices.get(device);
    if (one === undefined) return true;
    const nowMs = this.#ports.nowMs();
    one.upMs = this.#ports.isUp(device) ? (one.upMs ?? nowMs) : null;
    const isQuiet = one.upMs === null || nowMs - one.upMs < this.#ports.restMs();
    if (isQuiet && nowMs - one.sinceMs < limitMs) return false;
    this.#devices.delete(device);
    return true;
  }
}
