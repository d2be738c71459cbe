/**
 * Announces the virtual IPs of a farm to the neighbours, after they have opened or a server has left, and
 * repeatedly with `arpreroute`. The announced MAC address depends on the type: it is that of the farm, or that
 * of this server.
 */
import type { VipInterface } from '../../config/model.ts';
import { messageOf } from '../../errors.ts';

export interface AnnouncingPorts {
  /**
   * Returns whether the link of an interface has a carrier. Interfaces are numbered from 0 in the
   * order of the configuration.
   */
  readonly isUp: (place: number) => boolean;
  /** Announces the addresses of an interface once. Throws if the kernel refuses. */
  readonly announce: (place: number) => void;
  /**
   * Returns whether this server is the one that announces. If several did, the clients of
   * vmac_directed would move back and forth.
   */
  readonly isSpeaker: () => boolean;
  readonly record: (text: string) => void;
}

type Pace = Pick<VipInterface, 'arpreroute' | 'arpIntervalMs' | 'arpElapseMs'>;

/**
 * Times of the announcements in a round. There are several, because packets may be lost and Linux
 * treats those within a second as one. Later ones would be wrong in vmac_directed: they would
 * attract clients that have asked in the meantime and were assigned to another server.
 */
const roundMs = [0, 200, 1300] as const;
/**
 * After a link has come back, the servers need a moment to agree on who serves. One that was alone
 * until then must not attract the clients of the others.
 */
const settleMs = 2000;

export class FarmAnnouncing {
  readonly #ports: AnnouncingPorts;
  /** One for each interface of the configuration. */
  readonly #paces: readonly Pace[];
  readonly #timers = new Map<string, NodeJS.Timeout>();

  constructor(paces: readonly Pace[], ports: AnnouncingPorts) {
    this.#paces = paces;
    this.#ports = ports;
  }

  /**
   * Called when this server begins to take part in the farm, from which the times of `arpreroute`
   * count.
   */
  begin(): void {
    for (const place of this.#paces.keys()) this.#repeat(place, 0);
  }

  /**
   * Announces the addresses, because the neighbours may know another MAC address. This happens only
   * after the caller has updated the filter.
   */
  tell(): void {
    for (const place of this.#paces.keys())
      this.#later(`round ${place}`, roundMs[0], () => this.#say(place, 0, false));
  }

  stop(): void {
    for (const timer of this.#timers.values()) clearTimeout(timer);
    this.#timers.clear();
  }

  /** Makes one announcement of a round, and schedules the next. */
  #say(place: number, turn: number, isRepeated: boolean): void {
    const { isUp, record } = this.#ports;
    if (!isUp(place)) return this.#wait(place, false, isRepeated);
    const refusal = this.#announce(place);
    const nextMs = roundMs[turn + 1];
    if (nextMs !== undefined) {
      const waitMs = nextMs - (roundMs[turn] ?? 0);
      return this.#later(`round ${place}`, waitMs, () => this.#say(place, turn + 1, isRepeated));
    }
    if (refusal === null) return;
    // The kernel refuses to announce addresses while the lease blocks them, as it should.
    if (!isRepeated) record(`the virtual IP is not announced yet: ${refusal}`);
    this.#wait(place, true, true);
  }

  /**
   * Waits until the link has been up for long enough, and then announces unless another server does
   * so by then.
   */
  #wait(place: number, wasUp: boolean, isRepeated: boolean): void {
    this.#later(`round ${place}`, settleMs, () => {
      if (!this.#ports.isSpeaker()) return;
      if (wasUp) this.#say(place, 0, isRepeated);
      else this.#wait(place, this.#ports.isUp(place), isRepeated);
    });
  }

  #repeat(place: number, sinceMs: number): void {
    const pace = this.#paces[place];
    const nextMs = sinceMs + (pace?.arpIntervalMs ?? 0);
    if (pace?.arpreroute !== true || nextMs > pace.arpElapseMs) return;
    this.#later(`repeat ${place}`, pace.arpIntervalMs, () => {
      if (this.#ports.isSpeaker()) this.#announce(place);
      this.#repeat(place, nextMs);
    });
  }

  /** Announces the addresses once. Returns why the kernel refused, or null. */
  #announce(place: number): string | null {
    try {
      this.#ports.announce(place);
      return null;
    } catch (error) {
      return messageOf(error);
    }
  }

  #later(key: string, delayMs: number, work: () => void): void {
    clearTimeout(this.#timers.get(key));
    this.#timers.set(key, setTimeout(work, delayMs).unref());
  }
}
