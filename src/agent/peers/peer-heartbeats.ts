/**
 * Translates the heartbeats of the peer for a mirror. The cluster's detector may be faster than the
 * mirror's own timing (`<heart timing=…>`). The mirror therefore counts the peer as silent, or as
 * not hearing this server, only after its own time. A server that was paused hears nothing during
 * the pause, so it must not blame the peer immediately. That the peer is heard, or that its agent
 * hangs, counts at once.
 */
import type { MirrorEvent } from '../../core/mirror/machine.ts';

export type PeerNews = Omit<Extract<MirrorEvent, { kind: 'peer' }>, 'nowMs' | 'kind'>;

export interface PeerGatePorts {
  readonly nowMs: () => number;
  /**
   * How long the mirror, and the cluster's detector, wait before a node counts as silent. The
   * detector is never slower.
   */
  readonly suspectMs: () => number;
  readonly detectMs: () => number;
  /** Delivers what the heartbeat thread has received in the meantime. */
  readonly poll: () => void;
  /** Returns true if the peer's kernel has reported the end of its agent. */
  readonly hasEnded: () => boolean;
  /**
   * Called when the peer's silence begins to count. The journal measures the time of a takeover
   * from here.
   */
  readonly suspect: (times: SuspectTimes) => void;
  readonly news: (news: PeerNews) => void;
  /**
   * Called when a silent peer is heard again without having restarted. If it was paused, it may have
   * answered for the virtual IP just now.
   */
  readonly resumed: () => void;
}

/**
 * When the newest heartbeat of the peer arrived (CLOCK_BOOTTIME, ms), and how long a silence must
 * last to count.
 */
export interface SuspectTimes extends Readonly<Record<string, number>> {
  readonly heardMs: number;
  readonly suspectMs: number;
}

export class PeerGate {
  readonly #ports: PeerGatePorts;
  #timer: NodeJS.Timeout | null = null;
  /**
   * Since when the peer has been running without hearing this server. Null if it hears it, or if
   * this has been reported.
   */
  #unheardMs: number | null = null;
  #told: PeerNews | null = null;

  constructor(ports: PeerGatePorts) {
    this.#ports = ports;
  }

  onPeer(news: PeerNews): void {
    this.#wait(null);
    const { reach, heardMs } = news;
    const { nowMs, suspectMs, detectMs } = this.#ports;
    const isDeaf =
      reach === 'heard' && this.#told?.reach === 'both' && this.#told.boot === news.boot;
    if (isDeaf) {
      this.#unheardMs ??= nowMs() - detectMs();
      const leftMs = this.#unheardMs + suspectMs() - nowMs();
      if (leftMs <= 0) return this.#tell(news);
      this.#tell({ ...news, reach: 'both' });
      return this.#wait(() => this.#tell(news), leftMs);
    }
    this.#unheardMs = null;
    if (reach !== 'silent' || heardMs < 0) return this.#tell(news);
    const leftMs = heardMs + suspectMs() - nowMs();
    if (leftMs <= 0) return this.#lost(news);
    this.#wait(() => this.#lost(news), leftMs);
  }

  #lost(news: PeerNews): void {
    this.#ports.suspect({ heardMs: news.heardMs, suspectMs: this.#ports.suspectMs() });
    this.#tell({ ...news, ended: this.#ports.hasEnded() });
  }

  #tell(news: PeerNews): void {
    const wasSilent = this.#told?.reach === 'silent' && this.#told.boot === news.boot;
    if (wasSilent && news.reach !== 'silent') this.#ports.resumed();
    this.#told = news;
    this.#ports.news(news);
  }

  #wait(then: (() => void) | null, ms = 0): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    if (then === null) return;
    const timer = setTimeout(() => {
      // Heartbeats may have arrived while this process was not running.
      this.#ports.poll();
      if (this.#timer !== timer) return;
      this.#timer = null;
      then();
    }, Math.ceil(ms));
    this.#timer = timer;
  }

  end(): void {
    this.#wait(null);
  }
}
