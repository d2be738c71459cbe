/** Model of native/beat/ask.h: the questions to one peer since it was last heard. */

const burst = 10;

/** When a peer was last heard, and when the newest datagram that it has echoed was sent. */
interface Contact {
  readonly heardMs: number;
  readonly echoedMs: number;
}

export class Questions {
  readonly #patienceMs: number;
  readonly #askMs: number;
  #unanswered = 0;
  #inBurst = 0;
  #beganMs = 0;
  #nextMs = Number.NEGATIVE_INFINITY;

  constructor(heartbeatMs: number, askMs: number) {
    this.#patienceMs = 1.5 * heartbeatMs;
    this.#askMs = askMs;
  }

  heard(): void {
    this.#unanswered = this.#inBurst = 0;
  }

  /** Returns when the next question is due. */
  dueMs({ heardMs, echoedMs }: Contact): number {
    if (this.#inBurst === burst) return Number.POSITIVE_INFINITY;
    if (this.#inBurst > 0) return this.#nextMs;
    const forSilence = heardMs + this.#patienceMs;
    const forEcho = Math.max(this.#nextMs, echoedMs + this.#patienceMs);
    const helps = forEcho < echoedMs + this.#patienceMs + this.#askMs;
    return helps ? Math.min(forEcho, forSilence) : forSilence;
  }

  /** Returns true if a question is due, and counts it as sent. */
  take(contact: Contact, nowMs: number): boolean {
    const dueMs = this.dueMs(contact);
    if (nowMs < dueMs) return false;
    this.#unanswered++;
    if (nowMs >= contact.heardMs + this.#patienceMs && this.#inBurst++ === 0) this.#beganMs = nowMs;
    const stepMs = this.#askMs / burst;
    this.#nextMs = Math.max(dueMs + stepMs, nowMs + stepMs / 2);
    return true;
  }

  /** Returns from when the peer is silent. */
  verdictMs(): number {
    if (this.#inBurst < burst) return Number.POSITIVE_INFINITY;
    return Math.max(this.#nextMs, this.#beganMs + this.#askMs);
  }

  /** Returns until when a peer that neither answers nor asks cannot take over. */
  harmlessMs(nowMs: number): number {
    return this.#unanswered < 4 ? Number.NEGATIVE_INFINITY : nowMs + this.#askMs;
  }
}
