/**
 * Model of native/beat and of the kernel's lease for a mirror: heartbeats with echo and consent, detection, and
 * renewal of the lease according to the agent's last announcement. It continues when the agent dies. Here, a new
 * boot of a peer is believed at once; the simulator of the farm tests the proof of boot (keeper.ts). Times are in
 * milliseconds on the node's own clock.
 */
import type { MirrorEffect, Reach } from '../core/mirror/types.ts';

export type Announced = Omit<Extract<MirrorEffect, { readonly kind: 'announce' }>, 'kind'>;

export interface MirrorBeat {
  readonly from: number;
  readonly boot: number;
  readonly seq: number;
  /** On the sender's clock. */
  readonly sentMs: number;
  readonly hung: boolean;
  /** Whether this heartbeat renews the receiver's lease, if the receiver knows of this epoch. */
  readonly consent: boolean;
  readonly epoch: number;
  /** The incarnation of the register if the sender holds that epoch, and otherwise 0. */
  readonly incarnation: number;
  /** The newest heartbeat that the sender has heard from the receiver. */
  readonly echoBoot: number;
  readonly echoSentMs: number;
}

export interface KeeperTiming {
  readonly heartbeatMs: number;
  readonly suspectMs: number;
  readonly leaseMs: number;
  readonly agentDeadlineMs: number;
}

export interface PeerNews {
  readonly reach: Reach;
  readonly boot: string;
  readonly hung: boolean;
  readonly heardMs: number;
}

const never = Number.NEGATIVE_INFINITY;
/** What is announced before any agent has announced anything. */
export const silent: Announced = {
  epoch: 0,
  running: false,
  serving: false,
  consent: false,
  lease: 'off',
  leaseMs: 0,
};

export class MirrorKeeper {
  readonly me: number;
  readonly boot: number;
  readonly timing: KeeperTiming;
  readonly send: (beat: MirrorBeat) => void;
  readonly emit: (news: PeerNews) => void;
  announced = silent;
  leaseEndMs = 0;
  nextSendMs: number;
  hung = false;
  #seq = 0;
  #lastSendMs = never;
  nextWakeMs = never;
  #doubtUntilMs = never;
  readonly #sinceMs: number;
  #peerBoot = 0;
  #peerSeq = 0;
  #peerSentMs = 0;
  #peerHung = false;
  #peerHolds = { incarnation: 0, epoch: 0 };
  #heardMs = never;
  /**
   * Send time of this node's newest heartbeat that the peer echoed, and of the newest one that it echoed with
   * consent.
   */
  #echoedMs = never;
  #consentedMs = never;
  #up = false;
  #told = '';

  constructor(
    me: number,
    boot: number,
    nowMs: number,
    timing: KeeperTiming,
    send: (beat: MirrorBeat) => void,
    emit: (news: PeerNews) => void,
  ) {
    this.me = me;
    this.boot = boot;
    this.timing = timing;
    this.send = send;
    this.emit = emit;
    this.nextSendMs = this.#sinceMs = nowMs;
  }

  announce(announced: Announced, nowMs: number): void {
    this.announced = announced;
    if (announced.lease === 'off') this.leaseEndMs = 0;
    this.#sendNow(nowMs);
    this.#renew();
  }

  consent(consent: boolean): void {
    this.announced = { ...this.announced, consent };
  }

  /** Checks the peer, sends heartbeats that are due, and renews the lease. Returns when it must be called next. */
  tick(nowMs: number, agentAliveMs: number): number {
    this.noteLateness(nowMs);
    this.hung = nowMs - agentAliveMs > this.timing.agentDeadlineMs;
    this.#judge(nowMs, true);
    if (nowMs >= this.nextSendMs) this.#sendNow(nowMs);
    this.#renew();
    this.nextWakeMs = this.nextSendMs;
    const silentMs = Math.max(this.#heardMs + this.timing.suspectMs, this.#doubtUntilMs);
    if (this.#up && silentMs > nowMs) this.nextWakeMs = Math.min(this.nextWakeMs, silentMs);
    return this.nextWakeMs;
  }

  receive(beat: MirrorBeat, arrivedMs: number, nowMs: number): void {
    if (beat.boot < this.#peerBoot) return;
    if (beat.boot === this.#peerBoot && beat.seq <= this.#peerSeq) return;
    this.#peerBoot = beat.boot;
    this.#peerSeq = beat.seq;
    this.#peerSentMs = beat.sentMs;
    this.#peerHung = beat.hung;
    this.#peerHolds = beat;
    this.#heardMs = Math.max(this.#heardMs, arrivedMs);
    this.#up = true;
    if (beat.echoBoot === this.boot) {
      this.#echoedMs = Math.max(this.#echoedMs, beat.echoSentMs);
      const counts = beat.consent && beat.epoch <= this.announced.epoch;
      if (counts) this.#consentedMs = Math.max(this.#consentedMs, beat.echoSentMs);
    }
    this.#judge(nowMs, false);
    this.#renew();
  }

  /** Reports what is known to a new agent. */
  resync(): void {
    if (this.#told === '') return;
    this.#told = '';
    this.#judge(never, false);
  }

  noteLateness(nowMs: number): void {
    if (nowMs - this.nextWakeMs > this.timing.heartbeatMs && this.nextWakeMs !== never) {
      this.#doubtUntilMs = nowMs + this.timing.heartbeatMs;
    }
  }

  #judge(nowMs: number, maySuspect: boolean): void {
    const { suspectMs, heartbeatMs } = this.timing;
    if (maySuspect && nowMs >= this.#doubtUntilMs && nowMs >= this.#heardMs + suspectMs) {
      this.#up = false;
      // The peer was never heard. Nothing is known before its first heartbeat could have arrived.
      if (this.#heardMs === never && nowMs < this.#sinceMs + suspectMs + heartbeatMs) return;
    }
    if (this.#heardMs === never && !maySuspect && this.#told === '') return;
    const echoed = this.#heardMs < this.#echoedMs + suspectMs;
    const reach = !this.#up ? 'silent' : echoed ? 'both' : 'heard';
    const told = `${reach} ${this.#peerBoot} ${this.#peerHung}`;
    if (told === this.#told) return;
    this.#told = told;
    const heardMs = this.#heardMs === never ? -1 : this.#heardMs;
    this.emit({ reach, boot: `${this.#peerBoot}`, hung: this.#peerHung, heardMs });
  }

  #sendNow(nowMs: number): void {
    this.#lastSendMs = nowMs;
    this.nextSendMs = nowMs + this.timing.heartbeatMs;
    this.send({
      from: this.me,
      boot: this.boot,
      seq: ++this.#seq,
      sentMs: nowMs,
      hung: this.hung,
      consent: this.announced.consent,
      epoch: this.announced.epoch,
      incarnation: this.announced.incarnation ?? 0,
      echoBoot: this.#peerBoot,
      echoSentMs: this.#peerSentMs,
    });
  }

  #isOvertaken(): boolean {
    const { incarnation, epoch } = this.announced;
    const theirs = this.#peerHolds;
    if (!this.#up || incarnation === undefined) return false;
    return theirs.incarnation === incarnation
      ? theirs.epoch > epoch
      : theirs.incarnation > incarnation;
  }

  #renew(): void {
    const { lease } = this.announced;
    if (lease !== 'off' && this.#isOvertaken()) {
      this.leaseEndMs = 0;
      this.#consentedMs = never;
      return;
    }
    if (lease === 'off' || this.hung) return;
    const from = lease === 'own' ? this.#lastSendMs : this.#consentedMs;
    this.leaseEndMs = from + this.timing.leaseMs;
  }
}
